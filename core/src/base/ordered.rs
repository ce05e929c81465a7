//! Small ordered maps and sets, implemented as sorted vectors.
//!
//! The methods mirror those of `BTreeMap` and `BTreeSet`. These types exist to keep the WebAssembly bundle
//! small: the B-tree code is larger, and is instantiated for every key and value type.
//!
//! Insertion and removal are O(n), so collections that grow with the data, such as entries and write logs,
//! still use B-trees. Add many items with `extend` or `collect`, which sort once. A peer can send hundreds of
//! thousands of items in worst-case order, and inserting those one by one would take quadratic time.

use crate::sort;
use alloc::vec::{self, Vec};
use core::iter;
use core::ops::{Bound, Index, RangeBounds};
use core::slice;

/// An ordered map backed by a sorted vector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Map<K, V>(Vec<(K, V)>);

/// An ordered set backed by a sorted vector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Set<K>(Map<K, ()>);

type Pairs<'a, K, V> = iter::Map<slice::Iter<'a, (K, V)>, fn(&'a (K, V)) -> (&'a K, &'a V)>;
type PairsMut<'a, K, V> = iter::Map<slice::IterMut<'a, (K, V)>, fn(&'a mut (K, V)) -> (&'a K, &'a mut V)>;
type Keys<'a, K> = iter::Map<slice::Iter<'a, (K, ())>, fn(&'a (K, ())) -> &'a K>;
type IntoKeys<K> = iter::Map<vec::IntoIter<(K, ())>, fn((K, ())) -> K>;

impl<K, V> Map<K, V> {
    /// Creates an empty map.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns `true` if the map contains no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns an iterator over the entries, in key order.
    pub fn iter(&self) -> Pairs<'_, K, V> {
        self.into_iter()
    }

    /// Returns an iterator over the entries, in key order, with mutable references to the values.
    pub fn iter_mut(&mut self) -> PairsMut<'_, K, V> {
        self.into_iter()
    }

    /// Returns an iterator over the keys, in ascending order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator {
        self.0.iter().map(|(key, _)| key)
    }

    /// Returns an iterator over the values, in key order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator {
        self.0.iter().map(|(_, value)| value)
    }

    /// Returns an iterator over mutable references to the values, in key order.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.iter_mut().map(|(_, value)| value)
    }

    /// Consumes the map and returns its keys, in ascending order.
    pub fn into_keys(self) -> impl Iterator<Item = K> {
        self.0.into_iter().map(|(key, _)| key)
    }

    /// Retains only the entries for which `keeps` returns `true`.
    pub fn retain(&mut self, mut keeps: impl FnMut(&K, &mut V) -> bool) {
        self.0.retain_mut(|(key, value)| keeps(key, value));
    }

    /// Removes and returns the entry with the greatest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.0.pop()
    }
}

impl<K: Ord, V> Map<K, V> {
    fn find(&self, key: &K) -> Result<usize, usize> {
        self.0.binary_search_by(|(at, _)| at.cmp(key))
    }

    /// Returns a reference to the value for `key`.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.find(key).ok().map(|at| &self.0[at].1)
    }

    /// Returns a mutable reference to the value for `key`.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.find(key).ok().map(|at| &mut self.0[at].1)
    }

    /// Returns `true` if the map contains `key`.
    pub fn contains_key(&self, key: &K) -> bool {
        self.find(key).is_ok()
    }

    /// Inserts a value and returns the previous value for `key`, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(at) => Some(core::mem::replace(&mut self.0[at].1, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }

    /// Removes and returns the value for `key`.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.find(key).ok().map(|at| self.0.remove(at).1)
    }

    /// Returns the value for `key`, inserting the result of `fresh` if the key is absent.
    pub fn or_insert_with(&mut self, key: K, fresh: impl FnOnce() -> V) -> &mut V {
        let at = match self.find(&key) {
            Ok(at) => at,
            Err(at) => {
                self.0.insert(at, (key, fresh()));
                at
            }
        };
        &mut self.0[at].1
    }

    /// Returns the value for `key`, inserting the default value if the key is absent.
    pub fn or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.or_insert_with(key, V::default)
    }

    /// Returns an iterator over the entries whose keys are in the given range, in key order.
    pub fn range(&self, keys: impl RangeBounds<K>) -> Pairs<'_, K, V> {
        let from = match keys.start_bound() {
            Bound::Included(start) => self.0.partition_point(|(key, _)| key < start),
            Bound::Excluded(start) => self.0.partition_point(|(key, _)| key <= start),
            Bound::Unbounded => 0,
        };
        let upto = match keys.end_bound() {
            Bound::Included(end) => self.0.partition_point(|(key, _)| key <= end),
            Bound::Excluded(end) => self.0.partition_point(|(key, _)| key < end),
            Bound::Unbounded => self.0.len(),
        };
        self.0[from..upto.max(from)].iter().map(|(key, value)| (key, value))
    }
}

