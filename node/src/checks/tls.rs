//! The TLS client of HTTPS health checks.

use crate::trust::tls::PROVIDER;
use rumormill_agent::checks::HttpTarget;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The system's CA certificates. They are loaded when a check first needs them.
static SYSTEM: Mutex<Option<Arc<RootCertStore>>> = Mutex::new(None);

/// Makes the next HTTPS check read the system's CA certificates again.
pub fn reload_system_roots() {
    *SYSTEM.lock().unwrap_or_else(PoisonError::into_inner) = None;
}

fn system_roots() -> Arc<RootCertStore> {
    let load = || Arc::new(root_store(&rustls_native_certs::load_native_certs().certs));
    SYSTEM.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert_with(load).clone()
}

/// Parses the certificates in the text of a PEM file.
pub fn parse_ca(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| format!("contains invalid PEM data ({error})"))?;
    if root_store(&all).is_empty() {
        return Err("contains no valid certificate; expected -----BEGIN CERTIFICATE-----".to_owned());
    }
    Ok(all)
}

fn root_store(certificates: &[CertificateDer<'static>]) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().cloned());
    roots
}

/// Performs the handshake. Sessions are not resumed, so every call verifies the server's certificate.
pub(super) async fn connect(
    stream: TcpStream,
    host: &str,
    target: &HttpTarget,
    is_declared: bool,
) -> Result<TlsStream<TcpStream>, String> {
    let provider = PROVIDER.clone();
    let mut verifier = Verifier {
        standard: None,
        algorithms: provider.signature_verification_algorithms,
        pinned_certificates: target.ca.clone().unwrap_or_default(),
    };
    if !target.skip_verify {
        let roots = target.ca.as_deref().map_or_else(system_roots, |ca| root_store(ca).into());
        let standard = WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build();
        let missing =
            |_| format!("the system has no CA certificates; {}", untrusted_certificate_hint(is_declared));
        verifier.standard = Some(standard.map_err(missing)?);
    }
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    let handshake = TlsConnector::from(Arc::new(config)).connect(target.tls_name(host)?, stream);
    handshake.await.map_err(|error| explain_handshake_error(&error, is_declared))
}

fn untrusted_certificate_hint(is_declared: bool) -> &'static str {
    if is_declared {
        "set 'ca' to the issuer's certificate"
    } else {
        "add the issuer to the CA certificates of the node's system"
    }
}

/// Adds the remedy to a handshake error. The text omits the current time, which would make every result a change.
fn explain_handshake_error(error: &io::Error, is_declared: bool) -> String {
    let Some(Error::InvalidCertificate(flaw)) = error.get_ref().and_then(|inner| inner.downcast_ref()) else {
        return format!("the TLS handshake failed: {error}");
    };
    let remedy = untrusted_certificate_hint(is_declared);
    match flaw {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "the certificate has expired; renew it".to_owned()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "the certificate is not valid yet; check the clocks".to_owned()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            if is_declared {
                format!("the certificate is for another name; set 'server_name' ({flaw})")
            } else {
                // The flaw lists the certificate's names, and a registered check reveals no text from its target.
                "the certificate is for another name; set 'server_name' or TLSServerName".to_owned()
            }
        }
        // rustls has no variant for this error.
        CertificateError::Other(cause) if cause.to_string().contains("UnsupportedCertVersion") => {
            "the certificate has X.509 version 1, which is unsupported; issue one with a subjectAltName"
                .to_owned()
        }
        CertificateError::UnknownIssuer => format!("the certificate is not trusted; {remedy}"),
        CertificateError::Other(cause) => format!("the certificate is not trusted; {remedy} ({cause})"),
        _ => format!("the certificate is not trusted; {remedy} ({flaw})"),
    }
}

/// The standard verifier, extended to accept an unexpired certificate that is itself listed as trusted.
///
/// Self-signed certificates are often marked as a CA or have no alternative names, and the standard rules reject
/// both. An identical certificate identifies the server without them.
#[derive(Debug)]
struct Verifier {
    /// `None` to accept every certificate.
    standard: Option<Arc<WebPkiServerVerifier>>,
    algorithms: WebPkiSupportedAlgorithms,
    pinned_certificates: Vec<CertificateDer<'static>>,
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
        let Some(standard) = &self.standard else { return Ok(ServerCertVerified::assertion()) };
        // The standard verifier checks the validity period first.
        match standard.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            Err(Error::InvalidCertificate(flaw))
                if self.pinned_certificates.iter().any(|pinned| pinned == certificate)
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
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
