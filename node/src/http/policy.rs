//! The conditions under which a route serves a request. `routes` attaches a policy to each route, and `guard`
//! enforces it.

use crate::runtime::gate::SyncRequirement;
use rumormill_api::Role;
use rumormill_replica::http::auth::authorization::AllowedClients;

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
