//! The client side of authentication. Starts TLS if a cluster key is configured, and verifies that the server
//! has the key too. It is independent of the protocol that runs on the connection.

use super::proof::{Credential, KEY, KeyProofs};
use super::stream::Stream;
use super::tls::ChannelBinding;
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use std::io;
use std::sync::Arc;

/// The state of the key handshake on one connection. It is empty for a plaintext connection.
pub struct KeyHandshake(Option<(Arc<KeyProofs>, ChannelBinding)>);

/// The server did not prove that it has any of the cluster keys.
#[derive(Debug)]
pub struct NoKey;

/// Starts TLS on `stream` if `proofs` is given. Otherwise the stream remains plaintext.
pub async fn begin(stream: Stream, proofs: Option<&Arc<KeyProofs>>) -> io::Result<(Stream, KeyHandshake)> {
    let Some(proofs) = proofs else { return Ok((stream, KeyHandshake(None))) };
    let (stream, binding) = proofs.tls().connect(stream).await?;
    Ok((Box::new(stream), KeyHandshake(Some((proofs.clone(), binding)))))
}

impl KeyHandshake {
    /// Returns the value of the [`KEY`] header for the first request.
    pub fn client_proof_header(&self) -> Option<HeaderValue> {
        self.0.as_ref().map(|(proofs, binding)| proofs.client_proof_header(binding))
    }

    /// Verifies the server's proof in the response headers. Returns the credential that limits the lifetime of the
    /// connection, or `None` for a plaintext connection.
    ///
    /// # Errors
    /// Fails if the server has none of the cluster keys.
    pub fn verify_server_proof(&self, headers: &HeaderMap) -> Result<Option<Credential>, NoKey> {
        let Some((proofs, binding)) = &self.0 else { return Ok(None) };
        headers.get(KEY).and_then(|answer| proofs.verify_server_proof(answer, binding)).map(Some).ok_or(NoKey)
    }
}

/// Returns `true` if the handshake failed because the peer does not use TLS.
pub fn is_plaintext_peer(error: &io::Error) -> bool {
    matches!(as_tls_error(error), Some(rustls::Error::InvalidMessage(_)))
}

/// Returns `true` if the handshake failed because the CA did not sign the peer's certificate.
pub fn is_untrusted_certificate(error: &io::Error) -> bool {
    matches!(as_tls_error(error), Some(rustls::Error::InvalidCertificate(_)))
}

/// Returns the TLS error that an I/O error wraps, if any.
pub fn as_tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref().and_then(|error| error.downcast_ref())
}
