//! The causal context: the set of writes that this replica has seen.
//!
//! Each write is identified by a *dot*, which is a writer and a sequence number. The store keeps one set of
//! dots for all keys, instead of a version vector in each key. A dot in the context means that the replica
//! has applied the write: either the write is still stored, or it has been superseded or deleted. (Gonçalves
//! et al., "DottedDB", 2017; Almeida et al., "Delta State Replicated Data Types", 2018, §7.)
//!
//! The context lets a merge distinguish a new write from a removed one. Suppose that this replica stores
//! write `a:3` under `color`, and that a peer's entry for `color` contains only `b:1`:
//!
//! - If the peer's context contains `a:3`, the peer has superseded that write, so it is removed here too.
//! - Otherwise the two writes are concurrent, and both are kept.
//!
//! # Key ranges
//!
//! Anti-entropy repair transfers entries in key order, so a partly repaired store has seen more writes for
//! the keys that the repair has passed. The context of a writer can therefore differ by key range. For
//! example, a replica that has seen `a:1..=4` merges a batch that ends at key `m` from a peer that has seen
//! `a:1..=9`. Its context for `a` becomes:
//!
//! ```text
//! keys before "m"    1..=9
//! keys from "m" on   1..=4
//! ```
//!
//! Claiming `1..=9` for all keys would be wrong. If write `a:7` went to key `z`, the replica would have
//! marked it as seen without storing it, and would therefore treat it as deleted. Adjacent key ranges are
//! merged when they contain the same sequence numbers, so a writer normally has a single range.

use super::entry_key::EntryKey;
use super::runs::SequenceSet;
use super::write::Dot;
use crate::base::record;
use crate::hash::{chain, part};
use crate::id::{Generation, NodeId, Writer};
use crate::time::Instant;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use serde::{Deserialize, Serialize, Serializer};

/// Maximum number of sequence number intervals that one message may cause the store to process. The intervals
/// of the local and the received causal context are counted as in `SeenSequences::join_cost_bound`. At this
/// limit, the merged causal context can use about a gigabyte.
pub(super) const SEEN_MAX: u64 = 1 << 24;

/// Maximum number of writer IDs in one message. A writer ID whose causal context is split into several key
/// ranges counts once per range. Every node start creates a writer ID, and this limit is about five times the
/// number that a frame is expected to carry.
pub(super) const WRITERS_MAX: usize = 1 << 18;

/// The causal context for one writer: the sequence numbers seen in each key range.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "UncheckedSeen")]
pub(super) struct SeenSequences {
    /// The sequence numbers seen in the first key range. That range covers all keys if the `later_key_ranges`
    /// field is empty.
    #[serde(rename = "all")]
    first_key_range: SequenceSet,
    /// The key ranges after the first. Adjacent ranges never have equal sequence numbers.
    #[serde(rename = "from")]
    later_key_ranges: Vec<SeenRange>,
}

/// The sequence numbers seen in one key range. It is encoded as a tuple.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "(Arc<str>, SequenceSet)")]
struct SeenRange {
    /// The inclusive start key. The range ends where the next range starts.
    start_key: Arc<str>,
    sequences: SequenceSet,
}

impl From<(Arc<str>, SequenceSet)> for SeenRange {
    fn from((start, runs): (Arc<str>, SequenceSet)) -> Self {
        Self { start_key: start, sequences: runs }
    }
}

impl Serialize for SeenRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.start_key, &self.sequences).serialize(serializer)
    }
}

/// A deserialized `SeenSequences` whose ranges have not been validated yet.
#[derive(Deserialize)]
struct UncheckedSeen {
    #[serde(rename = "all")]
    first_key_range: SequenceSet,
    #[serde(rename = "from", deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")]
    later_key_ranges: Vec<SeenRange>,
}

impl TryFrom<UncheckedSeen> for SeenSequences {
    type Error = &'static str;

