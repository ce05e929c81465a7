//! Decides whether a request is served. The native API and the Consul API both use [`AccessGuard::admit`], and differ
//! only in how they report a rejection.

use super::problem::Failure;
use super::scope::accepts_partial_data;
use crate::handle::NodeHandle;
use crate::runtime::gate::SyncRequirement;
use crate::write::ChangeError;
use axum::http::request::Parts;
use rumormill_replica::http::auth::access;
use rumormill_replica::http::auth::access::{AccessRules, ClientKind};
use rumormill_replica::http::auth::authentication::{AdmittedClient, Authenticator};
use rumormill_replica::http::auth::authorization::{AffectedKeys, AllowedClients, Permissions};
use rumormill_replica::http::auth::refusal::Refusal;

/// The access rules of a listener.
pub(super) struct AccessGuard<'a> {
    pub(super) access: &'a AccessRules,
    pub(super) authenticator: &'a Authenticator,
    pub(super) node: &'a NodeHandle,
}

/// The decision about a request whose client has been identified.
pub(super) struct AccessDecision {
    pub(super) client: AdmittedClient,
    /// `None` if the request is served.
    pub(super) denial: Option<DenialReason>,
}

/// The reason that an identified client is not served.
pub(super) enum DenialReason {
    /// The client's role or scope is insufficient, or the node is a leaf that lacks the key.
    Forbidden(Failure),
    /// The node is not ready, or has stopped.
    Unavailable(ChangeError),
}

impl AccessGuard<'_> {
    /// Authenticates and authorises a request, and waits for the first sync as `sync` requires.
    pub(super) async fn admit(
        &self,
        request: &Parts,
        clients: AllowedClients,
        reach: AffectedKeys<'_>,
        sync: SyncRequirement,
    ) -> Result<AccessDecision, Refusal> {
        if clients == AllowedClients::Leaves {
            let client = AdmittedClient {
                client_kind: ClientKind::Own,
                permissions: Permissions::NOTHING,
                server_key_proof: None,
            };
            return Ok(AccessDecision { client, denial: None });
        }
        // Read before the token is checked: a token that passes while the gate is closed must be checked again.
        let node = self.node;
        let is_syncing = !node.has_data();
        let mut caller = self.authenticate(request).await?;
        if let Err(failure) = caller.permissions.check(clients, reach) {
            return Ok(AccessDecision {
                client: caller,
                denial: Some(DenialReason::Forbidden(failure.into())),
            });
        }
        // A token that was just issued for a login code cannot have been revoked.
        let may_be_revoked = caller.permissions.token.is_some() && !caller.permissions.is_token_new;
        let mut obstacle = None;
        if is_syncing && must_wait(node, request, reach, sync, may_be_revoked).await {
            obstacle = node.require_ready().await.err().map(DenialReason::Unavailable);
            if may_be_revoked {
                caller = self.authenticate(request).await?;
            }
        }
        if let Some(DenialReason::Unavailable(ChangeError::NotReady(error))) = &mut obstacle
            && !caller.permissions.can_see_store_size()
        {
            error.sync.hide_details();
        }
        if let (None, AffectedKeys::Key(key)) = (&obstacle, reach) {
            obstacle =
                node.require_mirrored_key(key).err().map(|error| DenialReason::Forbidden(error.into()));
        }
        Ok(AccessDecision { client: caller, denial: obstacle })
    }

    async fn authenticate(&self, request: &Parts) -> Result<AdmittedClient, Refusal> {
        // A stopped node has no members.
        let addresses = async || {
            self.node
                .call_agent(|agent, now| access::member_addresses(agent.engine(), now))
                .await
                .unwrap_or_default()
        };
        self.authenticator.admit(self.access, request, addresses).await
    }
}

/// Returns `true` if a request must wait for the closed gate of `node`.
async fn must_wait(
    node: &NodeHandle,
    request: &Parts,
    reach: AffectedKeys<'_>,
    sync: SyncRequirement,
    may_be_revoked: bool,
) -> bool {
    match (sync, reach) {
        (SyncRequirement::Nothing, _) => false,
        _ if may_be_revoked => true,
        (SyncRequirement::Revocations, _) => false,
        _ if accepts_partial_data(request) => false,
        (SyncRequirement::Key, AffectedKeys::Key(key)) => {
            !matches!(node.entry_unless_refused(key).await, Ok(Some(_)))
        }
        (SyncRequirement::Key | SyncRequirement::Ready, _) => true,
    }
}
