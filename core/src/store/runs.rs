//! A set of sequence numbers, stored as intervals of consecutive numbers, called *runs*.
//!
//! The set records which writes of one writer have been seen. It is usually a single interval from 1 to the
//! latest write. Gaps appear when writes are lost or arrive out of order.

use crate::hash::chain;
use crate::sort::sort;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The highest sequence number of a write. A store that reaches it switches to a new writer ID, whose
/// sequence numbers start at 1 again.
pub const SEQUENCE_MAX: u32 = u32::MAX - 1;

/// A set of sequence numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SequenceSet {
    /// The intervals in ascending order. They neither overlap nor touch.
    intervals: Vec<Interval>,
    /// The XOR of the hashes of all intervals.
    hash: u64,
}

/// The consecutive sequence numbers `first..=last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Interval {
    first: u32,
    last: u32,
}

impl SequenceSet {
    /// The empty set.
    pub(super) const EMPTY: Self = Self { intervals: Vec::new(), hash: 0 };

    /// Returns `true` if the set contains `sequence`.
    pub(super) fn contains(&self, sequence: u32) -> bool {
        let at = self.intervals.partition_point(|run| run.last < sequence);
        self.intervals.get(at).is_some_and(|run| run.first <= sequence)
    }

    /// Returns `true` if the set is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.intervals.is_empty()
    }

    /// Returns the number of intervals of consecutive sequence numbers. Use `sequence_count` for the number of
    /// sequence numbers.
    pub(super) fn interval_count(&self) -> usize {
        self.intervals.len()
    }

    /// Returns the smallest sequence number in the set.
    pub(super) fn first(&self) -> Option<u32> {
        self.intervals.first().map(|run| run.first)
    }

    /// Returns the largest sequence number in the set.
    pub(super) fn last(&self) -> Option<u32> {
        self.intervals.last().map(|run| run.last)
    }

    /// Returns how many sequence numbers the set contains.
    pub(super) fn sequence_count(&self) -> u64 {
        self.intervals.iter().map(|run| u64::from(run.last - run.first) + 1).sum()
    }

    /// Returns the first and last sequence number of each interval, in ascending order.
    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (u32, u32)> {
        self.intervals.iter().map(|run| (run.first, run.last))
    }

    /// Returns a hash of the set. Equal sets have equal hashes.
    pub(super) fn hash(&self) -> u64 {
        self.hash
    }

    /// Adds the sequence numbers `first..=last`.
    pub(super) fn insert(&mut self, first: u32, last: u32) {
        let from = self.intervals.partition_point(|run| run.last < first.saturating_sub(1));
        let upto = self.intervals.partition_point(|run| run.first <= last.saturating_add(1));
        let touching = &self.intervals[from..upto];
        let mut joined = Interval { first, last };
        for run in touching {
            joined.first = joined.first.min(run.first);
            joined.last = joined.last.max(run.last);
        }
        self.hash =
            touching.iter().fold(self.hash, |hash, run| hash ^ hash_interval(*run)) ^ hash_interval(joined);
        if touching.len() == 1 {
            self.intervals[from] = joined;
        } else {
            self.intervals.splice(from..upto, [joined]);
        }
    }

    /// Adds all sequence numbers in `other`.
    pub(super) fn join(&mut self, other: &Self) {
        match other.intervals[..] {
            [] => return,
            [Interval { first, last }] => return self.insert(first, last),
            _ => {}
        }
        self.insert_intervals(other.iter().collect());
    }

    /// Adds the inclusive intervals of sequence numbers in `runs`, which may be in any order.
    #[inline(never)]
    pub(super) fn insert_intervals(&mut self, mut runs: Vec<(u32, u32)>) {
        runs.extend(core::mem::take(self).iter());
        sort(&mut runs);
        *self = runs.into_iter().collect();
    }

    /// Returns the sequence numbers that are in `self` but not in `other`.
    pub(super) fn without(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for &Interval { first, last } in &self.intervals {
            let mut next = first;
            let from = other.intervals.partition_point(|run| run.last < first);
            for run in other.intervals[from..].iter().take_while(|run| run.first <= last) {
                if run.first > next {
                    rest.insert(next, run.first - 1);
                }
                next = run.last + 1;
            }
            if next <= last {
                rest.insert(next, last);
            }
        }
        rest
    }
}