    fn try_from(
        UncheckedSeen { first_key_range: all, later_key_ranges: from }: UncheckedSeen,
    ) -> Result<Self, Self::Error> {
        let ascends = from.first().is_none_or(|range| !range.start_key.is_empty())
            && from.is_sorted_by(|a, b| a.start_key < b.start_key);
        if ascends {
            Ok(Self { first_key_range: all, later_key_ranges: from })
        } else {
            Err("key ranges must be in ascending order")
        }
    }
}

/// An empty causal context, used for a writer from which no write has been seen.
pub(super) static NOTHING: SeenSequences =
    SeenSequences { first_key_range: SequenceSet::EMPTY, later_key_ranges: Vec::new() };

impl SeenSequences {
    /// Returns the sequence numbers seen in the key range that contains the entry key `entry_key`.
    pub(super) fn at_entry_key(&self, entry_key: &str) -> &SequenceSet {
        match self.later_key_ranges.partition_point(|range| *range.start_key <= *entry_key) {
            0 => &self.first_key_range,
            n => &self.later_key_ranges[n - 1].sequences,
        }
    }

    /// Returns `true` if no write has been seen.
    pub(super) fn is_empty(&self) -> bool {
        self.first_key_range.is_empty() && self.later_key_ranges.is_empty()
    }

    /// Returns the highest sequence number seen in any key range, or 0 if there is none.
    pub(super) fn highest_sequence(&self) -> u32 {
        let parts = self.later_key_ranges.iter().map(|range| &range.sequences);
        parts.chain([&self.first_key_range]).filter_map(SequenceSet::last).max().unwrap_or(0)
    }

    /// Returns the highest `n` such that the sequence numbers `1..=n` have been seen in every key range, or 0
    /// if there is no such `n`.
    pub(super) fn contiguous_up_to(&self) -> u32 {
        let parts = self.later_key_ranges.iter().map(|range| &range.sequences).chain([&self.first_key_range]);
        let up_to = |runs: &SequenceSet| {
            runs.iter().next().map_or(0, |(first, last)| if first == 1 { last } else { 0 })
        };
        parts.map(up_to).min().unwrap_or(0)
    }

    /// Returns the number of writes seen in the first key range, which is normally the only one.
    pub(super) fn write_count(&self) -> u64 {
        self.first_key_range.sequence_count()
    }

    /// Returns the number of intervals of consecutive sequence numbers, summed over all key ranges. Most
    /// operations on a `SeenSequences` take time proportional to this number.
    pub(super) fn interval_count(&self) -> usize {
        self.first_key_range.interval_count()
            + self.later_key_ranges.iter().map(|range| range.sequences.interval_count()).sum::<usize>()
    }

    /// Returns the number of key ranges.
    pub(super) fn key_range_count(&self) -> usize {
        1 + self.later_key_ranges.len()
    }

    /// Returns an upper bound on the cost of joining or comparing `self` and `other`.
    ///
    /// The result is the number of sequence number intervals in both, after each has been split at the key
    /// range boundaries of the other.
    #[inline(never)]
    pub(super) fn join_cost_bound(&self, other: &Self) -> u64 {
        let len_at = |entry_key: &str| {
            (self.at_entry_key(entry_key).interval_count() + other.at_entry_key(entry_key).interval_count())
                as u64
        };
        let ranges = self.later_key_ranges.iter().chain(&other.later_key_ranges);
        len_at("") + ranges.map(|range| len_at(&range.start_key)).sum::<u64>()
    }

    /// Marks `sequence` as seen in all key ranges. Call this only after the write has been applied. A write
    /// affects a single entry, so no other key range can still be missing it.
    pub(super) fn add_one(&mut self, sequence: u32) {
        self.first_key_range.insert(sequence, sequence);
        self.later_key_ranges.iter_mut().for_each(|range| range.sequences.insert(sequence, sequence));
        self.merge_equal_ranges();
    }

