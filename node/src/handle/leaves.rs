//! The requests that a leaf refuses, or serves only in part.

use super::node_handle::NodeHandle;
use rumormill_agent::keys::write::ChangeError;
use rumormill_api::prefix::{END_OF_KEY, common_prefix, is_in_part};
use rumormill_core::store::Key;
use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;

/// The size of the omitted keys that a response header lists. With percent-encoding, it stays below nginx's default buffer of 4 KiB.
const OMITTED_BYTES_MAX: usize = 768;

/// The error for a read of keys that a leaf does not have. An empty result would suggest that they do not exist.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotMirrored {
    #[error(
        "this node is a leaf, which mirrors only {0}; use a member, or run `rumormill leaf set` with all the prefixes that it needs"
    )]
    OutsideGrant(String),
    #[error(
        "the key is a set, a counter or a multi-value register, which a leaf does not receive; use a member"
    )]
    Omitted,
}

impl NodeHandle {
    pub(crate) fn is_leaf(&self) -> bool {
        self.0.mirrored_scope.is_some()
    }

    pub(crate) fn refuse_on_leaf(&self) -> Result<(), ChangeError> {
        if self.is_leaf() { Err(ChangeError::Leaf) } else { Ok(()) }
    }

    /// Fails if the node is a leaf that does not mirror `key`.
    pub(crate) fn require_mirrored_key(&self, key: &str) -> Result<(), NotMirrored> {
        self.require_mirrored(|prefix| key.starts_with(prefix))?;
        if self.is_leaf() && Key::new(key).is_ok_and(|key| self.0.omitted_keys.borrow().contains(&key)) {
            return Err(NotMirrored::Omitted);
        }
        Ok(())
    }

    /// Fails if the node is a leaf that mirrors no key with this prefix.
    pub(crate) fn require_mirrored_prefix(&self, wanted: &str) -> Result<(), NotMirrored> {
        self.require_mirrored(|prefix| wanted.starts_with(prefix) || prefix.starts_with(wanted))
    }

    /// Returns the prefixes of the keys that start with one of `wanted`, and that this node stores.
    pub(crate) fn mirrored_part(&self, wanted: &[String]) -> Vec<String> {
        let Some(receiver) = &self.0.mirrored_scope else { return wanted.to_vec() };
        let Some(scope) = &*receiver.borrow() else { return Vec::new() };
        wanted.iter().flat_map(|prefix| scope.intersect_prefix(prefix)).collect()
    }

    /// Resolves when the [mirrored part](Self::mirrored_part) of `wanted` differs from `part`, or when the leaf stops.
    pub(crate) async fn mirrored_part_changed(self, wanted: Vec<String>, part: Vec<String>) {
        let Some(mut receiver) = self.0.mirrored_scope.clone() else { return pending().await };
        while self.mirrored_part(&wanted) == part {
            if receiver.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns [parts](is_in_part) that contain all keys of `wanted` which a leaf omits because of their kind.
    pub(crate) fn omitted_parts(&self, wanted: &[String]) -> Vec<String> {
        summarize_omitted(&self.0.omitted_keys.borrow(), wanted)
    }

    /// Resolves when the [omitted parts](Self::omitted_parts) of `wanted` differ from `parts`, or when the leaf stops.
    pub(crate) async fn omitted_parts_changed(self, wanted: Arc<[String]>, parts: Vec<String>) {
        let mut receiver = self.0.omitted_keys.clone();
        let _ = receiver.wait_for(|omitted| summarize_omitted(omitted, &wanted) != parts).await;
    }

    fn require_mirrored(&self, is_match: impl Fn(&str) -> bool) -> Result<(), NotMirrored> {
        let Some(receiver) = &self.0.mirrored_scope else { return Ok(()) };
        match &*receiver.borrow() {
            Some(scope) if scope.prefixes().iter().any(|prefix| is_match(prefix)) => Ok(()),
            Some(scope) => Err(NotMirrored::OutsideGrant(scope.to_string())),
            None => {
                Err(NotMirrored::OutsideGrant("the keys that it has yet to receive from a hub".to_owned()))
            }
        }
    }
}

/// Lists the first `omitted` keys of the sorted parts in `wanted`, and the common prefix of the rest.
fn summarize_omitted(omitted: &BTreeSet<Key>, wanted: &[String]) -> Vec<String> {
    let is_wanted = |key: &&str| {
        // A key precedes the part that matches only that key.
        let next = wanted.partition_point(|part| part.as_str() < *key);
        wanted.iter().skip(next.saturating_sub(1)).take(2).any(|part| is_in_part(key, part))
    };
    let mut keys = omitted.iter().map(Key::as_str).filter(is_wanted);
    let mut parts = Vec::new();
    let mut bytes = 0;
    while let Some(key) = keys.next() {
        bytes += key.len() + 2;
        if bytes > OMITTED_BYTES_MAX
            && let Some(last) = keys.next_back()
        {
            parts.push(common_prefix(key, last).to_owned());
            break;
        }
        parts.push(format!("{key}{END_OF_KEY}"));
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_of_omitted_keys_is_short_and_covers_them() {
        let many = (0..1_000).map(|number| format!("c/{number}"));
        let names: Vec<String> = ["a", "ab", "b/1"].map(str::to_owned).into_iter().chain(many).collect();
        let omitted = names.iter().map(|name| Key::new(name).expect("a valid key")).collect();
        assert_eq!(summarize_omitted(&omitted, &["a\0".to_owned(), "b/".to_owned()]), ["a\0", "b/1\0"]);

        let parts = summarize_omitted(&omitted, &[String::new()]);
        assert!(parts.concat().len() <= OMITTED_BYTES_MAX);
        assert!(names.iter().all(|name| parts.iter().any(|part| is_in_part(name, part))));
        assert!(!parts.iter().any(|part| is_in_part("b/2", part)));
    }
}
