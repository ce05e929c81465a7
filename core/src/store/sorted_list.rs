//! A sorted list of small items, stored in chunks.
//!
//! Unlike `BTreeSet`, the list takes its order from the caller, so an item can be the index of a key that is
//! stored elsewhere. It also stays full when items arrive in ascending order, which leaves a B-tree half empty.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::Index;

/// Maximum number of items in a chunk. An insertion or removal moves at most this many items.
const CHUNK_MAX: usize = 512;

/// The step sizes of a search within a chunk. In a large list, most comparisons miss the CPU cache. A binary
/// search waits for each miss in turn, whereas the misses of a scan with a fixed step overlap.
const STEPS: [usize; 3] = [64, 8, 1];

/// Relates the items of a [`SortedList`] to their keys.
///
/// `bound` is the lower bound of the keys in an item's chunk, or `None` for the first chunk. An item can use it to
/// store an abbreviation of its key.
pub(super) trait Order<K, T> {
    /// Returns the key of `item`.
    fn key_of(&self, item: T) -> K;

    /// Returns a function that gives the order of an item's key relative to `key`.
    fn compare_to(&self, key: &K, bound: Option<&K>) -> impl Fn(T) -> Ordering;

    /// Updates an item that enters a chunk.
    fn rebase(&self, _item: &mut T, _bound: Option<&K>) {}
}

/// An item of a [`SortedList`].
pub(super) trait Item: Copy {
    /// Returns `false` if [`SortedList::iter_live_from`] skips this item.
    fn is_live(self) -> bool {
        true
    }
}

/// A list of items of type `T`, each of which has a key of type `K`. The caller keeps the list sorted by key, by
/// inserting each item at the position that `search` returns.
#[derive(Debug, Clone)]
pub(super) struct SortedList<K, T> {
    /// A chunk is empty only if it is the only one.
    chunks: Vec<Vec<T>>,
    /// `chunk_separator_keys[n]` is greater than the keys in `chunks[n]`, and less than or equal to those in
    /// `chunks[n + 1]`.
    chunk_separator_keys: Vec<K>,
    /// The number of live items in each chunk.
    live_counts: Vec<u16>,
    len: usize,
}

/// A position in a [`SortedList`]. Any insertion or removal invalidates it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Position {
    chunk: usize,
    offset: usize,
}

impl<K: Ord, T: Item> SortedList<K, T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the position of the item with the given key, or else the position at which it belongs.
    pub(super) fn search(&self, key: &K, order: &impl Order<K, T>) -> Result<Position, Position> {
        // A sync delivers keys in ascending order, and a writer's sequence numbers ascend too.
        if let Some(items) = self.chunks.last()
            && let Some(last) = items.last()
            && self.chunk_separator_keys.last().is_some_and(|bound| bound <= key)
            && order.compare_to(key, self.chunk_separator_keys.last())(*last) == Ordering::Less
        {
            return Err(Position { chunk: self.chunks.len() - 1, offset: items.len() });
        }
        let chunk = self.chunk_separator_keys.partition_point(|bound| bound <= key);
        let compare = order.compare_to(key, self.chunk_separator_keys[..chunk].last());
        let items = self.chunks.get(chunk).map_or(&[][..], Vec::as_slice);
        let mut offset = 0;
        for step in STEPS {
            while let Some(item) = items.get(offset + step - 1) {
                match compare(*item) {
                    Ordering::Less => offset += step,
                    Ordering::Equal => return Ok(Position { chunk, offset: offset + step - 1 }),
                    Ordering::Greater => break,
                }
            }
        }
        Err(Position { chunk, offset })
    }

    /// Returns an iterator over the items from `position` onwards.
    pub(super) fn iter_from(&self, position: Position) -> impl Iterator<Item = T> + use<'_, K, T> {
        let first = self.chunks.get(position.chunk).map_or(&[][..], |items| &items[position.offset..]);
        first.iter().chain(self.chunks.iter().skip(position.chunk + 1).flatten()).copied()
    }

    /// Like [`iter_from`](Self::iter_from), for the live items. It does not read chunks that have none.
    pub(super) fn iter_live_from(&self, position: Position) -> impl Iterator<Item = T> + use<'_, K, T> {
        let chunks = (position.chunk..self.chunks.len()).filter(|chunk| self.live_counts[*chunk] > 0);
        let items = chunks.flat_map(move |chunk| {
            &self.chunks[chunk][if chunk == position.chunk { position.offset } else { 0 }..]
        });
        items.copied().filter(|item| item.is_live())
    }

    /// Changes an item, which must keep its key.
    pub(super) fn update(&mut self, Position { chunk, offset }: Position, change: impl FnOnce(&mut T)) {
        let item = &mut self.chunks[chunk][offset];
        self.live_counts[chunk] -= u16::from(item.is_live());
        change(item);
        self.live_counts[chunk] += u16::from(item.is_live());
    }

    pub(super) fn insert(&mut self, position: Position, mut item: T, order: &impl Order<K, T>) {
        let Position { mut chunk, mut offset } = position;
        if self.chunks.is_empty() {
            self.chunks.push(Vec::new());
            self.live_counts.push(0);
        }
        if self.chunks[chunk].len() == CHUNK_MAX {
            self.split(chunk, order);
            if offset > CHUNK_MAX / 2 {
                chunk += 1;
                offset -= CHUNK_MAX / 2;
            }
        }
        order.rebase(&mut item, self.chunk_separator_keys[..chunk].last());
        self.chunks[chunk].insert(offset, item);
        self.live_counts[chunk] += u16::from(item.is_live());
        self.len += 1;
    }

    pub(super) fn remove(&mut self, Position { chunk, offset }: Position, order: &impl Order<K, T>) {
        self.len -= 1;
        let items = &mut self.chunks[chunk];
        self.live_counts[chunk] -= u16::from(items.remove(offset).is_live());
        if items.len() < items.capacity() / 3 {
            items.shrink_to_fit();
        }
        if chunk == 0 || !self.merge_with_next(chunk - 1, order) {
            self.merge_with_next(chunk, order);
        }
    }

    fn split(&mut self, chunk: usize, order: &impl Order<K, T>) {
        // Copy both halves, so that a half that never grows again has no spare capacity.
        let (left, right) = self.chunks[chunk].split_at(CHUNK_MAX / 2);
        let left = left.to_vec();
        let mut right = right.to_vec();
        let bound = order.key_of(right[0]);
        right.iter_mut().for_each(|item| order.rebase(item, Some(&bound)));
        let right_live_count = right.iter().map(|item| u16::from(item.is_live())).sum();
        self.live_counts[chunk] -= right_live_count;
        self.live_counts.insert(chunk + 1, right_live_count);
        self.chunks[chunk] = left;
        self.chunks.insert(chunk + 1, right);
        self.chunk_separator_keys.insert(chunk, bound);
    }

    /// Merges a chunk with the next one if either is empty, or if together they fill at most half a chunk.
    /// Returns `true` if it merged them.
    fn merge_with_next(&mut self, chunk: usize, order: &impl Order<K, T>) -> bool {
        let [left, right, ..] = &mut self.chunks[chunk..] else { return false };
        if !left.is_empty() && !right.is_empty() && left.len() + right.len() > CHUNK_MAX / 2 {
            return false;
        }
        right.iter_mut().for_each(|item| order.rebase(item, self.chunk_separator_keys[..chunk].last()));
        *left = [&left[..], &right[..]].concat();
        self.chunks.remove(chunk + 1);
        self.live_counts[chunk] += self.live_counts.remove(chunk + 1);
        self.chunk_separator_keys.remove(chunk);
        true
    }
}

