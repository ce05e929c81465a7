//! Verifies ordinary HTTPS servers, such as reverse proxies and the targets of health checks.

use super::tls::PROVIDER;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::sync::{Arc, Mutex, PoisonError};

/// The system's CA certificates. They are loaded on first use.
static SYSTEM: Mutex<Option<Arc<RootCertStore>>> = Mutex::new(None);

/// Makes the next HTTPS connection read the system's CA certificates again.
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

/// No CA certificate is available.
#[derive(Debug)]
pub struct NoRoots;

/// Returns the settings of a client that trusts `ca`, or the system's CA certificates if that is `None`.
pub fn client_config(
    ca: Option<&[CertificateDer<'static>]>,
    skips_verification: bool,
) -> Result<ClientConfig, NoRoots> {
    let provider = PROVIDER.clone();
    let mut verifier = Verifier {
        standard: None,
        algorithms: provider.signature_verification_algorithms,
        pinned_certificates: ca.unwrap_or_default().to_vec(),
    };
    if !skips_verification {
        let roots = ca.map_or_else(system_roots, |ca| root_store(ca).into());
        let standard = WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build();
        verifier.standard = Some(standard.map_err(|_| NoRoots)?);
    }
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth())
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
        // The signature of an unverified key proves nothing, and its check would reject old kinds of certificate.
        if self.standard.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.standard.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.algorithms.supported_schemes();
        if self.standard.is_none() {
            schemes.push(SignatureScheme::ECDSA_NISTP521_SHA512);
        }
        schemes
    }
}
