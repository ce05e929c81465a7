//! A room: a port of its own, without TLS, at which pages on other machines take part in a cluster. It has the page's files,
//! and behind a token a name for each page and the gossip sockets. It has no other route, and the token is known here alone:
//! so it opens nothing at any node, and ends with the room.

use super::door::Door;
use super::page::{self, Page};
use super::{gossip, server};
use crate::handle::{NodeHandle, Stopped};
use crate::trust::random;
use axum::extract::Request;
use axum::routing::get;
use axum::{Extension, Json, Router};
use data_encoding::BASE64URL_NOPAD;
use rumormill_api::room::Seat;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// Lets pages take part that know its token. They are members that speak for themselves only: they read all keys and can
/// write any. Nobody new gets in once it is dropped.
#[derive(Debug)]
pub struct Room {
    token: String,
    _open: oneshot::Sender<()>,
}

impl Room {
    /// Opens one for nodes of one cluster that run in this process.
    ///
    /// # Errors
    /// If there is no node, or the first has stopped.
    pub async fn open(listener: TcpListener, nodes: &[NodeHandle]) -> Result<Self, Stopped> {
        let first = nodes.first().ok_or(Stopped)?;
        let status = first.status().await?;
        let door = Door::new(None, first.call(|driver| driver.proofs.clone()).await?, status.protection);
        let token = BASE64URL_NOPAD.encode(&random::bytes::<16>());

        let count = nodes.len() as u32;
        let seat = async move |Extension(door): Extension<Door>| {
            Json(Seat { cluster: status.cluster, badge: door.badge(), tuning: status.tuning, nodes: count })
        };
        let mut inside = Router::new().route("/seat", get(seat));
        for (number, node) in nodes.iter().enumerate() {
            // No request has a grant here, so each counts as a page's.
            inside = inside.nest(&format!("/{number}"), gossip::router(node.0.acceptor.clone()));
        }
        let (files, name) = (first.0.page.clone().map_or(Page::BuiltIn, Page::Folder), status.node);
        let file = async move |request: Request| {
            let (head, _) = request.into_parts();
            let mut response = files.serve(name, head.uri.path(), &head.headers).await;
            page::protect(response.headers_mut());
            response
        };
        let router =
            Router::new().nest(&format!("/room/{token}"), inside).fallback(get(file)).layer(Extension(door));
        let (open, closed) = oneshot::channel();
        tokio::spawn(server::serve(listener, router, None, async { closed.await.unwrap_or(()) }));
        Ok(Self { token, _open: open })
    }

    /// What lets a page in: `http://ADDRESS/#room=TOKEN` opens it.
    pub fn token(&self) -> &str {
        &self.token
    }
}
