//! Passes the connections that a node's server has accepted to its driver.

use crate::net::progress::ReadProgress;
use crate::trust::Credential;
use hyper_util::rt::TokioIo;
use rumormill_core::{Codec, NodeId};
use std::net::SocketAddr;
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;

/// An accepted WebSocket connection that has negotiated a Rumormill subprotocol.
pub struct AcceptedConnection {
    pub socket: WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>,
    pub codec: Codec,
    pub progress: ReadProgress,
    pub remote_addr: SocketAddr,
    /// The key that authenticated the connection, if authentication is required.
    pub credential: Option<Credential>,
    /// The name of a browser client, which may send only its own updates.
    pub browser_peer: Option<NodeId>,
    /// `None` if the peer did not report its version.
    pub peer_version: Option<String>,
}

/// Passes accepted connections to a driver.
#[derive(Debug, Clone)]
pub struct Acceptor(pub(super) mpsc::Sender<AcceptedConnection>);

impl Acceptor {
    /// Returns `true` if the node has stopped.
    pub fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Queues a connection. Returns `false` if the node has stopped.
    pub async fn accept(&self, accepted: AcceptedConnection) -> bool {
        self.0.send(accepted).await.is_ok()
    }
}