    /// Marks the sequence numbers in `runs` as seen in all key ranges. Their writes must have been applied.
    pub(super) fn add(&mut self, runs: &SequenceSet) {
        self.first_key_range.join(runs);
        self.later_key_ranges.iter_mut().for_each(|range| range.sequences.join(runs));
        self.merge_equal_ranges();
    }

    /// Removes the sequence numbers in `runs` from all key ranges.
    pub(super) fn remove(&mut self, runs: &SequenceSet) {
        self.first_key_range = self.first_key_range.without(runs);
        self.later_key_ranges.iter_mut().for_each(|range| range.sequences = range.sequences.without(runs));
        self.merge_equal_ranges();
    }

    /// Adds the sequence numbers that `other` has seen for the keys in `start..end`. If `end` is `None`, the
    /// key range has no upper bound.
    #[inline(never)]
    pub(super) fn join(&mut self, other: &Self, start: &str, end: Option<&str>) {
        if self.later_key_ranges.is_empty()
            && other.later_key_ranges.is_empty()
            && start.is_empty()
            && end.is_none()
        {
            return self.first_key_range.join(&other.first_key_range);
        }
        let mut joined = Self::default();
        let mut next = Some("");
        while let Some(entry_key) = next {
            let mut runs = self.at_entry_key(entry_key).clone();
            if entry_key >= start && end.is_none_or(|end| entry_key < end) {
                runs.join(other.at_entry_key(entry_key));
            }
            if entry_key.is_empty() {
                joined.first_key_range = runs;
            } else {
                joined.later_key_ranges.push(SeenRange { start_key: entry_key.into(), sequences: runs });
            }
            let bounds = [Some(start), end].map(|bound| bound.filter(|bound| *bound > entry_key));
            next = [self.next_range_start(entry_key), other.next_range_start(entry_key)]
                .into_iter()
                .chain(bounds)
                .flatten()
                .min();
        }
        joined.merge_equal_ranges();
        *self = joined;
    }

    /// Returns the start of the first key range that begins after the entry key `entry_key`.
    fn next_range_start(&self, entry_key: &str) -> Option<&str> {
        let at = self.later_key_ranges.partition_point(|range| *range.start_key <= *entry_key);
        self.later_key_ranges.get(at).map(|range| &*range.start_key)
    }

    /// Merges adjacent key ranges that contain the same sequence numbers.
    fn merge_equal_ranges(&mut self) {
        self.later_key_ranges.dedup_by(|next, before| next.sequences == before.sequences);
        if self.later_key_ranges.first().is_some_and(|range| range.sequences == self.first_key_range) {
            self.later_key_ranges.remove(0);
        }
    }

    /// Returns the sequence numbers that `self` has seen and `other` has not, in any key range from `start`
    /// onwards.
    pub(super) fn without(&self, other: &Self, start: &str) -> SequenceSet {
        let difference_at = |key: &str| self.at_entry_key(key).without(other.at_entry_key(key));
        let mut difference = difference_at(start);
        // The difference can change only where a key range of either side starts.
        let mut later_intervals = Vec::new();
        for range in self.later_key_ranges.iter().chain(&other.later_key_ranges) {
            if *range.start_key > *start {
                later_intervals.extend(difference_at(&range.start_key).iter());
            }
        }
        // One insertion for each key range would take quadratic time.
        if !later_intervals.is_empty() {
            difference.insert_intervals(later_intervals);
        }
        difference
    }

    /// Returns the sequence numbers that have been seen in every key range and are not in `other`.
    pub(super) fn in_all_ranges_without(&self, other: &SequenceSet) -> SequenceSet {
        let first = self.first_key_range.without(other);
        self.later_key_ranges
            .iter()
            .fold(first, |common, range| common.without(&common.without(&range.sequences)))
    }

