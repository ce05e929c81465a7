//! Extends the node's handle with reads that return values as bytes, and with change notifications that carry no
//! values. This is the only file of the adapter that accesses the driver.

use crate::handle::{NodeHandle, SLICE, Stopped};
use crate::observability::events::{Start, Subscription};
use futures_util::{Stream, stream};
use rumormill_core::Store;
use rumormill_core::store::{Key, Reading, Value};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3Default;

/// A key and its value, as Consul's clients see them.
pub(super) struct Item {
    pub(super) key: Key,
    pub(super) value: Vec<u8>,
    /// A hash that changes whenever the native version does, and is likewise equal on all nodes.
    pub(super) version: u64,
}

/// The keys that a query depends on.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Scope {
    Key(Key),
    Prefix(String),
}

impl NodeHandle {
    pub(super) async fn item(&self, key: &Key) -> Result<Option<Item>, Stopped> {
        let key = key.clone();
        self.call(move |driver| item(driver.engine.state(), key)).await
    }

    /// Calls `each` for the items whose key starts with `prefix`, in key order. They are read in batches so that gossip
    /// can continue, and are therefore not a snapshot.
    pub(super) async fn for_each_item(
        &self,
        prefix: &str,
        mut each: impl FnMut(Item),
    ) -> Result<(), Stopped> {
        let mut from = Some(prefix.to_owned());
        while let Some(start) = from {
            let prefix = prefix.to_owned();
            let (items, next) =
                self.call(move |driver| batch(driver.engine.state(), &prefix, &start)).await?;
            items.into_iter().for_each(&mut each);
            from = next;
        }
        Ok(())
    }

    /// Returns a stream that yields after one or more keys in `scope` have changed. It does not end.
    pub(super) async fn key_changes(&self, scope: Scope) -> Result<impl Stream<Item = ()> + use<>, Stopped> {
        let prefix = match &scope {
            Scope::Key(key) => key.to_string(),
            Scope::Prefix(prefix) => prefix.clone(),
        };
        let watch =
            self.call(move |driver| driver.listener.watch(&prefix, &Start::Now, &driver.engine)).await?;
        Ok(stream::unfold(
            (watch.subscription, scope),
            async |(subscription, scope): (Arc<Subscription>, Scope)| {
                loop {
                    subscription.changed().await;
                    let is_relevant = |changed: &Key| !matches!(&scope, Scope::Key(key) if key != changed);
                    if subscription.take().keys.keys().any(|(changed, _)| is_relevant(changed)) {
                        return Some(((), (subscription, scope)));
                    }
                }
            },
        ))
    }
}

/// Returns up to [`SLICE`] items from the key `start` on, and the key at which the next batch starts.
fn batch(store: &Store, prefix: &str, start: &str) -> (Vec<Item>, Option<String>) {
    let mut items: Vec<Item> = Vec::new();
    for entry in store.iter_from(start).take_while(|entry| entry.key.as_str().starts_with(prefix)) {
        // Concurrent writes can give a key several kinds.
        if items.last().is_some_and(|last| last.key == entry.key) {
            continue;
        }
        if items.len() == SLICE {
            return (items, Some(entry.key.to_string()));
        }
        items.extend(item(store, entry.key));
    }
    (items, None)
}

/// Reads a key. If it has several kinds, the register takes precedence, as in the native API.
fn item(store: &Store, key: Key) -> Option<Item> {
    let mut version = Xxh3Default::new();
    let reading = store.get(&key).next()?;
    version.update(&[reading.kind() as u8]);
    let value = match reading {
        Reading::Register { value, stamp, author, .. } => {
            version.update(&stamp.0.to_le_bytes());
            version.update(author.node.as_str().as_bytes());
            match value {
                Value::Bytes(bytes) => bytes.to_vec(),
                Value::Json(text) => {
                    serde_json::from_str(text).unwrap_or_else(|_| text.to_string()).into_bytes()
                }
            }
        }
        Reading::Counter { sum } => sum.to_string().into_bytes(),
        Reading::MultiValue { values } => array(values.into_iter().map(|(value, _)| value).collect()),
        Reading::Set { elements } => array(elements.iter().collect()),
    };
    version.update(&value);
    Some(Item { key, value, version: version.digest() })
}

/// Encodes values as a JSON array, in an order that is the same on all nodes.
fn array(mut values: Vec<&Value>) -> Vec<u8> {
    values.sort();
    let values: Vec<_> = values.into_iter().map(Value::to_raw).collect();
    serde_json::to_vec(&values).expect("JSON text encodes")
}