impl<K, T> Default for SortedList<K, T> {
    fn default() -> Self {
        Self { chunks: Vec::new(), chunk_separator_keys: Vec::new(), live_counts: Vec::new(), len: 0 }
    }
}

impl<K, T> Index<Position> for SortedList<K, T> {
    type Output = T;

    fn index(&self, position: Position) -> &T {
        &self.chunks[position.chunk][position.offset]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use alloc::collections::BTreeSet;

    /// An item is a key and the bound of its chunk, so that a search detects a missing call to `rebase`.
    type Pair = (u64, Option<u64>);

    impl Item for Pair {
        fn is_live(self) -> bool {
            is_live(self.0)
        }
    }

    /// The other keys fill several chunks.
    fn is_live(key: u64) -> bool {
        key.is_multiple_of(7) && !(500..2_500).contains(&key)
    }

    struct Checked;

    impl Order<u64, Pair> for Checked {
        fn key_of(&self, item: Pair) -> u64 {
            item.0
        }

        fn compare_to(&self, key: &u64, bound: Option<&u64>) -> impl Fn(Pair) -> Ordering {
            move |item| {
                assert_eq!(item.1.as_ref(), bound);
                item.0.cmp(key)
            }
        }

        fn rebase(&self, item: &mut Pair, bound: Option<&u64>) {
            item.1 = bound.copied();
        }
    }

    /// The list grows to several chunks and shrinks again, twice.
    #[test]
    fn random_operations_match_btree_set() {
        let mut rng = Rng::new(1);
        let mut list = SortedList::<u64, Pair>::default();
        let mut set = BTreeSet::new();
        for insert_percent in [90, 3, 60, 0] {
            for _ in 0..15_000 {
                let key = rng.below(3_000);
                let inserts = rng.below(100) < insert_percent;
                let found = list.search(&key, &Checked);
                let (Ok(position) | Err(position)) = found;
                let following = list.iter_from(position).map(|item| item.0);
                assert!(following.take(3).eq(set.range(key..).copied().take(3)));
                let next_live = list.iter_live_from(position).next().map(|item| item.0);
                assert_eq!(next_live, set.range(key..).copied().find(|key| is_live(*key)));
                assert_eq!(found.ok().map(|position| list[position].0), set.get(&key).copied());
                if inserts && set.insert(key) {
                    list.insert(position, (key, None), &Checked);
                } else if !inserts && set.remove(&key) {
                    list.remove(position, &Checked);
                }
            }
            assert!(list.iter_from(Position::default()).map(|item| item.0).eq(set.iter().copied()));
            assert_eq!(list.len(), set.len());
            let live_count = |items: &Vec<Pair>| items.iter().filter(|item| item.is_live()).count() as u16;
            assert_eq!(list.live_counts, list.chunks.iter().map(live_count).collect::<Vec<_>>());
        }
    }

    #[test]
    fn sparse_and_empty_chunks_are_merged_in_either_direction() {
        for (is_ascending, kept) in [(true, 100), (false, 100), (true, 0), (false, 0)] {
            let mut list = SortedList::<u64, Pair>::default();
            for key in 0..10_000 {
                list.insert(list.search(&key, &Checked).expect_err("a new key"), (key, None), &Checked);
            }
            let keys = (0..10_000).map(|key| if is_ascending { key } else { 9_999 - key });
            for key in keys.filter(|key| kept == 0 || key % 100 != 0) {
                list.remove(list.search(&key, &Checked).expect("a listed key"), &Checked);
            }
            assert_eq!((list.len(), list.chunks.len(), list.chunk_separator_keys.len()), (kept, 1, 0));
            assert!(list.chunks[0].capacity() <= 3 * kept + 2);
        }
    }
}