    /// Returns `true` if `self` and `there` contain the same sequence numbers for the keys from `start`
    /// onwards. `there` must already be restricted to those keys.
    pub(super) fn is_equal_from_key(&self, there: &Self, start: &str) -> bool {
        if self.later_key_ranges.is_empty() {
            *self == *there
        } else {
            self.restricted_to_keys(start, None) == *there
        }
    }

    /// Returns a copy of this causal context that is restricted to the keys in `start..end`.
    pub(super) fn restricted_to_keys(&self, start: &str, end: Option<&str>) -> Self {
        let within = |entry_key: &str| entry_key > start && end.is_none_or(|end| entry_key < end);
        let from = self.later_key_ranges.iter().filter(|range| within(&range.start_key));
        Self { first_key_range: self.at_entry_key(start).clone(), later_key_ranges: from.cloned().collect() }
    }

    fn hash(&self, identity: u64) -> u64 {
        if self.is_empty() {
            return 0;
        }
        let parts = self
            .later_key_ranges
            .iter()
            .map(|range| part(&range.start_key, &[identity, range.sequences.hash()]));
        parts.fold(chain(identity, self.first_key_range.hash()), |hash, part| hash ^ part)
    }
}

/// The causal context of a store: the sequence numbers seen from each writer (one start of one node).
///
/// Writers are numbered in the order in which this replica learns of them. A write ID (`Dot`) stores this
/// local index instead of the node name and generation, so it takes only eight bytes.
#[derive(Debug, Clone, Default)]
pub(super) struct CausalContext {
    writers: Vec<WriterState>,
    index_by_writer: BTreeMap<Writer, u32>,
    latest_writer_index_by_node: BTreeMap<NodeId, u32>,
    hash: u64,
    /// The total number of writes seen.
    write_count: u64,
    /// The writers that `update_seen` has updated since `pop_updated_writer` returned them, if updates are
    /// tracked.
    updated_writers: Option<Vec<u32>>,
}

/// The state that this replica keeps for one writer, that is, for one start of one node.
#[derive(Debug, Clone)]
pub(super) struct WriterState {
    /// The node name and generation.
    pub(super) writer: Writer,
    /// A hash of `writer`, which is the same on all replicas.
    pub(super) writer_id_hash: u64,
    /// Whether `writer` has the highest generation that is known for its node name.
    pub(super) is_last_generation: bool,
    /// The sequence numbers of this writer's writes that the replica has seen.
    pub(super) seen: SeenSequences,
    /// The last time that `seen` was updated.
    pub(super) seen_updated_at: Instant,
    /// Whether a sync request has covered this writer only by a hash, instead of listing it, since `seen` was
    /// last updated.
    pub(super) is_omitted_from_sync_request: bool,
    /// The highest sequence number of this writer whose tombstone may have been purged. A peer that is
    /// missing any write up to this number may have missed a delete, and so may still store the deleted
    /// value.
    pub(super) tombstones_purged_up_to: u32,
}

impl WriterState {
    /// Returns a hash of the writer ID and the sequence numbers seen from it, or 0 if none have been seen.
    pub(super) fn hash(&self) -> u64 {
        self.seen.hash(self.writer_id_hash)
    }
}

impl CausalContext {
    /// Returns a hash of the writer's node name and generation.
    pub(super) fn writer_id_hash(writer: &Writer) -> u64 {
        part(writer.node.as_str(), &[writer.generation.0])
    }

    /// Returns the number of known writer IDs.
    pub(super) fn writer_count(&self) -> u32 {
        self.writers.len() as u32
    }

