//! Loads a node's certificate from PEM files and reloads it when the files change.
//!
//! An operator or a tool such as cert-manager creates and renews the files. Browsers validate the names and
//! dates in the certificate. Nodes check only that the cluster's CA signed it, because an expired certificate
//! must not stop a cluster.

use super::proof::KeyProofs;
use super::tls::{Ca, Tls, certified_key, verify_certificate};
use crate::log;
use crate::os::small_file;
use crate::text::{Extent, decode_text};
use rumormill_core::NodeId;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::{CertificateError as Flaw, Error, RootCertStore};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// How long before its certificate expires a node starts to log warnings. Automatic renewal normally happens
/// earlier, and two weeks leave time for a manual renewal.
pub const RENEW_BEFORE: Duration = Duration::from_secs(14 * 24 * 3_600);

/// Interval between expiry warnings.
const WARN_EVERY: Duration = Duration::from_secs(24 * 3_600);

/// Default polling interval for the files. Certificates are renewed days before they expire, so a delay is
/// harmless.
const POLL_INTERVAL: Duration = Duration::from_secs(60);

/// Paths of a node's certificate files. All files are in PEM format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The certificate, followed by any intermediate certificates.
    pub cert: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
    /// One or more CA certificates. If set, every peer must present a certificate that one of them signed. If
    /// `None`, peers need only the cluster key.
    pub ca: Option<PathBuf>,
    /// Interval at which the files are polled for changes.
    pub look_every: Duration,
}

/// An error from loading a certificate. The previous certificate, if any, remains in use.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// A file is unreadable or its content is invalid.
    #[error("{path}: {why}")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The cause and a suggested fix.
        why: String,
    },
    /// The private key does not match the certificate.
    #[error("the private key in {key} does not match the certificate in {cert}; specify a matching pair")]
    Mismatch {
        /// The path of the certificate.
        cert: PathBuf,
        /// The path of the private key.
        key: PathBuf,
    },
    /// The CA did not sign the certificate, so peers that use the same CA would reject this node.
    #[error(
        "the CA in {ca} has not signed the certificate in {cert} for server use ({why}), so peers would \
         reject this node; use a certificate issued by that CA"
    )]
    Unsigned {
        /// The path of the certificate.
        cert: PathBuf,
        /// The path of the CA certificate.
        ca: PathBuf,
        /// The verification error.
        why: String,
    },
    /// A certificate was configured without a cluster key. Such a node does not use TLS.
    #[error("a TLS certificate requires a cluster key; create one with `rumormill keygen`")]
    Keyless,
}

/// The contents of the files. This type does not implement `Debug` because it contains the private key.
#[derive(PartialEq, Eq)]
struct PemContents {
    cert: Vec<u8>,
    key: Vec<u8>,
    ca: Option<Vec<u8>>,
}

impl CertificateFiles {
    /// Creates a configuration without a CA that polls the certificate and its private key once a minute.
    pub fn new(cert: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        Self { cert: cert.into(), key: key.into(), ca: None, look_every: POLL_INTERVAL }
    }

    fn read(&self) -> Result<PemContents, CertificateError> {
        let read = |path: &PathBuf| {
            let bytes = small_file::read(path).map_err(|error| {
                file_error(path, format!("{error}; specify a PEM file that the node can read"))
            })?;
            match decode_text(&bytes, Extent::WholeFile) {
                Ok(text) => Ok(text.into_bytes()),
                Err(error) => Err(file_error(path, format!("it is not a PEM file: {error}"))),
            }
        };
        Ok(PemContents {
            cert: read(&self.cert)?,
            key: read(&self.key)?,
            ca: self.ca.as_ref().map(read).transpose()?,
        })
    }

    fn build_tls(&self, texts: &PemContents) -> Result<Tls, CertificateError> {
        let chain = parse_certificates(&self.cert, &texts.cert)?;
        let no_key = |_| {
            file_error(
                &self.key,
                "contains no PEM private key, or the key is encrypted; provide an unencrypted key".to_owned(),
            )
        };
        let key = PrivateKeyDer::from_pem_slice(&texts.key).map_err(no_key)?;
        let own = certified_key(chain.clone(), key).map_err(|error| match error {
            Error::InconsistentKeys(_) => {
                CertificateError::Mismatch { cert: self.cert.clone(), key: self.key.clone() }
            }
            Error::InvalidCertificate(_) => {
                let why = format!(
                    "unsupported certificate ({}); use an X.509 version 3 certificate",
                    describe_error(&error)
                );
                file_error(&self.cert, why)
            }
            error => file_error(
                &self.key,
                format!("unsupported private key ({error}); use a supported type such as ECDSA P-256"),
            ),
        })?;
        let unreadable = |error| {
            file_error(&self.cert, format!("failed to read the expiry date ({})", describe_error(&error)))
        };
        let expires_at = expires_at(&chain[0]).map_err(unreadable)?;
        let ca = self.ca.as_ref().zip(texts.ca.as_ref()).map(|(path, text)| {
            let ca = Ca::new(parse_certificates(path, text)?).map_err(|error| {
                file_error(path, format!("invalid CA certificate ({})", describe_error(&error)))
            })?;
            let unsigned = |error: Error| CertificateError::Unsigned {
                cert: self.cert.clone(),
                ca: path.clone(),
                why: describe_error(&error),
            };
            ca.verify_chain(&chain).map_err(unsigned)?;
            Ok(ca)
        });
        Ok(Tls::new(own, Some(expires_at), ca.transpose()?))
    }
}

