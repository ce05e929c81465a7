//! Authorisation: the role that each request requires, and the permissions of the client. Authentication is
//! in `authenticator`.
//!
//! API reads require the read role. API writes that are not listed here require the admin role. Unlisted
//! paths outside the API serve only the dashboard's files and the health probes, and require no role.

use super::problem::{Failure, problem};
use crate::net::address::GOSSIP_PATH;
use crate::net::address::OBSERVE_PATH;
use crate::trust::{Credential, Scope};
use axum::http::{Method, StatusCode};
use rumormill_api::Role;
use rumormill_api::exact::Command;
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

/// Returns the permission that a method and path require.
pub(super) fn need(method: &Method, path: &str) -> Need {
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

/// Returns the role that an observer command requires.
pub(super) fn needed_by(command: &Command) -> Role {
    match command {
        Command::Query { .. } => Role::Read,
        Command::Set { .. }
        | Command::Put { .. }
        | Command::Add { .. }
        | Command::Remove { .. }
        | Command::Delete { .. }
        | Command::Increment { .. } => Role::Write,
        Command::Configure { .. } => Role::Admin,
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
    pub(super) scope: Scope,
    /// The credential that the permissions depend on. `None` if the cluster has no key.
    pub(super) credential: Option<Credential>,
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

    /// Checks that the client has the required permission.
    pub(super) fn check(&self, need: Need) -> Result<(), Failure> {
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
        if self.scope.is_limited() {
            let detail =
                format!("this request is not available to a token that is limited to {}", self.scope);
            return Err(problem(StatusCode::FORBIDDEN, "scope", "Outside the token's scope", detail));
        }
        if role >= needed {
            return Ok(());
        }
        Err(problem(StatusCode::FORBIDDEN, "role", "Insufficient role", forbidden(role, needed)))
    }
}

/// Returns the error message for an insufficient role.
pub(super) fn forbidden(role: Role, needed: Role) -> String {
    format!(
        "this request requires the role '{needed}', but the token has the role '{role}'; create a new one \
         with `rumormill token`"
    )
}
