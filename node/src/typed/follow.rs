//! Keeps the decoded value of one key up to date.

use super::error::ValueError;
use super::watched::{Publisher, Watched};
use crate::handle::NodeHandle;
use rumormill_agent::keys::convert::Entry;
use rumormill_core::store::Key;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tracing::warn;

/// Waits until the node is ready, decodes the key's entry, and decodes it again after each change. Without a `fallback`, it
/// fails if the first entry is invalid.
pub(super) async fn follow_key<T: Send + Sync + 'static>(
    node: NodeHandle,
    key: Key,
    decode: impl Fn(&Key, Option<&Entry>) -> Result<T, ValueError> + Send + Sync + 'static,
    fallback: Option<T>,
) -> Result<Watched<T>, ValueError> {
    let decode = move |key: &Key, entry: Option<&Entry>| {
        let decoded = catch_unwind(AssertUnwindSafe(|| decode(key, entry)));
        decoded.unwrap_or_else(|_| Err(ValueError::Panicked { key: key.clone() }))
    };
    node.wait_for_data().await?;
    let mut changes = node.watch(key.as_str()).await?;
    let entry = node.entry_view(key.as_str()).await?;
    let (initial, error) = match (decode(&key, entry.as_ref()), fallback) {
        (Ok(value), _) => (value, None),
        (Err(error), Some(fallback)) => (fallback, Some(error)),
        (Err(error), None) => return Err(error),
    };
    let (publisher, watched) = Publisher::new(initial);
    if let Some(error) = error {
        warn!(node = %node.id(), %error, "a watched value is invalid; starting with the default");
        publisher.set_error(error);
    }
    let mut decoded_version = entry.map(|entry| entry.version);
    tokio::spawn(async move {
        while let Some(change) = publisher.next_while_read(changes.next()).await {
            // The watch covers all keys that start with this one.
            if change.key != key.as_str() {
                continue;
            }
            // The event's value has lost the precision of large numbers.
            let Ok(entry) = node.entry_view(key.as_str()).await else { return };
            let version = entry.as_ref().map(|entry| entry.version.clone());
            if version == decoded_version {
                continue;
            }
            decoded_version = version;
            match decode(&key, entry.as_ref()) {
                Ok(value) => publisher.set_value(value),
                Err(error) => {
                    warn!(node = %node.id(), %error, "a watched value is invalid; keeping the last good one");
                    publisher.set_error(error);
                }
            }
        }
    });
    Ok(watched)
}