impl<K: Ord, V> Index<&K> for Map<K, V> {
    type Output = V;

    /// # Panics
    ///
    /// Panics if the map does not contain `key`.
    fn index(&self, key: &K) -> &V {
        self.get(key).expect("key is not in the map")
    }
}

impl<K> Set<K> {
    /// Creates an empty set.
    pub const fn new() -> Self {
        Self(Map::new())
    }

    /// Returns the number of items.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns `true` if the set contains no items.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns an iterator over the items, in ascending order.
    pub fn iter(&self) -> Keys<'_, K> {
        self.into_iter()
    }

    /// Returns the smallest item.
    pub fn first(&self) -> Option<&K> {
        self.iter().next()
    }

    /// Removes and returns the smallest item.
    pub fn pop_first(&mut self) -> Option<K> {
        if self.is_empty() {
            return None;
        }
        let (first, ()) = self.0.0.remove(0);
        Some(first)
    }

    /// Retains only the items for which `keeps` returns `true`.
    pub fn retain(&mut self, mut keeps: impl FnMut(&K) -> bool) {
        self.0.retain(|key, ()| keeps(key));
    }
}

impl<K: Ord> Set<K> {
    /// Returns `true` if the set contains `key`.
    pub fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    /// Inserts an item. Returns `false` if it was already present.
    pub fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, ()).is_none()
    }

    /// Removes an item. Returns `true` if it was present.
    pub fn remove(&mut self, key: &K) -> bool {
        self.0.remove(key).is_some()
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K> Default for Set<K> {
    fn default() -> Self {
        Self::new()
    }
}

impl<'a, K, V> IntoIterator for &'a Map<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Pairs<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter().map(|(key, value)| (key, value))
    }
}

impl<'a, K, V> IntoIterator for &'a mut Map<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = PairsMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter_mut().map(|(key, value)| (&*key, value))
    }
}

impl<K, V> IntoIterator for Map<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a, K> IntoIterator for &'a Set<K> {
    type Item = &'a K;
    type IntoIter = Keys<'a, K>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.0.iter().map(|(key, ())| key)
    }
}

impl<K> IntoIterator for Set<K> {
    type Item = K;
    type IntoIter = IntoKeys<K>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.0.into_iter().map(|(key, ())| key)
    }
}

impl<K: Ord, V> Extend<(K, V)> for Map<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, items: I) {
        let sorted = self.0.len();
        self.0.extend(items);
        if self.0[sorted.saturating_sub(1)..].is_sorted_by(|(a, _), (b, _)| a < b) {
            return;
        }
        // If a key occurs several times, keep the value that was added last. The stable sort preserves the
        // insertion order of equal keys, and `dedup_by` swaps each later duplicate into the retained slot.
        sort::sort_by(&mut self.0, |(a, _), (b, _)| a.cmp(b));
        self.0.dedup_by(|later, earlier| {
            let same = later.0 == earlier.0;
            if same {
                core::mem::swap(later, earlier);
            }
            same
        });
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for Map<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(items: I) -> Self {
        let mut map = Self::new();
        map.extend(items);
        map
    }
}

