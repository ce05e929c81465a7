//! Decides whether a request is served. The native API and the Consul API both use [`AccessGuard::admit`], and differ
//! only in how they report a rejection.

use super::access::{self, AccessRules, ClientKind};
use super::authentication::{AdmittedClient, Authenticator};
use super::authorization::{AffectedKeys, Permissions, accepts_partial_data};
use super::refusal::Refusal;
use crate::handle::NodeHandle;
use crate::http::policy::AllowedClients;
use crate::http::problem::Failure;
use crate::read::hide_sync_details;
use crate::runtime::gate::SyncRequirement;
use crate::write::ChangeError;
use axum::http::request::Parts;

/// The access rules of a listener.
pub(in crate::http) struct AccessGuard<'a> {
    pub(in crate::http) access: &'a AccessRules,
    pub(in crate::http) authenticator: &'a Authenticator,
    /// `None` for a node that serves only gossip.
    pub(in crate::http) node: Option<&'a NodeHandle>,
}

/// The decision about a request whose client has been identified.
pub(in crate::http) struct AccessDecision {
    pub(in crate::http) client: AdmittedClient,
    /// `None` if the request is served.
    pub(in crate::http) denial: Option<DenialReason>,
}

/// The reason that an identified client is not served.
pub(in crate::http) enum DenialReason {
    /// The client's role or scope is insufficient, or the node is a leaf that lacks the key.
    Forbidden(Failure),
    /// The node is not ready, or has stopped.
    Unavailable(ChangeError),
}

impl AccessGuard<'_> {
    /// Authenticates and authorises a request, and waits for the first sync as `sync` requires.
    pub(in crate::http) async fn admit(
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
        let syncing_node = self.node.filter(|node| !node.has_data());
        let mut caller = self.authenticate(request).await?;
        if let Err(failure) = caller.permissions.check(clients, reach) {
            return Ok(AccessDecision { client: caller, denial: Some(DenialReason::Forbidden(failure)) });
        }
        // A token that was just issued for a login code cannot have been revoked.
        let may_be_revoked = caller.permissions.token.is_some() && !caller.permissions.is_token_new;
        let mut obstacle = None;
        if let Some(node) = syncing_node
            && must_wait(node, request, reach, sync, may_be_revoked).await
        {
            obstacle = node.require_ready().await.err().map(DenialReason::Unavailable);
            if may_be_revoked {
                caller = self.authenticate(request).await?;
            }
        }
        if let Some(DenialReason::Unavailable(ChangeError::NotReady(error))) = &mut obstacle
            && !caller.permissions.can_see_store_size()
        {
            hide_sync_details(&mut error.sync);
        }
        if let (None, Some(node), AffectedKeys::Key(key)) = (&obstacle, self.node, reach) {
            obstacle =
                node.require_mirrored_key(key).err().map(|error| DenialReason::Forbidden(error.into()));
        }
        Ok(AccessDecision { client: caller, denial: obstacle })
    }

    async fn authenticate(&self, request: &Parts) -> Result<AdmittedClient, Refusal> {
        let addresses = async || match self.node {
            Some(node) => access::member_addresses(node).await,
            None => Vec::new(),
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
        (SyncRequirement::Key, AffectedKeys::Key(key)) => !matches!(node.entry_view(key).await, Ok(Some(_))),
        (SyncRequirement::Key | SyncRequirement::Ready, _) => true,
    }
}
