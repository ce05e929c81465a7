//! The conditions under which a route serves a request. `routes` attaches a policy to each route, and `guard`
//! enforces it.

use crate::runtime::gate::SyncRequirement;
use rumormill_api::Role;

/// The conditions under which a route serves a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RoutePolicy {
    pub(super) clients: AllowedClients,
    pub(super) scope: ScopeRule,
    pub(super) sync: SyncRequirement,
}

impl RoutePolicy {
    /// The policy for content that is identical on all nodes and contains no secrets.
    pub(super) const PUBLIC: Self = Self {
        clients: AllowedClients::Anonymous,
        scope: ScopeRule::Filtered,
        sync: SyncRequirement::Nothing,
    };

    /// The policy for health probes.
    pub(super) const PROBE: Self = Self { clients: AllowedClients::Any, ..Self::PUBLIC };

    /// Returns the policy of a route that requires at least `role`.
    pub(super) const fn new(role: Role, scope: ScopeRule, sync: SyncRequirement) -> Self {
        Self { clients: AllowedClients::Role(role), scope, sync }
    }
}

/// The clients that may use a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AllowedClients {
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

/// How a route treats a token that has a scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScopeRule {
    /// The token is accepted. The response describes no stored keys, or only those in the scope.
    Filtered,
    /// The token is accepted if the route's path parameter is a key in the scope.
    PathKey,
    /// The token is refused.
    Refused,
}
