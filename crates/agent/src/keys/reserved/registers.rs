//! Names, scans and writes reserved registers.

use super::table::Family;
use crate::LOG_TARGET;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Engine, Instant, Store};
use rumormill_rollout::Write;
use std::fmt::Display;
use tracing::error;

/// A reserved register that has a value.
pub(crate) struct Register<'a> {
    pub(crate) key: Key,
    pub(crate) value: &'a Value,
    pub(crate) written_us: u64,
    /// The wall-clock time at which the value expires.
    pub(crate) expires: Option<Instant>,
}

impl Family {
    /// Returns the key with this suffix, which must consist of node names, numbers and hashes.
    pub(crate) fn key(self, suffix: impl Display) -> Key {
        self.try_key(suffix).expect("names and hashes are short, and valid in a key")
    }

    /// Returns `None` if the key would be invalid, as with a long client's key in the suffix.
    pub(crate) fn try_key(self, suffix: impl Display) -> Option<Key> {
        Key::new(&format!("{}{suffix}", self.prefix())).ok()
    }

    pub(crate) fn contains(self, key: &Key) -> bool {
        key.as_str().starts_with(self.prefix())
    }

    /// Returns the text after the prefix, or `None` for a key of another family.
    pub(crate) fn suffix_of(self, key: &str) -> Option<&str> {
        key.strip_prefix(self.prefix())
    }

    /// Returns the registers whose suffix begins with `start`, in key order.
    pub(crate) fn scan<'a>(
        self,
        start: &str,
        store: &'a Store,
    ) -> impl Iterator<Item = Register<'a>> + use<'a> {
        let prefix = format!("{}{start}", self.prefix());
        let mut registers = Vec::new();
        for (key, reading) in store.scan_from(&prefix) {
            if !key.as_str().starts_with(&prefix) {
                break;
            }
            if let Some(Reading::Register { value, stamp, expires, .. }) = reading {
                registers.push(Register { key, value, written_us: stamp.0, expires });
            }
        }
        registers.into_iter()
    }
}

/// Makes a write on the node's own behalf. The store's limits do not apply, because a full store must not stop a rollout from
/// ending, or a leaf from being removed.
pub(crate) fn apply_write(write: Write, engine: &mut Engine<Store>, now: Instant) {
    if let Err(error) = engine.write(now, |store| write.apply(store, now)) {
        error!(target: LOG_TARGET, node = %engine.id(), %error, "failed to make an internal write, which is a bug");
    }
}