    /// Returns the local index of `writer`. Assigns the next free index if `writer` is new.
    pub(super) fn intern_writer(&mut self, writer: &Writer) -> u32 {
        if let Some(id) = self.index_by_writer.get(writer) {
            return *id;
        }
        let id = self.writers.len() as u32;
        let identity = Self::writer_id_hash(writer);
        let last = self.latest_writer_index_by_node.get(&writer.node).copied();
        let is_last_generation = last.is_none_or(|last| self.writer(last).generation < writer.generation);
        if is_last_generation {
            self.latest_writer_index_by_node.insert(writer.node.clone(), id);
            last.into_iter().for_each(|last| self.writers[last as usize].is_last_generation = false);
        }
        let writer = writer.clone();
        let seen = NOTHING.clone();
        let seen_at = Instant::ZERO;
        let is_omitted_from_request = false;
        self.writers.push(WriterState {
            writer,
            writer_id_hash: identity,
            is_last_generation,
            seen,
            seen_updated_at: seen_at,
            is_omitted_from_sync_request: is_omitted_from_request,
            tombstones_purged_up_to: 0,
        });
        self.index_by_writer.insert(self.writer(id).clone(), id);
        id
    }

    /// Returns the local index of `writer`, or `None` if `writer` is unknown.
    pub(super) fn index_of(&self, writer: &Writer) -> Option<u32> {
        self.index_by_writer.get(writer).copied()
    }

    /// Returns the highest known generation of `node`.
    pub(super) fn last_generation(&self, node: &NodeId) -> Option<Generation> {
        self.latest_writer_index_by_node.get(node).map(|id| self.writer(*id).generation)
    }

    /// Returns the state of the writer with the local index `id`.
    pub(super) fn get(&self, id: u32) -> &WriterState {
        &self.writers[id as usize]
    }

    /// Returns the node name and generation of the writer with the local index `id`.
    pub(super) fn writer(&self, id: u32) -> &Writer {
        &self.get(id).writer
    }