impl<K: Ord> Extend<K> for Set<K> {
    fn extend<I: IntoIterator<Item = K>>(&mut self, items: I) {
        self.0.extend(items.into_iter().map(|key| (key, ())));
    }
}

impl<K: Ord> FromIterator<K> for Set<K> {
    fn from_iter<I: IntoIterator<Item = K>>(items: I) -> Self {
        let mut set = Self::new();
        set.extend(items);
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use alloc::collections::{BTreeMap, BTreeSet};

    #[test]
    fn bulk_insert_matches_btree_map_and_is_not_quadratic() {
        let mut rng = Rng::new(4);
        let mut ours = Map::new();
        let mut theirs = BTreeMap::new();
        for turn in 0..300 {
            let items: Vec<(u64, u64)> =
                (0..rng.below(60)).map(|n| (rng.below(90), turn * 100 + n)).collect();
            if rng.below(4) == 0 {
                ours = items.iter().copied().collect();
                theirs = items.iter().copied().collect();
            } else {
                ours.extend(items.iter().copied());
                theirs.extend(items.iter().copied());
            }
            assert!(ours.iter().eq(theirs.iter()));
        }
        // Count comparisons instead of measuring time. Even worst-case input must need only O(n log n).
        #[derive(Clone)]
        struct Counted<'a>(u32, &'a core::cell::Cell<u64>);
        impl PartialEq for Counted<'_> {
            fn eq(&self, other: &Self) -> bool {
                self.cmp(other).is_eq()
            }
        }
        impl Eq for Counted<'_> {}
        impl PartialOrd for Counted<'_> {
            fn partial_cmp(&self, other: &Self) -> Option<core::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }
        impl Ord for Counted<'_> {
            fn cmp(&self, other: &Self) -> core::cmp::Ordering {
                self.1.set(self.1.get() + 1);
                self.0.cmp(&other.0)
            }
        }
        let compared = core::cell::Cell::new(0);
        let descending = (0..20_000).rev().map(|n| (Counted(n, &compared), n));
        let map: Map<Counted<'_>, u32> = descending.collect();
        assert_eq!(map.len(), 20_000);
        assert!(compared.get() < 20_000 * 40, "{}", compared.get());
    }

    #[test]
    fn random_operations_match_btree_collections() {
        let mut rng = Rng::new(3);
        let mut ours = Map::new();
        let mut theirs = BTreeMap::new();
        let mut our_set = Set::new();
        let mut their_set = BTreeSet::new();
        for turn in 0..4_000 {
            let key = rng.below(40);
            match rng.below(9) {
                0..=2 => assert_eq!(ours.insert(key, turn), theirs.insert(key, turn)),
                3 | 4 => assert_eq!(ours.remove(&key), theirs.remove(&key)),
                5 => assert_eq!(*ours.or_insert_with(key, || turn), *theirs.entry(key).or_insert(turn)),
                6 => {
                    let a = rng.below(40);
                    let b = rng.below(40);
                    let low = a.min(b);
                    let high = a.max(b);
                    assert!(ours.range(low..=high).rev().eq(theirs.range(low..=high).rev()));
                    assert!(ours.range(low..high).eq(theirs.range(low..high)));
                    assert!(ours.range(..low).eq(theirs.range(..low)));
                }
                7 => {
                    ours.retain(|key, value| (key + *value) % 5 > 0);
                    theirs.retain(|key, value| (key + *value) % 5 > 0);
                }
                _ => assert_eq!(ours.pop_last(), theirs.pop_last()),
            }
            match rng.below(6) {
                0..=2 => assert_eq!(our_set.insert(key), their_set.insert(key)),
                3 | 4 => assert_eq!(our_set.remove(&key), their_set.remove(&key)),
                _ => assert_eq!(our_set.pop_first(), their_set.pop_first()),
            }
            assert!(ours.iter().eq(theirs.iter()));
            assert!(ours.get(&key) == theirs.get(&key));
            assert!(our_set.iter().eq(their_set.iter()));
            assert!(our_set.contains(&key) == their_set.contains(&key));
        }
    }
}
