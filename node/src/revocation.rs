//! Taking away what lets somebody in, while a node runs: its keys are exchanged, and tokens are revoked. Whoever revokes a
//! token tells one node; the others learn it as they learn everything, from a key of the store.

use crate::handle::NodeHandle;
use crate::trust::{ExchangeError, InvalidTokenId, Keys, Proofs, TOKEN_LIFETIME_MAX, TokenId};
use crate::write::{Change, ChangeError, Condition};
use rumormill_core::Store;
use std::sync::Arc;

/// Under which keys the revoked tokens stand, until their time would have been over anyway.
pub const REVOKED_PREFIX: &str = "rumormill:revoked:";

impl NodeHandle {
    /// Takes other keys into force. Links, sockets and streams that a removed key has opened end; nodes that share
    /// another one find each other again at once.
    ///
    /// # Errors
    /// When the node has no keys, or has stopped.
    pub async fn exchange_keys(&self, keys: &Keys) -> Result<(), ExchangeError> {
        let proofs = self.call(|driver| driver.proofs.clone()).await?;
        proofs.ok_or(ExchangeError::Keyless)?.exchange(keys);
        Ok(())
    }

    /// Makes a token worth nothing at every node that hears of it, for good. What it has opened ends there.
    ///
    /// # Errors
    /// When the node has left its cluster, or has stopped.
    pub async fn revoke(&self, token: &TokenId) -> Result<(), ChangeError> {
        let change = Change::Set { value: true.into(), ttl: Some(TOKEN_LIFETIME_MAX) };
        self.change_any(&format!("{REVOKED_PREFIX}{token}"), change.try_into()?, Condition::Always)
            .await
            .map(drop)
    }
}

/// The token whose revocation stands under a key, if that is what the key is for.
fn token_under(key: &str) -> Option<Result<TokenId, InvalidTokenId>> {
    key.strip_prefix(REVOKED_PREFIX).map(str::parse)
}

/// Takes to heart what a node's disk knows of revoked tokens, before anybody can show one.
pub(crate) fn recall_revoked(store: &Store, proofs: &Proofs) {
    let revoked = store.iter_from(REVOKED_PREFIX).map_while(|entry| token_under(entry.key.as_str()));
    revoked.flatten().for_each(|token| proofs.revoke(token));
}

/// Takes to heart which tokens are revoked, for as long as the node runs.
pub(crate) async fn follow_revoked(node: NodeHandle, proofs: Arc<Proofs>) {
    let Ok(mut revoked) = node.watch_all(REVOKED_PREFIX).await else { return };
    while let Some(event) = revoked.next().await {
        if let Some(Ok(token)) = token_under(&event.key) {
            proofs.revoke(token);
        }
    }
}
