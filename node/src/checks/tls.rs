//! The TLS client of HTTPS health checks.

use rumormill_agent::services::network_checks::HttpTarget;
use rumormill_replica::trust::https;
use rumormill_replica::trust::https::NoRoots;
use rustls::{CertificateError, Error};
use std::io;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The reason that a check has no TLS connection. The remedy depends on whether the check is declared or registered.
#[derive(Debug, thiserror::Error)]
pub(super) enum TlsError {
    #[error("the system has no CA certificates; {}", untrusted_certificate_hint(*.is_declared))]
    NoRoots { is_declared: bool },
    #[error("{0}")]
    InvalidName(String),
    #[error("{}", explain_handshake_error(.cause, *.is_declared))]
    Handshake { cause: io::Error, is_declared: bool },
}

/// Performs the handshake. Sessions are not resumed, so every call verifies the server's certificate.
pub(super) async fn connect(
    stream: TcpStream,
    host: &str,
    target: &HttpTarget,
    is_declared: bool,
) -> Result<TlsStream<TcpStream>, TlsError> {
    let mut config = https::client_config(target.ca.as_deref(), target.skip_verify)
        .map_err(|NoRoots| TlsError::NoRoots { is_declared })?;
    if target.grpc_service.is_some() {
        config.alpn_protocols = vec![b"h2".to_vec()];
    }
    let name = target.tls_name(host).map_err(TlsError::InvalidName)?;
    let handshake = TlsConnector::from(Arc::new(config)).connect(name, stream);
    handshake.await.map_err(|cause| TlsError::Handshake { cause, is_declared })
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
