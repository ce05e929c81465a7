//! Withdraws access at run time, by rotating cluster keys or by revoking tokens.

use super::node_handle::NodeHandle;
use crate::trust::RotateKeysError;
use rumormill_agent::keys::write::ChangeError;
use rumormill_agent::request::Revoke;
use rumormill_api::rollouts::RevokedRollouts;
use rumormill_replica::trust::{Keys, TokenId};

impl NodeHandle {
    /// Replaces the cluster keys.
    ///
    /// Links, sockets and streams that were authenticated with a removed key are closed. Nodes that share
    /// another key reconnect immediately.
    ///
    /// # Errors
    /// Fails if the node was started without keys, or has stopped.
    pub async fn rotate_keys(&self, keys: &Keys) -> Result<(), RotateKeysError> {
        let proofs = self.call_driver(|driver| driver.proofs.clone()).await?;
        proofs.ok_or(RotateKeysError::Keyless)?.replace_keys(keys);
        Ok(())
    }

    /// Permanently revokes a token. Each node that receives the revocation rejects the token, closes the
    /// connections that used it, and aborts the rollouts that it started. A full store does not prevent a revocation.
    ///
    /// # Errors
    /// Fails if the node has left its cluster or has stopped.
    pub async fn revoke(&self, token: &TokenId) -> Result<(), ChangeError> {
        self.request(Revoke { token: token.clone(), confirms_aborts: false }).await.map(drop)
    }

    /// Like [`revoke`](Self::revoke), but reports the effect on the rollouts that this node knows. If it aborts any, it
    /// waits up to two seconds for another node to confirm that.
    ///
    /// # Errors
    /// Fails if the node has left its cluster or has stopped.
    pub async fn revoke_and_report(&self, token: &TokenId) -> Result<RevokedRollouts, ChangeError> {
        self.request(Revoke { token: token.clone(), confirms_aborts: true }).await
    }
}

#[cfg(test)]
mod tests {
    use crate::Node;
    use crate::rollouts::RolloutState;
    use rumormill_core::store::{Key, Value};
    use rumormill_rollout::{self as rollout, DEADLINE_MAX, Options, Proposal};

    #[tokio::test]
    async fn rollout_without_a_token_id_is_listed_and_continues() {
        let node = Node::test_builder().start().await.unwrap();
        node.set("key", 1).await.unwrap();
        let proposal = Proposal {
            key: Key::new("key").unwrap(),
            value: Value::bytes(b"2").unwrap(),
            service: "shop".into(),
            waves: vec![vec![node.id().clone()]],
            soak: Default::default(),
            deadline: DEADLINE_MAX,
            allows_unchecked: false,
            token: "deploy-bot".into(),
            options: Options::default(),
        };
        let start = node.call_driver(|driver| {
            let now = driver.now();
            for write in rollout::start(proposal, driver.engine().state(), now).unwrap().1 {
                driver.logic.agent.engine_mut(now).write(now, |store| write.apply(store, now)).unwrap();
            }
        });
        start.await.unwrap();
        let report = node.revoke_and_report(&"AAAAAAAAAAA".parse().unwrap()).await.unwrap();
        assert_eq!(report.unattributed[0].token, "deploy-bot");
        assert_eq!(node.rollout("key").await.unwrap().state, RolloutState::Running);
    }
}
