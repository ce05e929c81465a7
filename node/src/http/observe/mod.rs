//! `/observe`: the WebSocket that the dashboard uses.
//!
//! The node sends a snapshot, followed by updates and trace records at most ten times per second. It replies
//! to requests in between. A slow observer receives the latest state with a delay, and is sent the number of
//! trace records that it missed.

mod close_reason;
mod observer;
mod requests;

use crate::handle::NodeHandle;
use crate::http::auth::authentication::Authenticator;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, problem};
use crate::http::quota::Quota;
use crate::http::routes::Routes;
use crate::http::upgrade::validate_upgrade;
use crate::net::address::OBSERVE_PATH;
use crate::runtime::gate::SyncRequirement;
use axum::Extension;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use rumormill_api::{OBSERVE_SUBPROTOCOL, Role};
use rumormill_core::store::VALUE_BYTES_MAX;
use std::sync::{Arc, LazyLock};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tracing::info;

/// Maximum number of concurrent observers per process, without the reserve for tokens that have few of them.
pub const OBSERVERS_MAX: usize = 64;

/// Maximum size of an observer's request in bytes. It fits the largest value with escaping.
pub const REQUEST_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX;

const BUFFER_BYTES: usize = 16 * 1024;

const SUBPROTOCOLS: &[&str] = &[OBSERVE_SUBPROTOCOL];

static SLOTS: LazyLock<Arc<Quota>> = LazyLock::new(|| Quota::new("dashboard connections", OBSERVERS_MAX));

pub(super) fn routes() -> Routes {
    Routes::new().get(
        OBSERVE_PATH,
        observe,
        RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
    )
}

async fn observe(
    State(node): State<NodeHandle>,
    Extension(authenticator): Extension<Authenticator>,
    request: axum::extract::Request,
) -> Result<Response, Failure> {
    let upgrade = validate_upgrade(request, "the observer endpoint for dashboards", SUBPROTOCOLS)?;
    let permissions = upgrade.permissions();
    let Some(permit) = SLOTS.acquire(permissions.token_id()) else {
        let detail = format!("the limit of {OBSERVERS_MAX} observers is reached; close one and retry");
        return Err(problem(StatusCode::SERVICE_UNAVAILABLE, "busy", "Too many observers", detail));
    };
    let remote = upgrade.remote();
    let badge = permissions.can_join_as_browser_client().then(|| authenticator.issue_browser_credential());
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        .max_message_size(Some(REQUEST_BYTES_MAX))
        .max_frame_size(Some(REQUEST_BYTES_MAX));
    Ok(upgrade.open(config, async move |socket| {
        info!(node = %node.id(), %remote, "an observer connected");
        let end =
            observer::serve_observer(node.clone(), socket, authenticator, permissions, badge, permit).await;
        info!(node = %node.id(), %remote, because = end.as_str(), "an observer disconnected");
    }))
}