    /// Returns the local index and the state of every known writer.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, &WriterState)> {
        (0..).zip(&self.writers)
    }

    /// Returns `true` if the write `dot` has been seen in the key range that contains the entry key `entry_key`.
    pub(super) fn contains(&self, dot: Dot, entry_key: &EntryKey) -> bool {
        self.get(dot.writer).seen.at_entry_key(entry_key.as_str()).contains(dot.sequence)
    }

    /// Records that a sync request does not list the writers with the local indexes `ids`.
    pub(super) fn mark_omitted_from_request(&mut self, ids: &[u32]) {
        ids.iter().for_each(|id| self.writers[*id as usize].is_omitted_from_sync_request = true);
    }

    /// Returns `true` if a sync request has omitted writer `id` since the last `update_seen` for that writer.
    pub(super) fn is_omitted_from_sync_request(&self, id: u32) -> bool {
        self.writers[id as usize].is_omitted_from_sync_request
    }

    /// Calls `record` to modify the sequence numbers seen from writer `id`, and updates the cached hash and
    /// write count.
    pub(super) fn update_seen(&mut self, id: u32, now: Instant, record: impl FnOnce(&mut SeenSequences)) {
        if let Some(updated) = &mut self.updated_writers
            && updated.last() != Some(&id)
        {
            updated.push(id);
        }
        let known = &mut self.writers[id as usize];
        known.seen_updated_at = now;
        known.is_omitted_from_sync_request = false;
        self.hash ^= known.hash();
        self.write_count -= known.seen.write_count();
        record(&mut known.seen);
        self.hash ^= known.hash();
        self.write_count += known.seen.write_count();
    }

    /// Starts to track which writers `update_seen` updates. All known writers count as updated.
    pub(super) fn start_tracking_updated_writers(&mut self) {
        self.updated_writers = Some((0..self.writer_count()).collect());
    }

    /// Returns the local index of a writer that has been updated, and stops listing it.
    pub(super) fn pop_updated_writer(&mut self) -> Option<u32> {
        self.updated_writers.as_mut()?.pop()
    }

    /// Records that the tombstone `dot` has been purged from this store. Unlike
    /// `note_tombstones_purged_up_to`, this also works for an unconfirmed write, whose sequence number is not
    /// in the causal context.
    pub(super) fn note_tombstone_purged(&mut self, dot: Dot) {
        let purged = &mut self.writers[dot.writer as usize].tombstones_purged_up_to;
        *purged = dot.sequence.max(*purged);
    }

    /// Records that the tombstones of writer `id` with sequence numbers up to `upto` may have been purged.
    /// `upto` is capped at the highest sequence number seen from that writer.
    pub(super) fn note_tombstones_purged_up_to(&mut self, id: u32, upto: u32) {
        let WriterState { tombstones_purged_up_to, seen, .. } = &mut self.writers[id as usize];
        *tombstones_purged_up_to = upto.min(seen.highest_sequence()).max(*tombstones_purged_up_to);
    }

    /// Returns the total number of writes seen.
    pub(super) fn write_count(&self) -> u64 {
        self.write_count
    }

    /// Returns a hash of the causal context. Replicas that have seen the same writes have the same hash.
    pub(super) fn hash(&self) -> u64 {
        self.hash
    }

    /// Returns a hash of `dot` that is the same on all replicas.
    pub(super) fn hash_dot(&self, dot: Dot) -> u64 {
        chain(self.get(dot.writer).writer_id_hash, u64::from(dot.sequence))
    }

    /// Compares two dots in an order that is the same on all replicas.
    pub(super) fn compare(&self, a: Dot, b: Dot) -> Ordering {
        let writer = |dot: Dot| &self.get(dot.writer).writer;
        writer(a).cmp(writer(b)).then(a.sequence.cmp(&b.sequence))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use alloc::collections::BTreeSet;
    use alloc::string::ToString;

    /// Checks the operations of `SeenSequences` against a reference model that has one `BTreeSet` of sequence
    /// numbers for each key range.
    #[test]
    fn key_range_operations_match_the_model() {
        let mut rng = Rng::new(1);
        let entry_keys = ["", "a", "b", "c", "d"];
        for _ in 0..500 {
            let mut draw = || {
                let mut seen = SeenSequences::default();
                let mut sets = [const { BTreeSet::new() }; 5];
                for _ in 0..rng.below(6) {
                    let number = 1 + rng.below(5) as u32;
                    let start = rng.below(5) as usize;
                    let end = 1 + rng.below(5) as usize;
                    let runs = [(number, number + 1)].into_iter().collect();
                    if start < end {
                        seen.join(
                            &SeenSequences { first_key_range: runs, later_key_ranges: Vec::new() },
                            entry_keys[start],
                            entry_keys.get(end).copied(),
                        );
                        sets[start..end].iter_mut().for_each(|set| set.extend([number, number + 1]));
                    }
                }
                (seen, sets)
            };
            let (a, in_a) = draw();
            let (b, in_b) = draw();
            let numbers =
                |runs: &SequenceSet| -> BTreeSet<u32> { runs.iter().flat_map(|(a, b)| a..=b).collect() };
            for n in 0..5 {
                assert_eq!(numbers(a.at_entry_key(entry_keys[n])), in_a[n]);
                let rest = (n..5).flat_map(|n| &in_a[n] - &in_b[n]).collect::<BTreeSet<u32>>();
                assert_eq!(numbers(&a.without(&b, entry_keys[n])), rest);
            }
            let start = rng.below(5) as usize;
            let end = 1 + rng.below(5) as usize;
            let mut joined = a.clone();
            let end_text = entry_keys.get(end).map(ToString::to_string);
            joined.join(
                &b.restricted_to_keys(entry_keys[start], end_text.as_deref()),
                entry_keys[start],
                end_text.as_deref(),
            );
            for n in 0..5 {
                let within = (start..end).contains(&n);
                let expected = if within { &in_a[n] | &in_b[n] } else { in_a[n].clone() };
                assert_eq!(numbers(joined.at_entry_key(entry_keys[n])), expected);
            }
            assert!(
                joined.later_key_ranges.windows(2).all(|pair| pair[0].sequences != pair[1].sequences),
                "adjacent ranges differ"
            );
        }
    }
}
