//! Authorisation: checks a client's role and scope against the requirements of a request. Each route declares those in
//! its `policy`. Authentication is in `authentication`.

use crate::handle::NodeHandle;
use crate::http::policy::AllowedClients;
use crate::http::problem::{Failure, problem};
use crate::read::{KeySelection, ScopedReader};
use crate::trust::{Credential, Scope, TokenId};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use rumormill_agent::fleet::ChunkAccess;
use rumormill_api::exact::Command;
use rumormill_api::{PeerQuery, Role};
use rumormill_core::service_name;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;

/// The keys that a request can read or affect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AffectedKeys<'a> {
    /// None, or only those in the client's scope, because the handler filters its response.
    Filtered,
    /// This key, or all keys that start with it.
    Key(&'a str),
    /// Any key, or state that all clients share. A scoped token is refused.
    Unlimited,
}

/// The permissions of a client, and the credential that limits their lifetime.
#[derive(Clone)]
pub(crate) struct Permissions {
    /// `None` for an unauthenticated client.
    pub(in crate::http) role: Option<Role>,
    /// The name of the client's token.
    pub(in crate::http) token_name: Option<Arc<str>>,
    /// The keys that the client may access.
    pub(in crate::http) scope: Scope,
    /// The service for which a read token may act as a consumer of rollouts.
    pub(in crate::http) staged_service: Option<Arc<str>>,
    /// Whether a write token may list and roll back the revisions of bundles.
    pub(in crate::http) can_roll_back: bool,
    /// The credential that the permissions depend on. `None` if the cluster has no key.
    pub(in crate::http) credential: Option<Credential>,
    /// Whether the client has the cluster key itself.
    pub(in crate::http) has_cluster_key: bool,
    /// The client's token, if it used one.
    pub(in crate::http) token: Option<String>,
    /// Whether `token` was just issued in exchange for a login code.
    pub(in crate::http) is_token_new: bool,
}

impl fmt::Debug for Permissions {
    /// Omits the token, which is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Permissions({:?})", self.role)
    }
}

impl Permissions {
    /// Full access, for a cluster without a key.
    pub(in crate::http) const ALL: Self = Self {
        role: Some(Role::Admin),
        token_name: None,
        scope: Scope::ALL,
        staged_service: None,
        can_roll_back: false,
        credential: None,
        has_cluster_key: true,
        token: None,
        is_token_new: false,
    };

    /// The permissions of an unauthenticated client.
    pub(in crate::http) const NOTHING: Self = Self {
        role: None,
        token_name: None,
        scope: Scope::ALL,
        staged_service: None,
        can_roll_back: false,
        credential: None,
        has_cluster_key: false,
        token: None,
        is_token_new: false,
    };

    /// Returns the name of the client's token, or `None` if the client has no named token.
    pub(crate) fn token_name(&self) -> Option<&str> {
        self.token_name.as_deref()
    }

    /// Returns the ID of the client's token, if it used one.
    pub(crate) fn token_id(&self) -> Option<&TokenId> {
        self.credential.as_ref()?.token_id()
    }

    /// Checks that an observer may execute a command.
    pub(in crate::http) fn check_command(&self, command: &Command) -> Result<(), Failure> {
        let (role, reach) = match command {
            Command::Query { query, .. } => (Role::Read, affected_keys_of_query(query)),
            Command::Set { key, .. }
            | Command::Put { key, .. }
            | Command::Add { key, .. }
            | Command::Remove { key, .. }
            | Command::Delete { key }
            | Command::Increment { key, .. } => (Role::Write, AffectedKeys::Key(key)),
            Command::Configure { .. } => (Role::Admin, AffectedKeys::Unlimited),
        };
        self.check(AllowedClients::Role(role), reach)
    }

    /// Checks that the client may confirm and reject staged values for `service`.
    pub(in crate::http) fn check_rollout_consumer(&self, service: &str) -> Result<(), Failure> {
        let is_claimed =
            self.staged_service.as_deref().is_some_and(|claimed| service_name::is_same(claimed, service));
        if self.role >= Some(Role::Write) || is_claimed {
            return Ok(());
        }
        let detail = "the token may not stage values for this service; create one with `rumormill token --staged SERVICE`";
        Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", detail))
    }

    /// Returns `true` if the client may join as a browser client. Members receive all keys.
    pub(in crate::http) fn can_join_as_browser_client(&self) -> bool {
        self.check(AllowedClients::Role(Role::Write), AffectedKeys::Unlimited).is_ok()
    }

    /// Returns `true` if the client may learn the size of the store, which the metrics contain.
    pub(in crate::http) fn can_see_store_size(&self) -> bool {
        self.check(AllowedClients::Role(Role::Metrics), AffectedKeys::Unlimited).is_ok()
    }

