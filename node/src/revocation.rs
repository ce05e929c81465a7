//! Withdraws access at run time, by rotating cluster keys or by revoking tokens.
//!
//! A revocation is a reserved key in the store, so it is made on one node and replicated like any other
//! write.

use crate::handle::NodeHandle;
use crate::rollouts::{RevokedRollouts, aborts};
use crate::trust::{ExchangeError, Keys, REVOKED_PREFIX, TOKEN_LIFETIME_MAX, TokenId};
use crate::write::{self, Change, ChangeError};
use rumormill_core::rollout::{self, Starter};
use rumormill_core::store::Key;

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

    /// Permanently revokes a token. Each node that receives the revocation rejects the token, closes the
    /// connections that used it, and aborts the rollouts that it started. A full store does not prevent a revocation.
    ///
    /// # Errors
    /// Fails if the node has left its cluster or has stopped.
    pub async fn revoke(&self, token: &TokenId) -> Result<(), ChangeError> {
        self.write_revocation(token).await.map(drop)
    }

    /// Like [`revoke`](Self::revoke), but reports the effect on the rollouts that this node knows. If it aborts any, it
    /// waits up to two seconds for another node to confirm that.
    ///
    /// # Errors
    /// Fails if the node has left its cluster or has stopped.
    pub async fn revoke_and_report(&self, token: &TokenId) -> Result<RevokedRollouts, ChangeError> {
        let mut report = self.write_revocation(token).await?;
        report.aborted = self.confirm_aborts(report.aborted.rollouts).await?;
        Ok(report)
    }

    async fn write_revocation(&self, token: &TokenId) -> Result<RevokedRollouts, ChangeError> {
        let key = Key::new(&format!("{REVOKED_PREFIX}{token}"))?;
        let change = Change::Set { value: true.into(), ttl: Some(TOKEN_LIFETIME_MAX) }.try_into()?;
        let starter = Starter::Token(token.to_string());
        let author = self.author_token_name();
        self.require_seed_contact().await?;
        // One call revokes and aborts. Otherwise the protocol could close a rollout before this call has listed it.
        self.call_driver(move |driver| {
            let running = rollout::running(driver.engine.state(), "");
            let (started, mut others): (Vec<_>, _) =
                running.into_iter().partition(|status| status.plan.options.starter == starter);
            others.retain(|status| status.plan.options.starter == Starter::Unknown);
            write::apply_change(driver, &key, change, author)?;

            let mut report = RevokedRollouts::default();
            report.aborted.rollouts = aborts::abort_revoked(&started, driver)?;
            report.unattributed = aborts::describe(&others, driver);
            Ok(report)
        })
        .await?
    }
}

#[cfg(test)]
mod tests {
    use crate::Node;
    use crate::rollouts::RolloutState;
    use crate::rollouts::local::apply_write;
    use rumormill_core::rollout::{self, DEADLINE_MAX, Options, Proposal};
    use rumormill_core::store::{Key, Value};

    #[tokio::test]
    async fn rollout_without_a_token_id_is_listed_and_continues() {
        let node = Node::builder().listen("127.0.0.1:0").start().await.unwrap();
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
            for write in rollout::start(proposal, driver.engine.state(), now).unwrap().1 {
                apply_write(write, &mut driver.engine, now);
            }
        });
        start.await.unwrap();
        let report = node.revoke_and_report(&"AAAAAAAAAAA".parse().unwrap()).await.unwrap();
        assert_eq!(report.unattributed[0].token, "deploy-bot");
        assert_eq!(node.rollout("key").await.unwrap().state, RolloutState::Running);
    }
}