/// Formats a certificate error without the wrapper that rustls adds, so that it is easy to search for.
fn describe_error(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(Flaw::Other(other)) => other.to_string(),
        Error::InvalidCertificate(describe_error) => describe_error.to_string(),
        error => error.to_string(),
    }
}

fn file_error(path: &Path, why: String) -> CertificateError {
    CertificateError::File { path: path.to_owned(), why }
}

/// Parses the certificates in a PEM file. Fails if there are none.
fn parse_certificates(path: &Path, text: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(file_error(
            path,
            "contains no PEM certificate; expected -----BEGIN CERTIFICATE-----".to_owned(),
        )),
        Err(error) => Err(file_error(path, format!("invalid PEM data ({error}); copy the file again"))),
    }
}

/// Returns the expiry time of a certificate.
///
/// The verifier checks the dates first and includes the expiry time in its error. Verifying at the latest
/// possible time therefore yields it without a second X.509 parser.
fn expires_at(certificate: &CertificateDer<'_>) -> Result<SystemTime, Error> {
    let after_all = UnixTime::since_unix_epoch(Duration::MAX);
    match verify_certificate(&RootCertStore::empty(), certificate, &[], after_all) {
        Err(Error::InvalidCertificate(Flaw::ExpiredContext { not_after, .. })) => {
            Ok(UNIX_EPOCH + Duration::from_secs(not_after.as_secs()))
        }
        Err(error) => Err(error),
        Ok(()) => Err(Error::General("the certificate has no expiry date".to_owned())),
    }
}

/// A node's certificate files and their last known contents.
pub struct Certificate {
    files: CertificateFiles,
    /// The result of the most recent read.
    last_read: Result<PemContents, CertificateError>,
}

impl Certificate {
    /// Loads the files at startup.
    pub fn read(files: CertificateFiles) -> Result<(Self, Tls), CertificateError> {
        let texts = files.read()?;
        let tls = files.build_tls(&texts)?;
        Ok((Self { files, last_read: Ok(texts) }, tls))
    }

    /// Reads the files again. Returns the new TLS configuration or an error if they have changed, and `None`
    /// otherwise.
    fn reload_if_changed(&mut self) -> Option<Result<Tls, CertificateError>> {
        let read = self.files.read();
        if read == self.last_read {
            return None;
        }
        self.last_read = read;
        Some(self.last_read.as_ref().map_err(Clone::clone).and_then(|texts| self.files.build_tls(texts)))
    }

    /// Reloads the certificate when its files change and warns before it expires, until `stopping` resolves.
    pub async fn watch_files_and_expiry(
        mut self,
        node: NodeId,
        proofs: Arc<KeyProofs>,
        stopping: impl Future<Output = ()>,
    ) {
        let mut stopping = pin!(stopping);
        let cert = self.files.cert.display().to_string();
        let mut warned: Option<Instant> = None;
        loop {
            let left = proofs.tls().time_until_expiry(SystemTime::now()).unwrap_or(Duration::MAX);
            if left < RENEW_BEFORE && warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                let days = left.as_secs() / (24 * 3_600);
                let expiry_text =
                    if left.is_zero() { "has expired".to_owned() } else { format!("expires in {days} days") };
                warn!(target: log::TARGET, %node, cert, "the node's certificate {expiry_text}; renew it, because browsers reject expired certificates");
                warned = Some(Instant::now());
            }
            tokio::select! {
                () = sleep(self.files.look_every) => {}
                () = &mut stopping => return,
            }
            match self.reload_if_changed() {
                None => {}
                Some(Ok(tls)) => {
                    proofs.replace_tls(tls);
                    warned = None;
                    info!(target: log::TARGET, %node, cert, "reloaded the certificate");
                }
                Some(Err(error)) => {
                    warn!(target: log::TARGET, %node, why = %error, "failed to reload the certificate; keeping the previous one");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_certificate_file_is_reported_once() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("certificate");
        let write = |text: &str| std::fs::write(&path, text).expect("a file for the test");
        write("good");
        let files = CertificateFiles::new(&path, &path);
        let mut certificate = Certificate { last_read: files.read(), files };
        assert!(certificate.reload_if_changed().is_none());
        write("bad");
        assert!(matches!(certificate.reload_if_changed(), Some(Err(_))));
        assert!(certificate.reload_if_changed().is_none());
        std::fs::remove_file(&path).expect("the test owns the file");
        assert!(matches!(certificate.reload_if_changed(), Some(Err(_))));
        assert!(certificate.reload_if_changed().is_none());
    }
}
