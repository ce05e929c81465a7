//! The dashboard of a replica. It is read-only, and shows only the members, their messages and the hashes of their states.

mod observer;
mod peers;
mod source;

use super::handle::Replica;
use super::logic::SendState;
use crate::http::auth::authentication::Authenticator;
use crate::http::auth::authorization::{AffectedKeys, AllowedClients, Permissions};
use crate::http::auth::codes::CODE_LIFETIME_MAX;
use crate::http::headers::typed_response;
use crate::http::observer::accept;
use crate::http::page::DashboardFiles;
use crate::http::problem::problem;
use crate::net::address::OBSERVE_PATH;
use crate::trust::Claims;
use bytes::Bytes;
use http_body_util::Full;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use rumormill_api::stopped::Stopped;
use rumormill_api::{Problem, Role, sample};
use rumormill_core::NodeId;
use serde::Serialize;
use source::Source;
use std::net::Ipv4Addr;
use std::sync::Arc;

impl<S: SendState> Replica<S> {
    /// Returns a link that opens this replica's dashboard and signs in. The dashboard is read-only.
    ///
    /// The link works once, within an hour, and its session lasts 12 hours. Neither can be revoked, except by replacing the cluster key. An
    /// [insecure](super::ReplicaBuilder::insecure) replica needs no sign-in.
    ///
    /// If the replica listens on a loopback address or on all addresses, the link is for a browser on the same machine. Otherwise it uses
    /// HTTPS, with the replica's [certificate](super::ReplicaBuilder::certificate).
    pub fn dashboard_url(&self) -> String {
        let mut address = self.local_addr();
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        match self.shared.authenticator.issue_login_code(Claims::new(Role::Read), CODE_LIFETIME_MAX) {
            Some(code) if address.ip().is_loopback() => format!("http://{address}/#code={code}"),
            Some(code) => format!("https://{address}/#code={code}"),
            None => format!("http://{address}/"),
        }
    }
}

pub(super) struct Dashboard {
    pub(super) source: Arc<dyn Source>,
    node: NodeId,
    authenticator: Authenticator,
}

impl Dashboard {
    pub(super) fn new<S: SendState>(replica: &Replica<S>) -> Self {
        Self {
            source: Arc::new(replica.clone()),
            node: replica.id().clone(),
            authenticator: replica.shared.authenticator.clone(),
        }
    }

    pub(super) async fn route(
        &self,
        request: Parts,
        permissions: &Permissions,
    ) -> Result<Response<Full<Bytes>>, Box<Problem>> {
        let require = |clients| permissions.check(clients, AffectedKeys::Unlimited);
        let stopped = |error: Stopped| {
            problem(StatusCode::SERVICE_UNAVAILABLE, "stopped", "The node is stopping", error.to_string())
        };
        let is_read = matches!(request.method, Method::GET | Method::HEAD);
        match request.uri.path() {
            OBSERVE_PATH if is_read => {
                require(AllowedClients::Role(Role::Read))?;
                let source = self.source.clone();
                let request = Request::from_parts(request, ());
                accept(self.node.clone(), self.authenticator.clone(), request, |session| {
                    observer::serve(source, session)
                })
            }
            // The dashboard finds out here why its socket has failed.
            "/api/v1/status" if is_read => {
                require(AllowedClients::Role(Role::Read))?;
                Ok(json_response(&self.source.overview().await.map_err(stopped)?.status))
            }
            sample::PATH if is_read => {
                require(AllowedClients::KeyHolders)?;
                let after = peers::parse_request(&request, &self.node)?;
                Ok(json_response(&self.source.sample(after).await.map_err(stopped)?))
            }
            path if is_read && !path.starts_with("/api/") => {
                Ok(DashboardFiles::BuiltIn.serve(self.node.clone(), path, &request.headers).await)
            }
            _ => {
                let detail = "this node has an application's own state, so it serves only gossip and a read-only dashboard";
                Err(problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail))
            }
        }
    }
}

fn json_response(value: &impl Serialize) -> Response<Full<Bytes>> {
    typed_response(
        StatusCode::OK,
        "application/json",
        serde_json::to_vec(value).expect("API types always encode").into(),
    )
}
