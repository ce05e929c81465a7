//! Withdraws access at run time, by rotating cluster keys or by revoking tokens.
//!
//! A revocation is a reserved key in the store, so it is made on one node and replicated like any other
//! write.

use crate::handle::NodeHandle;
use crate::trust::{ExchangeError, Keys, REVOKED_PREFIX, TOKEN_LIFETIME_MAX, TokenId};
use crate::write::{Change, ChangeError, Condition};

impl NodeHandle {
    /// Replaces the cluster keys.
    ///
    /// Links, sockets and streams that were authenticated with a removed key are closed. Nodes that share
    /// another key reconnect immediately.
    ///
    /// # Errors
    /// Fails if the node was started without keys, or has stopped.
    #[doc(alias = "rotate_keys")]
    pub async fn exchange_keys(&self, keys: &Keys) -> Result<(), ExchangeError> {
        let proofs = self.call_driver(|driver| driver.proofs.clone()).await?;
        proofs.ok_or(ExchangeError::Keyless)?.replace_keys(keys);
        Ok(())
    }

    /// Permanently revokes a token. Each node that receives the revocation rejects the token and closes the
    /// connections that used it. A full store does not prevent a revocation.
    ///
    /// # Errors
    /// Fails if the node has left its cluster or has stopped.
    pub async fn revoke(&self, token: &TokenId) -> Result<(), ChangeError> {
        let change = Change::Set { value: true.into(), ttl: Some(TOKEN_LIFETIME_MAX) };
        self.change_any_key(&format!("{REVOKED_PREFIX}{token}"), change.try_into()?, Condition::Always)
            .await
            .map(drop)
    }
}
