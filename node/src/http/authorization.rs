//! Authorisation: the role that each request requires, and the permissions of the client. Authentication is
//! in `authentication`.
//!
//! API reads require the read role. API writes that are not listed here require the admin role. Unlisted
//! paths outside the API serve only the dashboard's files and the health probes, and require no role.
//!
//! A token with a scope is also checked against the request's [`Reach`]. A route that is not listed in [`reach`]
//! refuses such a token. The handlers of the listed routes filter their responses with `scoped`.

use super::problem::{Failure, problem};
use crate::handle::NodeHandle;
use crate::net::address::GOSSIP_PATH;
use crate::net::address::OBSERVE_PATH;
use crate::trust::{Credential, Scope};
use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use rumormill_api::exact::Command;
use rumormill_api::{PeerQuery, Role};
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;

/// The permission that a request requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// None. Used for health probes and the dashboard's files.
    Nothing,
    /// At least the given role.
    Role(Role),
    /// The cluster key.
    Key,
    /// The cluster key, or the write role for a browser client, which may submit only its own writes.
    Member,
}

/// The keys that a request can read or affect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach<'a> {
    /// None, or only those in the client's scope, because the handler filters its response.
    Filtered,
    /// This key, or all keys that start with it.
    Key(&'a str),
    /// Any key, or state that all clients share. A scoped token is refused.
    Unlimited,
}

/// Returns the permission that a method and path require.
fn need(method: &Method, path: &str) -> Need {
    let reads = [Method::GET, Method::HEAD].contains(method);
    let Some(route) = path.strip_prefix("/api/v1/") else {
        return match path {
            "/metrics" => Need::Role(Role::Metrics),
            OBSERVE_PATH => Need::Role(Role::Read),
            GOSSIP_PATH => Need::Member,
            _ => Need::Nothing,
        };
    };
    match route.split('/').next().unwrap_or_default() {
        // A token must not be able to issue a login code, because the resulting session could outlive the
        // token.
        "codes" => Need::Key,
        // The document is public and identical on all nodes.
        "openapi.json" if reads => Need::Nothing,
        // The history contains deleted values.
        "history" => Need::Role(Role::Admin),
        _ if reads => Need::Role(Role::Read),
        "keys" | "counters" | "sets" | "services" => Need::Role(Role::Write),
        _ => Need::Role(Role::Admin),
    }
}

/// Returns the reach of a request. `key` is the route's decoded path parameter.
fn reach<'a>(method: &Method, path: &str, key: Option<&'a str>) -> Reach<'a> {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let Some(route) = path.strip_prefix("/api/v1/") else {
        return if path == OBSERVE_PATH { Reach::Filtered } else { Reach::Unlimited };
    };
    match (method, &route.split('/').collect::<Vec<_>>()[..]) {
        ("GET" | "PUT" | "DELETE", ["keys", _, ..]) | ("GET" | "POST", ["counters" | "sets", _, ..]) => {
            key.map_or(Reach::Unlimited, Reach::Key)
        }
        ("GET", ["keys" | "watch" | "trace" | "status" | "minutes"] | ["trace", "facts"]) => Reach::Filtered,
        // These routes return nothing about stored keys. The owners of a key depend only on the member list.
        ("GET", ["members" | "services" | "incidents" | "config" | "dns"] | ["prometheus", "targets"])
        | ("GET", ["watch", "cluster"] | ["owners", _, ..] | ["watch", "owners", _, ..] | ["seen", _, _]) => {
            Reach::Filtered
        }
        _ => Reach::Unlimited,
    }
}

/// The permissions of a client, and the credential that limits their lifetime.
#[derive(Clone)]
pub(crate) struct Permissions {
    /// `None` for an unauthenticated client.
    pub(super) role: Option<Role>,
    /// The name of the client's token.
    pub(super) name: Option<Arc<str>>,
    /// The keys that the client may access.
    pub(crate) scope: Scope,
    /// The credential that the permissions depend on. `None` if the cluster has no key.
    pub(crate) credential: Option<Credential>,
    /// Whether the client has the cluster key itself.
    pub(super) has_key: bool,
    /// The client's token, if it used one.
    pub(super) token: Option<String>,
    /// Whether `token` was just issued in exchange for a login code.
    pub(super) is_new: bool,
}

impl fmt::Debug for Permissions {
    /// Omits the token, which is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Grant({:?})", self.role)
    }
}

impl Permissions {
    /// Full access, for a cluster without a key.
    pub(super) const ALL: Self = Self {
        role: Some(Role::Admin),
        name: None,
        scope: Scope::ALL,
        credential: None,
        has_key: true,
        token: None,
        is_new: false,
    };

    /// The permissions of an unauthenticated client.
    pub(super) const NOTHING: Self = Self {
        role: None,
        name: None,
        scope: Scope::ALL,
        credential: None,
        has_key: false,
        token: None,
        is_new: false,
    };

