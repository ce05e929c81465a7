//! Authorisation: checks a client's role and scope against the requirements of a request. Each route declares
//! those. Authentication is in `authentication`.

use crate::http::problem::problem;
use crate::trust::{Credential, TokenId};
use hyper::http::StatusCode;
use rumormill_api::access::Scope;
use rumormill_api::exact::Command;
use rumormill_api::{PeerQuery, Problem, Role};
use rumormill_core::service_name;
use std::fmt;
use std::sync::Arc;

/// The clients that may use a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedClients {
    /// All clients, even if their host name, origin or credential is rejected. Load balancers and orchestrators call
    /// the probes under arbitrary host names.
    Any,
    /// Clients with or without a credential.
    Anonymous,
    /// Clients with at least this role.
    Role(Role),
    /// Clients with the admin role, and write tokens with the rollback claim.
    RollbackClaim,
    /// Clients with the cluster key.
    KeyHolders,
    /// Clients with the cluster key, and browser clients with the write role.
    Members,
    /// Leaves, which the handler authenticates. Its requests have no permissions.
    Leaves,
}

/// The keys that a request can read or affect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AffectedKeys<'a> {
    /// None, or only those in the client's scope, because the handler filters its response.
    Filtered,
    /// This key, or all keys that start with it.
    Key(&'a str),
    /// Any key, or state that all clients share. A scoped token is refused.
    Unlimited,
}

/// The permissions of a client, and the credential that limits their lifetime.
#[derive(Clone)]
pub struct Permissions {
    /// `None` for an unauthenticated client.
    pub role: Option<Role>,
    /// The name of the client's token.
    pub token_name: Option<Arc<str>>,
    /// The keys that the client may access.
    pub scope: Scope,
    /// The service for which a read token may act as a consumer of rollouts.
    pub staged_service: Option<Arc<str>>,
    /// Whether a write token may list and roll back the revisions of bundles.
    pub can_roll_back: bool,
    /// The credential that the permissions depend on. `None` if the cluster has no key.
    pub credential: Option<Credential>,
    /// Whether the client has the cluster key itself.
    pub has_cluster_key: bool,
    /// The client's token, if it used one.
    pub token: Option<String>,
    /// Whether `token` was just issued in exchange for a login code.
    pub is_token_new: bool,
}

impl fmt::Debug for Permissions {
    /// Omits the token, which is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Permissions({:?})", self.role)
    }
}

impl Permissions {
    /// Full access, for a cluster without a key.
    pub const ALL: Self = Self {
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
    pub const NOTHING: Self = Self {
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
    pub fn token_name(&self) -> Option<&str> {
        self.token_name.as_deref()
    }

    /// Returns the ID of the client's token, if it used one.
    pub fn token_id(&self) -> Option<&TokenId> {
        self.credential.as_ref()?.token_id()
    }

    /// Checks that an observer may execute a command.
    pub fn check_command(&self, command: &Command) -> Result<(), Box<Problem>> {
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
    pub fn check_rollout_consumer(&self, service: &str) -> Result<(), Box<Problem>> {
        let is_claimed =
            self.staged_service.as_deref().is_some_and(|claimed| service_name::is_same(claimed, service));
        if self.role >= Some(Role::Write) || is_claimed {
            return Ok(());
        }
        let detail = "the token may not stage values for this service; create one with `rumormill token --staged SERVICE`";
        Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", detail))
    }

    /// Returns `true` if the client may join as a browser client. Members receive all keys.
    pub fn can_join_as_browser_client(&self) -> bool {
        self.check(AllowedClients::Role(Role::Write), AffectedKeys::Unlimited).is_ok()
    }

    /// Returns `true` if the client may learn the size of the store, which the metrics contain.
    pub fn can_see_store_size(&self) -> bool {
        self.check(AllowedClients::Role(Role::Metrics), AffectedKeys::Unlimited).is_ok()
    }

    /// Returns `true` if the client may read the files of earlier bundles.
    pub fn can_read_revisions(&self) -> bool {
        self.role >= Some(self.role_needed_for_revisions())
    }

    fn role_needed_for_revisions(&self) -> Role {
        if self.can_roll_back { Role::Write } else { Role::Admin }
    }

    /// Checks the client's role and scope. Every request on every port passes through this method.
    pub fn check(&self, clients: AllowedClients, reach: AffectedKeys<'_>) -> Result<(), Box<Problem>> {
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

pub fn outside_scope_error(scope: &Scope, what: &str) -> Box<Problem> {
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
