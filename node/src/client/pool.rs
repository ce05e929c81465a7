//! Connections to a node, and a pool of idle ones.

use bytes::Bytes;
use http_body_util::Full;
use hyper::client::conn::http1;
use hyper::header::HeaderValue;
use std::sync::{Arc, Mutex, PoisonError};

/// An open connection to a node.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) sender: http1::SendRequest<Full<Bytes>>,
    /// The proof of the cluster key, which is valid only on this connection.
    pub(super) key_proof: Option<HeaderValue>,
}

/// The connections that are available for reuse. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct ConnectionPool(Arc<Mutex<Vec<Connection>>>);

impl ConnectionPool {
    /// Returns an idle connection that is still open.
    pub(super) async fn take(&self) -> Option<Connection> {
        loop {
            let mut connection = self.0.lock().unwrap_or_else(PoisonError::into_inner).pop()?;
            if connection.sender.ready().await.is_ok() {
                return Some(connection);
            }
        }
    }

    /// Adds a connection whose response has been read completely.
    pub(super) fn put(&self, connection: Connection) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(connection);
    }
}