    /// Returns the name of the client's token, or `None` if the client has no named token.
    pub(crate) fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Checks that the client may make a request that has been routed.
    pub(super) async fn check_request(&self, request: &mut Parts) -> Result<(), Failure> {
        let need = need(&request.method, request.uri.path());
        if !self.scope.is_limited() {
            return self.check(need, Reach::Unlimited);
        }
        // The handler receives the same decoded parameter, so the two cannot disagree about the key.
        let parameters = RawPathParams::from_request_parts(request, &()).await.ok();
        let key = parameters.as_ref().and_then(|all| all.iter().next()).map(|(_, key)| key);
        self.check(need, reach(&request.method, request.uri.path(), key))
    }

    /// Checks that an observer may execute a command.
    pub(super) fn check_command(&self, command: &Command) -> Result<(), Failure> {
        let (role, reach) = match command {
            Command::Query { query, .. } => (Role::Read, reach_of_query(query)),
            Command::Set { key, .. }
            | Command::Put { key, .. }
            | Command::Add { key, .. }
            | Command::Remove { key, .. }
            | Command::Delete { key }
            | Command::Increment { key, .. } => (Role::Write, Reach::Key(key)),
            Command::Configure { .. } => (Role::Admin, Reach::Unlimited),
        };
        self.check(Need::Role(role), reach)
    }

    /// Returns `true` if the client may join as a browser client. Members receive all keys.
    pub(super) fn can_join(&self) -> bool {
        self.check(Need::Role(Role::Write), Reach::Unlimited).is_ok()
    }

    /// Returns the prefixes to read for a listing or a watch of `prefix`. Fails if there are none, because an empty
    /// result would suggest that no such key exists.
    pub(super) fn narrow(&self, prefix: &str) -> Result<Vec<String>, Failure> {
        let prefixes = self.scope.narrow(prefix);
        if prefixes.is_empty() {
            Err(self.outside_scope("the requested keys are outside the token's scope"))
        } else {
            Ok(prefixes)
        }
    }

    /// Checks the client's role and scope. Every request on every port passes through this method.
    pub(super) fn check(&self, need: Need, reach: Reach<'_>) -> Result<(), Failure> {
        let needed = match need {
            Need::Nothing => return Ok(()),
            Need::Key | Need::Member if self.has_key => return Ok(()),
            Need::Key => {
                let detail = "this request requires the cluster key; pass its file with --key-file";
                return Err(problem(StatusCode::FORBIDDEN, "no-key", "Cluster key required", detail));
            }
            Need::Member => Role::Write,
            Need::Role(needed) => needed,
        };
        let Some(role) = self.role else {
            let detail = "this cluster has a key and requires authentication: run commands with --key-file, open the \
                 dashboard with `rumormill dashboard`, or send a token from `rumormill token` as \
                 `Authorization: Bearer`";
            return Err(problem(StatusCode::UNAUTHORIZED, "no-token", "Authentication required", detail));
        };
        if role < needed {
            let detail = format!(
                "this request requires the role '{needed}', but the token has the role '{role}'; create a new one \
                 with `rumormill token`"
            );
            return Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", detail));
        }
        match reach {
            Reach::Key(key) if !self.scope.contains(key) => {
                Err(self.outside_scope("the key is outside the token's scope"))
            }
            Reach::Unlimited if self.scope.is_limited() => {
                Err(self.outside_scope("this request requires a token without a scope"))
            }
            _ => Ok(()),
        }
    }

    fn outside_scope(&self, what: &str) -> Failure {
        let detail = format!("{what}; the token is limited to {}", self.scope);
        problem(StatusCode::FORBIDDEN, "scope", "Outside the token's scope", detail)
    }
}

/// Returns the reach of an observer's query.
fn reach_of_query(query: &PeerQuery) -> Reach<'_> {
    match query {
        PeerQuery::Versions { key } | PeerQuery::Arrival { key, .. } => Reach::Key(key),
        PeerQuery::Members
        | PeerQuery::Services
        | PeerQuery::Config
        | PeerQuery::Trace { .. }
        | PeerQuery::Past
        | PeerQuery::Recent { .. }
        | PeerQuery::Incidents
        | PeerQuery::Minutes
        | PeerQuery::ZoneTag
        | PeerQuery::Seen { .. } => Reach::Filtered,
    }
}

/// Extracts a handle whose writes the history attributes to the client's token.
#[derive(Debug)]
pub(super) struct Attributed(pub(super) NodeHandle);

impl FromRequestParts<NodeHandle> for Attributed {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, node: &NodeHandle) -> Result<Self, Infallible> {
        Ok(Self(node.with_author(parts.extensions.get().and_then(Permissions::name))))
    }
}