impl FromIterator<(u32, u32)> for SequenceSet {
    fn from_iter<I: IntoIterator<Item = (u32, u32)>>(runs: I) -> Self {
        let mut set = Self::default();
        runs.into_iter().for_each(|(first, last)| set.insert(first, last));
        set
    }
}

fn hash_interval(Interval { first, last }: Interval) -> u64 {
    chain(u64::from(first), u64::from(last))
}

/// Encodes each interval of sequence numbers as a pair: its distance from the end of the previous interval,
/// and its length minus one.
impl Serialize for SequenceSet {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        let mut before = 0;
        s.collect_seq(self.intervals.iter().map(|Interval { first, last }| {
            let pair = (first - before, last - first);
            before = *last;
            pair
        }))
    }
}

impl<'de> Deserialize<'de> for SequenceSet {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let pairs = Vec::<(u32, u32)>::deserialize(d)?;
        let mut before = 0_u32;
        let decode_interval = |(gap, more): (u32, u32)| {
            // Reject an interval that touches or overlaps the previous interval. A valid encoding combines
            // such intervals.
            let first = before.checked_add(gap).filter(|first| *first > before + u32::from(before > 0));
            let last = first.and_then(|first| first.checked_add(more)).filter(|last| *last <= SEQUENCE_MAX);
            let (Some(first), Some(last)) = (first, last) else {
                return Err(de::Error::custom("sequence numbers must be ascending and in range"));
            };
            before = last;
            Ok(Interval { first, last })
        };
        // Collecting reuses the allocation of `pairs`, which can be large.
        let runs = pairs.into_iter().map(decode_interval).collect::<Result<Vec<_>, D::Error>>()?;
        let hash = runs.iter().fold(0, |hash, run| hash ^ hash_interval(*run));
        Ok(Self { intervals: runs, hash })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use alloc::collections::BTreeSet;

    /// Checks the operations of `SequenceSet` against a `BTreeSet`. The sequence numbers are small, so that
    /// intervals often merge and split.
    #[test]
    fn set_operations_match_btree_set() {
        let mut rng = Rng::new(1);
        for _ in 0..300 {
            let mut draw = || {
                let mut runs = SequenceSet::default();
                let mut set = BTreeSet::new();
                for _ in 0..rng.below(8) {
                    let first = 1 + rng.below(24) as u32;
                    let last = first + rng.below(4) as u32;
                    runs.insert(first, last);
                    set.extend(first..=last);
                }
                (runs, set)
            };
            let (a, in_a) = draw();
            let (b, in_b) = draw();
            let numbers =
                |runs: &SequenceSet| -> BTreeSet<u32> { runs.iter().flat_map(|(a, b)| a..=b).collect() };
            assert_eq!(numbers(&a), in_a);
            assert!((0..40).all(|n| a.contains(n) == in_a.contains(&n)));
            assert_eq!(numbers(&a.without(&b)), &in_a - &in_b);
            let mut joined = a.clone();
            joined.join(&b);
            assert_eq!(numbers(&joined), &in_a | &in_b);
            let again: SequenceSet = (&in_a | &in_b).into_iter().rev().map(|n| (n, n)).collect();
            assert_eq!(joined, again, "equal sets have equal runs and hashes");
            let bytes = postcard::to_vec(&joined).expect("encoding to memory does not fail");
            assert_eq!(postcard::from_bytes::<SequenceSet>(&bytes), Ok(joined));
        }
    }
}
