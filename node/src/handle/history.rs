//! Reads, restores and purges the history.

use super::node_handle::NodeHandle;
use rumormill_agent::history::HistoryError;
use rumormill_agent::request::{PurgeKey, PurgePrefix, RollBackKey, RollBackPrefix};
use rumormill_api::history::{
    ChangeList, KeyHistory, KeyRollback, PrefixPurgeView, PrefixRollback, PurgeView, RollbackView,
};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;

impl NodeHandle {
    /// Returns up to `limit` versions of a register that this node has seen, newest first.
    ///
    /// This is not a complete audit log. See [`history`](crate::history) for its limits.
    ///
    /// # Errors
    /// Fails if the key is invalid or the node has stopped.
    pub async fn history(&self, key: &str, limit: usize) -> Result<KeyHistory, HistoryError> {
        let key = Key::new(key)?;
        Ok(self.call_agent(move |agent, now| agent.key_history(&key, limit, now)).await?)
    }

    /// Returns the latest versions of all registers under `prefix` that were written before `before_us`, newest
    /// first. The result exceeds `limit` only to keep versions with the same time together.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn recent_changes(
        &self,
        prefix: &str,
        before_us: Option<u64>,
        limit: usize,
    ) -> Result<ChangeList, Stopped> {
        let prefix = prefix.to_owned();
        self.call_agent(move |agent, now| agent.recent_changes(&prefix, before_us, limit, now)).await
    }

    /// Writes an earlier version of a register as a new write. Restoring a delete deletes the key.
    ///
    /// A running [rollout](crate::rollouts) of the key is aborted. Unless the request names a version, the key then
    /// keeps its stable value.
    ///
    /// If the key contains a bundle and the request names no version, each rollback goes one step further back, and skips the
    /// files that earlier rollbacks have replaced.
    ///
    /// # Errors
    /// Fails if this node does not have the version, if the write fails, or if the request names no version and a
    /// rollout [has just been stopped](HistoryError::RolloutStopped). See [`HistoryError`].
    pub async fn rollback(&self, key: &str, request: KeyRollback) -> Result<RollbackView, HistoryError> {
        self.request(RollBackKey { key: key.to_owned(), request }).await
    }

    /// Restores the registers under a prefix to the values that this node returned at an earlier time. Deleted keys
    /// return, and keys that were created since are deleted. The writes are not atomic. All running
    /// [rollouts](crate::rollouts) under the prefix are aborted.
    ///
    /// # Errors
    /// Fails if this node cannot know the state at that time, or if a write fails. See [`HistoryError`].
    pub async fn rollback_prefix(&self, request: PrefixRollback) -> Result<RollbackView, HistoryError> {
        self.request(RollBackPrefix { request }).await
    }

    /// Removes the earlier versions of a key from the memory and the history file of every node, including nodes
    /// that return later. That includes values that lost a conflict. The current value stays in the store, and is not
    /// kept when it is replaced. The purge is on this node's disk when the call returns.
    ///
    /// The purge also erases the failure output of the key's [rollouts](crate::rollouts). A running rollout keeps its
    /// value, which the result reports.
    ///
    /// # Errors
    /// Fails if the key is invalid, the disk write fails, or the node has left or stopped.
    pub async fn purge_history(&self, key: &str) -> Result<PurgeView, HistoryError> {
        self.request(PurgeKey { key: key.to_owned() }).await
    }

    /// Like [`purge_history`](Self::purge_history), for all keys that start with `prefix`.
    ///
    /// # Errors
    /// Also fails if the prefix is empty, or if no key can start with it.
    pub async fn purge_history_prefix(&self, prefix: &str) -> Result<PrefixPurgeView, HistoryError> {
        self.request(PurgePrefix { prefix: prefix.to_owned() }).await
    }
}

#[cfg(test)]
mod tests {
    use crate::rollouts::RolloutRequest;
    use crate::{Health, Node, Service};

    #[tokio::test]
    async fn purge_removes_the_responses_to_a_survey() {
        let node = Node::test_builder().start().await.unwrap();
        node.set("key", 1).await.unwrap();
        node.publish(Service { ttl_ms: Some(3_600_000), ..Service::new("shop") }).await.unwrap();
        node.set_health("shop", Health::Down, "secret").await.unwrap();
        let request = RolloutRequest::new("shop", serde_json::json!(2).into());
        node.start_rollout("key", request).await.unwrap_err();
        for (purged, remains) in [("other", true), ("key", false)] {
            node.purge_history(purged).await.unwrap();
            let entries =
                node.call_driver(|driver| format!("{:?}", Vec::from_iter(driver.engine().state().iter())));
            assert_eq!(entries.await.unwrap().contains("secret"), remains, "{purged}");
        }
    }
}
