//! `/tunnel`: accepts connections inside a WebSocket. See [`tunnel`].
//!
//! The route needs no credential, like the port itself. The server applies its usual limits to the inner connection, and
//! requires TLS and the cluster key on it.

use super::policy::RoutePolicy;
use super::problem::{Failure, problem};
use super::routes::Routes;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use rumormill_replica::http::remote::Tunnelled;
use rumormill_replica::http::server::{NewConnection, TunnelQueue};
use rumormill_replica::http::upgrade::validate_upgrade;
use rumormill_replica::net::address::TUNNEL_PATH;
use rumormill_replica::net::tunnel;
use rumormill_replica::net::tunnel::{SUBPROTOCOL, TUNNEL_STATE};
use std::net::IpAddr;

pub(super) fn routes(is_enabled: bool) -> Routes {
    let state = if is_enabled { "on" } else { "off" };
    let handler = async move |request| ([(TUNNEL_STATE, state)], open_tunnel(request, is_enabled));
    // A reverse proxy can use any host name.
    Routes::new().get(TUNNEL_PATH, handler, RoutePolicy::PROBE)
}

fn open_tunnel(request: Request, is_enabled: bool) -> Result<Response, Failure> {
    let unavailable = |detail| problem(StatusCode::NOT_FOUND, "no-tunnel", "No tunnel", detail);
    if !is_enabled {
        return Err(unavailable("the tunnel is off; start this node with --tunnel"));
    }
    if request.extensions().get::<Tunnelled>().is_some() {
        return Err(unavailable("a tunnel cannot contain another tunnel"));
    }
    let tunnelled = Some(Tunnelled { forwarded_for: forwarded_for(&request) });
    let upgrade = validate_upgrade(request, "the tunnel for Rumormill nodes", &[SUBPROTOCOL])?;
    let remote = upgrade.remote();
    let progress = upgrade.connection_state();
    let TunnelQueue(queue) = upgrade.connection_state();
    Ok(upgrade.open(tunnel::socket_config(), async move |socket| {
        // A full queue drops the connection, like a full listen backlog.
        let _ = queue.try_send(NewConnection {
            stream: tunnel::into_stream(socket),
            remote,
            progress,
            tunnelled,
        });
    }))
}

fn forwarded_for(request: &Request) -> Option<IpAddr> {
    let addresses = request.headers().get("x-forwarded-for")?.to_str().ok()?;
    addresses.rsplit(',').next()?.trim().parse().ok()
}
