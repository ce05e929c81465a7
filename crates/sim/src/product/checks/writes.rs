//! Writes keys, and reads them back.

use crate::product::cluster::Cluster;
use crate::product::support::CONFIG;
use rumormill_agent::keys::convert;
use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange};
use rumormill_agent::request::WriteKey;
use rumormill_core::store::{Key, Value};

impl Cluster {
    /// Writes a value without a TTL, or deletes the key.
    pub(crate) fn write(&mut self, node: usize, key: &Key, value: Option<Value>) {
        let change = value.map_or(ValidatedChange::Delete, |value| ValidatedChange::Set(value, None));
        self.change(node, key, change, None);
    }

    /// Changes a key, unless it has another kind or the node accepts no writes.
    pub(crate) fn change(
        &mut self,
        node: usize,
        key: &Key,
        change: ValidatedChange,
        token_name: Option<&str>,
    ) {
        let request = WriteKey { key: key.to_string(), change: change.clone(), condition: Condition::Always };
        let must_accept = self.accepts_requests(node);
        let count_before = self.store(node).counter(key).unwrap_or(0);
        let key = key.clone();
        self.submit(node, request, token_name, move |cluster, response| {
            if let Err(error) = response {
                return assert!(!must_accept || matches!(error, ChangeError::Write(_)), "n{node}: {error}");
            }
            let store = cluster.store(node);
            let has_effect = match &change {
                ValidatedChange::Set(value, _) => store.register(&key) == Some(value),
                ValidatedChange::Put(value) => store.values(&key) == [value],
                ValidatedChange::PutAll(values) => {
                    values.iter().all(|value| store.values(&key).contains(&value))
                }
                ValidatedChange::Increment(by) => store.counter(&key) == Some(count_before + by),
                ValidatedChange::Add(element) => store.contains(&key, element),
                ValidatedChange::Remove(element) => !store.contains(&key, element),
                ValidatedChange::Append(_) => unreachable!("only a restore appends"),
                ValidatedChange::Delete => store.get(&key).next().is_none(),
            };
            assert!(has_effect, "n{node} reported {change:?} of {key} without its effect");
            if key.as_str() == CONFIG && matches!(change, ValidatedChange::Set(..)) {
                cluster.observe_override(node);
            }
        });
    }

    /// Writes a value only if the key has none. The node must accept requests.
    pub(crate) fn create(&mut self, node: usize, key: &Key, value: Value) {
        let before = convert::entry(self.agent(node).engine(), key);
        let change = ValidatedChange::Set(value.clone(), None);
        let response =
            self.request(node, WriteKey { key: key.to_string(), change, condition: Condition::Absent });
        assert_eq!(response.expect("a write does not wait").is_ok(), before.is_none());
        match before {
            Some(_) => assert_eq!(convert::entry(self.agent(node).engine(), key), before),
            None => assert_eq!(self.store(node).register(key), Some(&value)),
        }
    }
}
