//! TLS 1.3 for clusters that have a key, and the channel binding for key proofs.
//!
//! A node uses either a configured certificate (see `certificate`) or a self-signed one that is generated
//! once per process. Without a CA, any certificate is accepted, and `proof` authenticates the peer. Session
//! resumption and early data are disabled, so no session state is stored.

use super::stream::Stream;
use super::turns::HandshakeTurns;
use futures_util::FutureExt;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, ServerName, SignatureVerificationAlgorithm, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{Acceptor, NoServerSessionStorage, ParsedCertificate};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{
    CertificateError as Flaw, ClientConfig, ConnectionCommon, DigitallySignedStruct, DistinguishedName,
    Error, PeerIncompatible, RootCertStore, ServerConfig, SignatureScheme,
};
use std::io;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, client, server};

/// The first byte of every TLS connection, the type of a handshake record (RFC 8446, section 5.1). No HTTP
/// request starts with it.
pub(crate) const FIRST_BYTE: u8 = 22;

/// The exporter label. Unregistered labels must start with `EXPERIMENTAL` (RFC 5705, section 4).
const LABEL: &[u8] = b"EXPERIMENTAL rumormill key";

/// Maximum length of a peer's certificate chain. Few CAs use more than two intermediate certificates.
const CHAIN_MAX: usize = 8;

/// The CA certificates, one of which must have signed each node's certificate.
#[derive(Debug)]
pub(super) struct Ca(RootCertStore);

impl Ca {
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        certificates.into_iter().try_for_each(|certificate| roots.add(certificate))?;
        Ok(Self(roots))
    }

    /// Returns the CA subjects, which let a client with several certificates select the right one.
    pub(super) fn subject_names(&self) -> Vec<DistinguishedName> {
        self.0.subjects()
    }

    /// Verifies that one of the CAs signed `chain` for server use. Host names and expiry are ignored, but the
    /// validity periods of the certificates must overlap. Every node is a server, so it uses the same
    /// certificate as a client.
    pub(super) fn verify_chain(&self, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
        let (own, between) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        if between.len() >= CHAIN_MAX {
            return Err(Error::General(format!("more than {CHAIN_MAX} certificates")));
        }
        // Verify at the earliest time at which all certificates of the chain were valid.
        let mut at = UnixTime::since_unix_epoch(Duration::ZERO);
        loop {
            match verify_certificate(&self.0, own, between, at) {
                Err(Error::InvalidCertificate(Flaw::NotValidYetContext { not_before, .. }))
                    if not_before > at =>
                {
                    at = not_before;
                }
                checked => return checked,
            }
        }
    }
}

pub(super) fn verify_certificate(
    ca: &RootCertStore,
    own: &CertificateDer<'_>,
    between: &[CertificateDer<'_>],
    at: UnixTime,
) -> Result<(), Error> {
    verify_server_cert_signed_by_trust_anchor(
        &ParsedCertificate::try_from(own)?,
        ca,
        between,
        at,
        signature_algorithms(),
    )
}

/// The channel binding of one TLS connection.
#[derive(Clone)]
pub struct ChannelBinding {
    /// The exporter value, which only the two endpoints know.
    exporter_secret: [u8; 32],
    /// `None` if no CA is configured.
    peer_chain: Option<UnverifiedChain>,
}

/// A peer's certificate chain, and the CA to verify it against.
#[derive(Clone)]
struct UnverifiedChain {
    ca: Arc<Ca>,
    certificates: Arc<[CertificateDer<'static>]>,
}

impl AsRef<[u8]> for ChannelBinding {
    fn as_ref(&self) -> &[u8] {
        &self.exporter_secret
    }
}

impl ChannelBinding {
    fn of<Data>(connection: &ConnectionCommon<Data>, ca: Option<&Arc<Ca>>) -> io::Result<Self> {
        let secret = connection.export_keying_material([0; 32], LABEL, None).map_err(io::Error::other)?;
        let peer_chain = ca.map(|ca| UnverifiedChain {
            ca: ca.clone(),
            certificates: connection.peer_certificates().unwrap_or_default().into(),
        });
        Ok(Self { exporter_secret: secret, peer_chain })
    }

    /// Returns `true` if the cluster's CA signed the peer's certificate, or if no CA is configured.
    ///
    /// Call this only after the peer has proved that it has a key. An unauthenticated client could craft a
    /// chain that is expensive to verify.
    pub(crate) fn is_peer_certified(&self) -> bool {
        self.peer_chain.as_ref().is_none_or(|chain| chain.ca.verify_chain(&chain.certificates).is_ok())
    }

    /// Returns a binding for tests, which belongs to no connection.
    pub fn for_tests(number: u8) -> Self {
        Self { exporter_secret: [number; 32], peer_chain: None }
    }
}

#[allow(deprecated, reason = "the workspace manifest explains the choice of ring")]
pub(crate) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));

/// Returns the accepted certificate signature algorithms.
fn signature_algorithms() -> &'static [&'static dyn SignatureVerificationAlgorithm] {
    PROVIDER.signature_verification_algorithms.all
}

/// Pairs a certificate chain with its private key. Fails if they do not match.
pub(super) fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, Error> {
    CertifiedKey::from_der(chain, key, &PROVIDER)
}

