//! The requests that a leaf refuses, or serves only in part.

use super::node_handle::NodeHandle;
use rumormill_agent::keys::write::ChangeError;
use std::future::pending;

/// The error for a read of keys that a leaf does not have. An empty result would suggest that they do not exist.
#[derive(Debug, thiserror::Error)]
#[error(
    "this node is a leaf, which mirrors only {0}; use a member, or run `rumormill leaf set` with all the prefixes that it needs"
)]
pub(crate) struct NotMirrored(String);

impl NodeHandle {
    pub(crate) fn is_leaf(&self) -> bool {
        self.0.mirrored_scope.is_some()
    }

    pub(crate) fn refuse_on_leaf(&self) -> Result<(), ChangeError> {
        if self.is_leaf() { Err(ChangeError::Leaf) } else { Ok(()) }
    }

    /// Fails if the node is a leaf that does not mirror `key`.
    pub(crate) fn require_mirrored_key(&self, key: &str) -> Result<(), NotMirrored> {
        self.require_mirrored(|prefix| key.starts_with(prefix))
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

    fn require_mirrored(&self, is_match: impl Fn(&str) -> bool) -> Result<(), NotMirrored> {
        let Some(receiver) = &self.0.mirrored_scope else { return Ok(()) };
        match &*receiver.borrow() {
            Some(scope) if scope.prefixes().iter().any(|prefix| is_match(prefix)) => Ok(()),
            Some(scope) => Err(NotMirrored(scope.to_string())),
            None => Err(NotMirrored("the keys that it has yet to receive from a hub".to_owned())),
        }
    }
}
