//! `/observe`: the WebSocket that the dashboard uses.
//!
//! The node sends a snapshot, followed by updates and trace records at most ten times per second. It replies
//! to requests in between. A slow observer receives the latest state with a delay, and is sent the number of
//! trace records that it missed.

mod observer;
mod requests;

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::Failure;
use crate::http::routes::Routes;
use crate::runtime::gate::SyncRequirement;
use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use rumormill_api::Role;
use rumormill_replica::http::auth::authentication::Authenticator;
use rumormill_replica::http::auth::authorization::Permissions;
use rumormill_replica::http::observer::accept;
use rumormill_replica::net::address::OBSERVE_PATH;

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
    let permissions: &Permissions = request.extensions().get().expect("the middleware adds the permissions");
    let badge = permissions.can_join_as_browser_client().then(|| authenticator.issue_browser_credential());
    Ok(accept(node.id().clone(), authenticator, request, |session| {
        observer::serve_observer(node, session, badge)
    })?)
}
