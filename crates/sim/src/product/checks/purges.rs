//! Purges keys, and searches the nodes for purged values.

use crate::product::cluster::Cluster;
use crate::product::support::{CONFIG, json_text, key};
use crate::product::truth::Purge;
use rumormill_agent::request::{PurgeKey, PurgePrefix};
use rumormill_core::store::{Key, Value};
use rumormill_rollout as rollout;

impl Cluster {
    /// Purges a key, or a prefix if `name` ends with a slash. The node must accept requests.
    pub(crate) fn purge(&mut self, node: usize, name: &str) {
        let is_staged = CONFIG.starts_with(name) && self.running_rollout(node).is_some();
        if name.ends_with('/') {
            self.submit(node, PurgePrefix { prefix: name.into() }, None, move |_, response| {
                let staged_keys = response.expect("the purge succeeds").staged_keys;
                assert_eq!(staged_keys.map(|keys| !keys.is_empty()), Some(is_staged));
            });
        } else {
            self.submit(node, PurgeKey { key: name.into() }, None, move |_, response| {
                assert_eq!(response.expect("the purge succeeds").has_staged_value, Some(is_staged));
            });
        }
        let store = self.hosts[node].process.as_ref().expect("the node is running").agent.engine().state();
        self.truth.on_purge(name, store, self.now);
        if CONFIG.starts_with(name)
            && let Some(failure) = self.rollout(node).and_then(|rollout| rollout.failure)
        {
            assert_eq!(failure.output, "", "n{node} keeps the failure output that it has purged");
        }
    }

    /// Fails if `node` has a copy of a value that was written before a purge, unless its reads return that value.
    pub(crate) fn check_purges(&self, node: usize) -> Result<(), String> {
        let store = self.store(node);
        let file = self.history_file(node);
        for key in &self.truth.keys {
            let Some(purge) = self.latest_purge(node, key) else { continue };
            let (live, winner) = store.register_writes(key);
            let losers = live.iter().filter(|write| Some(write.id) != winner);
            let losers: Vec<String> = losers.filter_map(|write| write.value).map(json_text).collect();
            let current = store.register(key).map(json_text);
            let listed: Vec<_> =
                self.versions(node, key).into_iter().filter_map(|version| version.value).collect();
            let writes = self.truth.writes.iter().filter(|write| write.key == *key);
            for write in writes.clone() {
                let Some(secret) = &write.value else { continue };
                // A restore or a rollback can write a value again.
                if writes.clone().any(|other| other.value == write.value && other.made >= purge.made) {
                    continue;
                }
                let is_listed = listed.iter().any(|value| value.0.get() == secret) && write.value != current;
                let places = [
                    ("file", file.contains(secret)),
                    ("store", losers.contains(secret)),
                    ("history", is_listed),
                ];
                if let Some((place, _)) = places.iter().find(|(_, has_copy)| *has_copy) {
                    return Err(format!("the {place} of n{node} contains {write:?} after {purge:?}"));
                }
            }
        }
        Ok(())
    }

    /// Fails if a key of rollouts, which every reader can read, contains a purged value. No rollout may be running.
    pub(crate) fn check_purged_rollouts(&self, node: usize) -> Result<(), String> {
        let Some(purge) = self.latest_purge(node, &key(CONFIG)) else { return Ok(()) };
        let purged = self.observer.rollouts.values().filter(|rollout| rollout.started_at < purge.made);
        let secrets: Vec<String> = purged.map(|rollout| json_text(&rollout.value)).collect();
        let writes = self.store(node).register_writes_from(rollout::PREFIX);
        for (name, write) in writes.take_while(|(name, _)| name.starts_with(rollout::PREFIX)) {
            let Some(Value::Bytes(bytes)) = write.value else { continue };
            let text = String::from_utf8_lossy(bytes);
            if let Some(secret) = secrets.iter().find(|secret| text.contains(*secret)) {
                return Err(format!("{name} on n{node} contains {secret} after {purge:?}"));
            }
        }
        Ok(())
    }

    fn latest_purge(&self, node: usize, key: &Key) -> Option<&Purge> {
        self.truth.purges.iter().rfind(|purge| purge.covers(key) && purge.has_reached(self.store(node)))
    }
}
