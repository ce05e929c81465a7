//! The TLS client of HTTPS health checks.

use super::input;
use anyhow::{Context, anyhow};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::io;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The system's CA certificates. They are loaded once, when a check first needs them.
static SYSTEM: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots.into()
});

/// The settings with which a server is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tls {
    pub(crate) server_name: ServerName<'static>,
    /// The trusted certificates, or `None` to trust the system's.
    pub(crate) ca: Option<Vec<CertificateDer<'static>>>,
}

/// Reads the certificates in a PEM file. The error does not include the path.
pub(crate) fn read_ca(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = input::read(path)?;
    let all: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| format!("contains invalid PEM data ({error})"))?;
    if roots(&all).is_empty() {
        return Err("contains no valid certificate; expected -----BEGIN CERTIFICATE-----".to_owned());
    }
    Ok(all)
}

fn roots(certificates: &[CertificateDer<'static>]) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().cloned());
    roots
}

impl Tls {
    /// Performs the handshake. Sessions are not resumed, so every call verifies the server's certificate.
    pub(crate) async fn connect(&self, stream: TcpStream) -> anyhow::Result<TlsStream<TcpStream>> {
        let provider = Arc::new(default_provider());
        let roots = self.ca.as_deref().map_or_else(|| SYSTEM.clone(), |ca| roots(ca).into());
        let standard = WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build();
        let standard = standard.context("the system has no CA certificates; set 'ca'")?;
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier {
                standard,
                pinned: self.ca.clone().unwrap_or_default(),
            }))
            .with_no_client_auth();
        TlsConnector::from(Arc::new(config)).connect(self.server_name.clone(), stream).await.map_err(explain)
    }
}

/// Adds the remedy to a handshake error. The text omits the current time, which would make every result a change.
fn explain(error: io::Error) -> anyhow::Error {
    let Some(Error::InvalidCertificate(flaw)) = error.get_ref().and_then(|inner| inner.downcast_ref()) else {
        return anyhow!("the TLS handshake failed: {error}");
    };
    match flaw {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            anyhow!("the certificate has expired; renew it")
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            anyhow!("the certificate is not valid yet; check the clocks")
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            anyhow!("the certificate is for another name; set 'server_name' ({flaw})")
        }
        // A self-signed certificate is often reported as `Other`, whose text is only debug output.
        CertificateError::UnknownIssuer | CertificateError::Other(_) => {
            anyhow!("the certificate is not trusted; set 'ca' to its issuer's certificate")
        }
        _ => anyhow!("the certificate is not trusted; set 'ca' to its issuer's certificate ({flaw})"),
    }
}

/// The standard verifier, extended to accept an unexpired certificate that is itself listed as trusted.
///
/// Self-signed certificates are often marked as a CA or have no alternative names, and the standard rules reject
/// both. An identical certificate identifies the server without them.
#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    pinned: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
        // The standard verifier checks the validity period first.
        match self.standard.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            Err(Error::InvalidCertificate(flaw))
                if self.pinned.iter().any(|pinned| pinned == certificate)
                    && !matches!(
                        flaw,
                        Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }
                    ) =>
            {
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
