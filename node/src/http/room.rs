//! Audience mode: a separate plaintext port through which browsers on other machines join a cluster.
//!
//! The port serves the dashboard's files. Under a secret path it also serves badges and the nodes' gossip
//! sockets, and it has no other routes. The token in that path is known only to the room, so it grants no
//! access to a node's own port and expires with the room.

use super::app::NodeApp;
use super::gossip;
use crate::handle::NodeHandle;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Json, Router};
use data_encoding::BASE64URL_NOPAD;
use rumormill_api::room::Seat;
use rumormill_api::stopped::Stopped;
use rumormill_replica::http::auth::authentication::Authenticator;
use rumormill_replica::http::headers::add_security_headers;
use rumormill_replica::http::page::DashboardFiles;
use rumormill_replica::http::server;
use rumormill_replica::trust::random;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// A listener that lets browsers with its token join the cluster.
///
/// Each browser is a member that submits only its own writes, but it can read and write every key. Dropping
/// the room stops new browsers from joining.
#[derive(Debug)]
#[doc(alias = "audience mode")]
pub struct Room {
    token: String,
    _close_on_drop: oneshot::Sender<()>,
}

impl Room {
    /// Opens a room for `nodes`, which must belong to one cluster and run in this process.
    ///
    /// # Errors
    /// Fails if `nodes` is empty or its first node has stopped.
    pub async fn open(listener: TcpListener, nodes: &[NodeHandle]) -> Result<Self, Stopped> {
        let first = nodes.first().ok_or(Stopped)?;
        let status = first.status().await?;
        let authenticator = Authenticator::new(
            None,
            first.call_driver(|driver| driver.proofs.clone()).await?,
            status.protection,
        );
        let token = BASE64URL_NOPAD.encode(&random::secure_random_bytes::<16>());

        let count = nodes.len() as u32;
        let seat = async move |Extension(authenticator): Extension<Authenticator>| {
            Json(Seat {
                cluster: status.cluster,
                badge: authenticator.issue_browser_credential(),
                tuning: status.tuning,
                nodes: count,
            })
        };
        let mut inside = Router::new().route("/seat", get(seat));
        for (number, node) in nodes.iter().enumerate() {
            // The secret path replaces the policy. Requests have no permissions, so each client is a browser client.
            let (socket, _) = gossip::routes(node.0.acceptor.clone(), node.is_leaf()).into_parts();
            inside = inside.nest(&format!("/{number}"), socket);
        }
        let files = first.0.dashboard_dir.clone().map_or(DashboardFiles::BuiltIn, DashboardFiles::Folder);
        let name = status.node;
        let file = async move |request: Request| {
            let (head, _) = request.into_parts();
            let mut response: Response = files.serve(name, head.uri.path(), &head.headers).await;
            add_security_headers(response.headers_mut());
            response
        };
        let router = Router::new()
            .nest(&format!("/room/{token}"), inside)
            .fallback(get(file))
            .layer(Extension(authenticator));
        let (open, closed) = oneshot::channel();
        // The caller may share its socket with another process, so it does not become an `ExclusiveListener`.
        let listener = Box::new(listener);
        tokio::spawn(server::serve(listener, NodeApp::from(router), None, async {
            closed.await.unwrap_or(())
        }));
        Ok(Self { token, _close_on_drop: open })
    }

    /// Returns the token. A browser joins by opening `http://ADDRESS/#room=TOKEN`.
    pub fn token(&self) -> &str {
        &self.token
    }
}