    /// Returns a reader with the client's scope and credential.
    pub(crate) fn reader(&self, node: &NodeHandle) -> ScopedReader {
        let can_read_revisions = self.role >= Some(self.role_needed_for_revisions());
        let chunk_access = if can_read_revisions { ChunkAccess::Retained } else { ChunkAccess::InUse };
        ScopedReader::new(node.clone(), self.scope.clone(), self.credential.clone())
            .with_chunk_access(chunk_access)
    }

    fn role_needed_for_revisions(&self) -> Role {
        if self.can_roll_back { Role::Write } else { Role::Admin }
    }

    /// Checks the client's role and scope. Every request on every port passes through this method.
    pub(in crate::http) fn check(
        &self,
        clients: AllowedClients,
        reach: AffectedKeys<'_>,
    ) -> Result<(), Failure> {
        let needed = match clients {
            AllowedClients::Any | AllowedClients::Anonymous | AllowedClients::Leaves => return Ok(()),
            AllowedClients::KeyHolders | AllowedClients::Members if self.has_cluster_key => return Ok(()),
            AllowedClients::KeyHolders => {
                let detail = "this request requires the cluster key; pass its file with --key-file";
                return Err(problem(StatusCode::FORBIDDEN, "no-key", "Cluster key required", detail));
            }
            AllowedClients::Members => Role::Write,
            AllowedClients::RollbackClaim => self.role_needed_for_revisions(),
            AllowedClients::Role(needed) => needed,
        };
        let Some(role) = self.role else {
            let detail = "this cluster has a key and requires authentication: run commands with --key-file, open the \
                 dashboard with `rumormill dashboard`, or send a token from `rumormill token` as \
                 `Authorization: Bearer`";
            return Err(problem(StatusCode::UNAUTHORIZED, "no-token", "Authentication required", detail));
        };
        if role < needed && clients == AllowedClients::RollbackClaim {
            let detail = format!(
                "this request requires the role 'admin' or a write token with the rollback claim, but the token has \
                 the role '{role}'; create a new one with `rumormill token --role write --rollback`"
            );
            return Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", detail));
        }
        if role < needed {
            let detail = format!(
                "this request requires the role '{needed}', but the token has the role '{role}'; create a new one \
                 with `rumormill token`"
            );
            return Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", detail));
        }
        match reach {
            AffectedKeys::Key(key) if !self.scope.contains(key) => {
                Err(outside_scope_error(&self.scope, "the key is outside the token's scope"))
            }
            AffectedKeys::Unlimited if self.scope.is_limited() => {
                Err(outside_scope_error(&self.scope, "this request requires a token without a scope"))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the keys for a listing or a watch of `prefix`. Fails if the scope excludes all of them, because an empty
/// result would suggest that no such key exists.
pub(in crate::http) fn select_keys_in_scope(
    reader: &ScopedReader,
    prefix: &str,
) -> Result<KeySelection, Failure> {
    reader.node().require_mirrored_prefix(prefix)?;
    let selection = reader.select(prefix);
    if selection.is_empty() {
        return Err(outside_scope_error(reader.scope(), "the requested keys are outside the token's scope"));
    }
    Ok(selection)
}

fn outside_scope_error(scope: &Scope, what: &str) -> Failure {
    let detail = format!("{what}; the token is limited to {scope}");
    problem(StatusCode::FORBIDDEN, "scope", "Outside the token's scope", detail)
}

/// Returns the reach of an observer's query.
fn affected_keys_of_query(query: &PeerQuery) -> AffectedKeys<'_> {
    match query {
        PeerQuery::Versions { key } | PeerQuery::Arrival { key, .. } => AffectedKeys::Key(key),
        PeerQuery::Members
        | PeerQuery::Services
        | PeerQuery::Config
        | PeerQuery::Trace { .. }
        | PeerQuery::Past
        | PeerQuery::Recent { .. }
        | PeerQuery::Incidents
        | PeerQuery::Minutes
        | PeerQuery::ZoneTag
        | PeerQuery::Seen { .. } => AffectedKeys::Filtered,
    }
}

impl FromRequestParts<NodeHandle> for ScopedReader {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, node: &NodeHandle) -> Result<Self, Infallible> {
        let permissions: &Permissions = parts.extensions.get().expect("the middleware adds the permissions");
        Ok(permissions.reader(node))
    }
}

/// Extracts a handle whose writes the history attributes to the client's token.
#[derive(Debug)]
pub(in crate::http) struct AttributedHandle(pub(in crate::http) NodeHandle);

impl FromRequestParts<NodeHandle> for AttributedHandle {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, node: &NodeHandle) -> Result<Self, Infallible> {
        let node = node.with_author(parts.extensions.get().and_then(Permissions::token_name));
        Ok(Self(node.accepting_partial_data(accepts_partial_data(parts))))
    }
}

/// Returns `true` if the client wants a response even from a node that lacks data.
pub(super) fn accepts_partial_data(request: &Parts) -> bool {
    request.headers.get(rumormill_api::PARTIAL_DATA_HEADER).is_some_and(|value| value == "true")
}
