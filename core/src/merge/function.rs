//! The [`Merge`] trait, and its implementations for collections.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A type whose concurrent versions can be combined: a state-based CRDT.
///
/// The default value is the state before the first update. Test an implementation with
/// [`assert_merge_laws`](crate::merge::assert_merge_laws).
///
/// A change is permanent only if merging it with the earlier value gives the changed value. For example, an element that
/// is removed from a set returns if another node has concurrently updated that set. To remove data reliably, record the
/// removal in the value.
pub trait Merge: Default + Serialize + DeserializeOwned {
    /// Combines `other` with this value.
    ///
    /// The result must not depend on the order or the grouping of merges, and merging a value twice must equal merging it once.
    fn merge(&mut self, other: Self);
}

/// The union of two sets.
impl<T: Ord + Serialize + DeserializeOwned> Merge for BTreeSet<T> {
    fn merge(&mut self, other: Self) {
        self.extend(other);
    }
}

/// The union of two maps. The values of a common key are merged. JSON requires the keys to be strings or integers.
impl<K: Ord + Serialize + DeserializeOwned, V: Merge> Merge for BTreeMap<K, V> {
    fn merge(&mut self, other: Self) {
        for (key, value) in other {
            match self.entry(key) {
                Entry::Occupied(entry) => entry.into_mut().merge(value),
                Entry::Vacant(entry) => {
                    entry.insert(value);
                }
            }
        }
    }
}
