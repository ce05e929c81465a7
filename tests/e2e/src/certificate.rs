//! The files of a self-signed certificate for a node.

use crate::files::temp_dir;
use base64::{Engine as _, prelude::BASE64_STANDARD as BASE64};
use std::fs;
use tempfile::TempDir;

/// A certificate and its key. Dropping it deletes the files.
#[derive(Debug)]
pub struct Certificate {
    certificate_path: String,
    key_path: String,
    _directory: TempDir,
}

impl Certificate {
    /// Creates a certificate for loopback. The browser must be set to ignore certificate errors.
    ///
    /// # Panics
    /// Panics if the files cannot be written.
    pub fn self_signed() -> Self {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])
            .expect("failed to generate a certificate");
        let directory = temp_dir();
        let write = |name: &str, label: &str, der: &[u8]| {
            let path = directory.path().join(name);
            let text = format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64.encode(der));
            fs::write(&path, text).expect("failed to write the file");
            path.display().to_string()
        };
        Self {
            certificate_path: write("node.pem", "CERTIFICATE", made.cert.der()),
            key_path: write("node.key", "PRIVATE KEY", &made.signing_key.serialize_der()),
            _directory: directory,
        }
    }

    /// Returns the arguments with which a node uses the certificate.
    pub fn flags(&self) -> [&str; 4] {
        ["--tls-cert", &self.certificate_path, "--tls-key", &self.key_path]
    }
}
