//! TLS helpers that simulate an attacker: they use any protocol version, accept any certificate and record
//! traffic.

use crate::support::LIMIT;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{
    ClientConfig, DigitallySignedStruct, Error, RootCertStore, ServerConfig, SignatureScheme,
    SupportedProtocolVersion,
};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

#[allow(deprecated, reason = "the workspace manifest explains the choice of ring")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// Returns a client that accepts any certificate and attempts session resumption.
pub(super) fn connector(version: &'static SupportedProtocolVersion) -> TlsConnector {
    let config = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
    let config = config
        .expect("the version is supported")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate));
    Arc::new(config.with_no_client_auth()).into()
}

/// The server name that the test clients use.
pub(super) const LISTENS_AS: &str = "localhost";

/// Returns a client that verifies the name, validity period and issuer, as browsers do.
pub(super) fn checked_connector(ca: &CertificateDer<'static>) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots.add(ca.clone()).expect("a CA");
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    Arc::new(
        config
            .expect("the default versions are supported")
            .with_root_certificates(roots)
            .with_no_client_auth(),
    )
    .into()
}

pub(super) async fn connect(
    connector: &TlsConnector,
    to: SocketAddr,
) -> io::Result<client::TlsStream<TcpStream>> {
    let stream = TcpStream::connect(to).await?;
    connector.connect(ServerName::try_from(LISTENS_AS).expect("a name"), stream).await
}

/// Returns a server with a self-signed certificate.
pub(super) fn acceptor() -> TlsAcceptor {
    let made = rcgen::generate_simple_self_signed(["node.invalid".to_owned()]).expect("a certificate");
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).expect("a key");
    let config = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let config = config.expect("the default versions are supported").with_no_client_auth();
    Arc::new(
        config.with_single_cert(vec![made.cert.der().clone()], key).expect("the key matches the certificate"),
    )
    .into()
}

pub(super) async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    (listener, address)
}

/// Reads the head of a request or response. Returns `None` if the connection closes first.
pub(super) async fn head(stream: &mut (impl AsyncRead + Unpin)) -> Option<String> {
    let mut head = Vec::new();
    let reading = async {
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.ok()?);
        }
        Some(String::from_utf8_lossy(&head).into_owned())
    };
    timeout(LIMIT, reading).await.expect("the peer sends or closes in time")
}

pub(super) fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = head.lines().filter_map(|line| line.split_once(": "));
    lines.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// The bytes that the client sent through the proxy, per connection.
pub(super) type Captured = Arc<Mutex<Vec<Vec<u8>>>>;

/// Starts a recording proxy in front of `node`, which runs until the test ends. If `ends_tls` is set, it
/// terminates TLS on both sides.
pub(super) async fn recording_proxy(node: SocketAddr, ends_tls: bool) -> (SocketAddr, Captured) {
    let (listener, address) = listen().await;
    let captured = Captured::default();
    let written = captured.clone();
    let acceptor = acceptor();
    let connector = connector(&rustls::version::TLS13);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            let connector = connector.clone();
            let written = written.clone();
            tokio::spawn(async move {
                if ends_tls {
                    let here: server::TlsStream<_> = acceptor.accept(stream).await?;
                    forward(here, connect(&connector, node).await?, written).await
                } else {
                    forward(stream, TcpStream::connect(node).await?, written).await
                }
            });
        }
    });
    (address, captured)
}

async fn forward(
    here: impl AsyncRead + AsyncWrite,
    there: impl AsyncRead + AsyncWrite,
    captured: Captured,
) -> io::Result<()> {
    let (mut from_dialler, mut to_dialler) = tokio::io::split(here);
    let (mut from_node, mut to_node) = tokio::io::split(there);
    let number = {
        let mut captured = captured.lock().expect("the lock is not poisoned");
        captured.push(Vec::new());
        captured.len() - 1
    };
    let listening = async {
        let mut bytes = [0; 4096];
        loop {
            let read = from_dialler.read(&mut bytes).await?;
            if read == 0 {
                return to_node.shutdown().await;
            }
            captured.lock().expect("the lock is not poisoned")[number].extend(&bytes[..read]);
            to_node.write_all(&bytes[..read]).await?;
        }
    };
    let answering = async { tokio::io::copy(&mut from_node, &mut to_dialler).await.map(drop) };
    tokio::select! {
        ended = listening => ended,
        ended = answering => ended,
    }
}