/// The self-signed configuration for nodes and clients that have no certificate.
static SELF_SIGNED: LazyLock<Tls> = LazyLock::new(|| {
    let pair = rcgen::KeyPair::generate().expect("the system random number generator is available");
    let mut params = rcgen::CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    let certificate = params.self_signed(&pair).expect("a certificate without names can be signed");
    let key = PrivateKeyDer::try_from(pair.serialize_der()).expect("rcgen produces a supported key format");
    let own = certified_key(vec![certificate.der().clone()], key).expect("the key matches the certificate");
    Tls::new(own, None, None)
});

/// The client and server TLS configuration of a node or API client. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    server_config: Arc<ServerConfig>,
    connector: TlsConnector,
    ca: Option<Arc<Ca>>,
    expires_at: Option<SystemTime>,
}

impl Default for Tls {
    fn default() -> Self {
        SELF_SIGNED.clone()
    }
}

impl Tls {
    /// Creates a configuration that presents `own` both as a client and as a server, and verifies peers
    /// against `ca` if it is given. `expires_at` is the expiry time of the certificate.
    pub(super) fn new(own: CertifiedKey, expires_at: Option<SystemTime>, ca: Option<Ca>) -> Self {
        let own = Arc::new(SingleCertAndKey::from(own));
        let ca = ca.map(Arc::new);
        let names = ca.as_ref().map(|ca| ca.subject_names()).unwrap_or_default();
        let others = Arc::new(PeerVerifier { ca: ca.clone(), ca_subjects: names });
        let mut server_config = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider supports TLS 1.3")
            .with_client_cert_verifier(others.clone())
            .with_cert_resolver(own.clone());
        server_config.session_storage = Arc::new(NoServerSessionStorage {});
        server_config.send_tls13_tickets = 0;
        let mut dialling = ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider supports TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(others)
            .with_client_cert_resolver(own);
        dialling.resumption = Resumption::disabled();
        // SNI would disclose the node's host name to eavesdroppers.
        dialling.enable_sni = false;
        Self { server_config: Arc::new(server_config), connector: Arc::new(dialling).into(), ca, expires_at }
    }

    /// Returns the expiry time of the certificate, or `None` if the process generated it.
    pub fn expires_at(&self) -> Option<SystemTime> {
        self.expires_at
    }

    /// Returns the time until the certificate expires, which is zero if it has already expired.
    pub fn time_until_expiry(&self, now: SystemTime) -> Option<Duration> {
        self.expires_at.map(|expires_at| expires_at.duration_since(now).unwrap_or_default())
    }

    /// Performs the server handshake on a connection that starts with [`FIRST_BYTE`].
    pub(crate) async fn accept(
        &self,
        stream: BufReader<Stream>,
        turns: &HandshakeTurns,
    ) -> io::Result<(server::TlsStream<BufReader<Stream>>, ChannelBinding)> {
        let mut hello = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let turn = turns.wait().await;
        // A seed that answered clients which have given up would never reach those that are still waiting.
        if matches!(hello.io.fill_buf().now_or_never(), Some(Ok([]))) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let answered = hello.into_stream(self.server_config.clone());
        drop(turn);
        let stream = answered.await?;
        let binding = ChannelBinding::of(stream.get_ref().1, self.ca.as_ref())?;
        Ok((stream, binding))
    }

    /// Performs the client handshake. If a CA is configured, it must have signed the server's certificate.
    pub async fn connect(&self, stream: Stream) -> io::Result<(client::TlsStream<Stream>, ChannelBinding)> {
        let placeholder = ServerName::try_from("node.invalid").expect("the name is valid");
        let stream = self.connector.connect(placeholder, stream).await?;
        let binding = ChannelBinding::of(stream.get_ref().1, None)?;
        Ok((stream, binding))
    }
}

/// Verifies peer certificates.
///
/// If a CA is configured, a server must present a valid certificate before the client sends anything else,
/// including its own certificate. A client certificate is requested but optional, because API clients may
/// have none. It is verified later, when the client opens a gossip link.
#[derive(Debug)]
struct PeerVerifier {
    ca: Option<Arc<Ca>>,
    /// The CA subjects. A browser offers only certificates from these issuers, and does not prompt if it has
    /// none.
    ca_subjects: Vec<DistinguishedName>,
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(ca) = &self.ca {
            let chain: Vec<_> = [own].into_iter().chain(between).cloned().collect();
            ca.verify_chain(&chain)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &PROVIDER.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for PeerVerifier {
    fn offer_client_auth(&self) -> bool {
        self.ca.is_some()
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.ca_subjects
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ServerCertVerifier::verify_tls12_signature(self, message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ServerCertVerifier::verify_tls13_signature(self, message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ServerCertVerifier::supported_verify_schemes(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::ClientConnection;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::net::TcpStream;

    #[tokio::test]
    async fn server_does_not_answer_a_client_that_has_given_up() {
        let tls = Tls::default();
        let name = ServerName::try_from("node.invalid").unwrap();
        let mut hello = Vec::new();
        ClientConnection::new(tls.connector.config().clone(), name).unwrap().write_tls(&mut hello).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(&hello).await.unwrap();
        client.shutdown().await.unwrap();

        let (stream, _) = listener.accept().await.unwrap();
        assert!(tls.accept(BufReader::new(Box::new(stream)), &HandshakeTurns::new()).await.is_err());
        assert_eq!(client.read_to_end(&mut Vec::new()).await.unwrap(), 0);
    }
}
