//! Audience mode: a separate plaintext port through which browsers on other machines join a cluster.
//!
//! The port serves the dashboard's files. Under a secret path it also serves badges, the phones' reports and the nodes' gossip
//! sockets, and it has no other routes. The token in that path is known only to the room, so it grants no
//! access to a node's own port and expires with the room.

use super::app::NodeApp;
use super::gossip;
use super::problem::{Failure, problem};
use crate::handle::NodeHandle;
use axum::extract::{DefaultBodyLimit, Path, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use data_encoding::BASE64URL_NOPAD;
use rumormill_api::demo::gossip::larger_side;
use rumormill_api::room::{Audience, PhoneNumber, PhoneReport, Seat};
use rumormill_api::stopped::Stopped;
use rumormill_core::Tuning;
use rumormill_replica::clock;
use rumormill_replica::driver::Acceptor;
use rumormill_replica::http::auth::authentication::{Authenticator, bearer_token};
use rumormill_replica::http::headers::add_security_headers;
use rumormill_replica::http::page::DashboardFiles;
use rumormill_replica::http::server;
use rumormill_replica::trust::random;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};

/// Maximum size of a phone's report, in bytes.
const REPORT_BYTES_MAX: usize = 2_048;

/// A listener that lets browsers with its token join the cluster.
///
/// Each browser is a member that submits only its own writes, but it can read and write every key. Dropping
/// the room stops new browsers from joining.
#[derive(Debug)]
#[doc(alias = "audience mode")]
pub struct Room {
    token: String,
    shared: Arc<Shared>,
    _close_on_drop: oneshot::Sender<()>,
}

#[derive(Debug)]
struct Shared {
    cluster: String,
    tuning: Tuning,
    authenticator: Authenticator,
    endpoints: watch::Sender<Vec<Endpoint>>,
    audience: watch::Sender<Option<Audience>>,
}

/// The gossip endpoint of a node.
#[derive(Debug, Clone)]
struct Endpoint {
    acceptor: Acceptor,
    is_leaf: bool,
}

impl Room {
    /// Opens a room for `nodes`, which must belong to one cluster and run in this process.
    ///
    /// # Errors
    /// Fails if `nodes` is empty or its first node has stopped.
    pub async fn open(listener: TcpListener, nodes: &[NodeHandle]) -> Result<Self, Stopped> {
        let first = nodes.first().ok_or(Stopped)?;
        let status = first.status().await?;
        let proofs = first.call_driver(|driver| driver.proofs.clone()).await?;
        let audience = first.0.demo.as_ref().map(|demo| demo.audience.clone()).unwrap_or_default();
        audience.send_replace(Some(Audience::default()));
        let shared = Arc::new(Shared {
            cluster: status.cluster,
            tuning: status.tuning,
            authenticator: Authenticator::new(None, proofs, status.protection),
            endpoints: watch::Sender::new(nodes.iter().map(Endpoint::of).collect()),
            audience,
        });
        let inside = Router::new()
            .route("/seat", get(issue_seat))
            .route("/report", post(record_report).layer(DefaultBodyLimit::max(REPORT_BYTES_MAX)))
            .route("/{number}/gossip", get(accept_phone))
            .with_state(Arc::clone(&shared));

        let files = first.0.dashboard_dir.clone().map_or(DashboardFiles::BuiltIn, DashboardFiles::Folder);
        let name = status.node;
        let file = async move |request: Request| {
            let (head, _) = request.into_parts();
            let mut response: Response = files.serve(name, head.uri.path(), &head.headers).await;
            add_security_headers(response.headers_mut());
            response
        };
        let token = BASE64URL_NOPAD.encode(&random::secure_random_bytes::<16>());
        let router = Router::new()
            .nest(&format!("/room/{token}"), inside)
            .route("/api/v1/status", get(refuse_dashboard))
            .fallback(get(file));
        let (open, closed) = oneshot::channel();
        // The caller may share its socket with another process, so it does not become an `ExclusiveListener`.
        let listener = Box::new(listener);
        tokio::spawn(server::serve(listener, NodeApp::from(router), None, async {
            closed.await.unwrap_or(())
        }));
        Ok(Self { token, shared, _close_on_drop: open })
    }

    /// Returns the token. A browser joins by opening `http://ADDRESS/#room=TOKEN`.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Sends the browsers of the node at `index` to `node`. Call this after that node has restarted.
    ///
    /// # Panics
    /// Panics if the room was opened with no node at `index`.
    pub fn replace_node(&self, index: usize, node: &NodeHandle) {
        self.shared.endpoints.send_modify(|endpoints| endpoints[index] = Endpoint::of(node));
    }
}

impl Endpoint {
    fn of(node: &NodeHandle) -> Self {
        Self { acceptor: node.0.acceptor.clone(), is_leaf: node.is_leaf() }
    }
}

/// The page becomes a dashboard if its address lacks the token, and then shows this response.
async fn refuse_dashboard() -> Failure {
    let detail = "this is a room for phones; scan its QR code, or open its whole link";
    problem(StatusCode::FORBIDDEN, "room", "Not a dashboard", detail)
}

/// The seat always has a new badge, which a phone needs if another tab has taken its name.
async fn issue_seat(State(room): State<Arc<Shared>>, headers: HeaderMap) -> Result<Json<Seat>, StatusCode> {
    let badge = room.authenticator.issue_browser_credential();
    let badges = bearer_token(&headers).into_iter().chain([badge.as_str()]);
    let id = room.authenticator.browser_client_name(badges).ok_or(StatusCode::UNAUTHORIZED)?;
    let mut number = None;
    room.audience.send_modify(|audience| number = audience.get_or_insert_default().admit(id));
    let running: Vec<bool> =
        room.endpoints.borrow().iter().map(|endpoint| !endpoint.acceptor.is_closed()).collect();
    let seeds = number.ok_or(StatusCode::CONFLICT)?.seeds(&running, larger_side(running.len()));
    Ok(Json(Seat { cluster: room.cluster.clone(), badge, tuning: room.tuning, seeds }))
}

async fn record_report(
    State(room): State<Arc<Shared>>,
    headers: HeaderMap,
    Json(report): Json<PhoneReport>,
) -> Result<Json<PhoneNumber>, StatusCode> {
    let badge = bearer_token(&headers);
    let id = room.authenticator.browser_client_name(badge.into_iter()).ok_or(StatusCode::UNAUTHORIZED)?;
    let at_us = clock::unix_now().as_micros();
    let mut number = None;
    room.audience.send_modify(|audience| number = audience.get_or_insert_default().record(id, report, at_us));
    number.map(Json).ok_or(StatusCode::CONFLICT)
}

/// The secret path replaces the policy. The request has no permissions, so its client is a browser client.
async fn accept_phone(
    State(room): State<Arc<Shared>>,
    Path(number): Path<usize>,
    request: Request,
) -> Response {
    let Some(Endpoint { acceptor, is_leaf }) = room.endpoints.borrow().get(number).cloned() else {
        return StatusCode::NOT_FOUND.into_response();
    };
    gossip::accept(acceptor, is_leaf, &room.authenticator, request).into_response()
}
