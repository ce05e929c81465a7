//! A reference model that computes the expected contents of a store from the writes that it has seen. It
//! evaluates the documented semantics on the ledger and shares no merge logic with the store.
//!
//! - A write is live unless the store has also seen a write that supersedes it, that is, one whose writer had
//!   seen it.
//! - A register reads the unexpired live write with the latest timestamp. The greater dot breaks a tie.
//! - In a set, an add wins over a concurrent remove.
//! - A counter is the sum of the increments that no delete had seen.
//!
//! Garbage collection relaxes these rules. If a writer had already purged a tombstone, its write does not
//! carry that tombstone in its causal context. The deleted value may then be read next to the new write until
//! the tombstone itself arrives. The same applies to a value that had expired only by the writer's clock, and
//! to the values that it had replaced.

use super::bits::BitSet;
use super::ledger::{AcceptedWrite, WriteEffect, WriteLedger};
use rumormill_core::store::{Key, Kind, Reading, Store, Value};
use rumormill_core::{Duration, Instant, Writer};
use std::collections::{BTreeMap, BTreeSet};

/// A difference between a store and the reference model, with its description.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Mismatch {
    /// A write that has been neither overwritten nor deleted is not readable.
    Lost(String),
    /// A value is readable although it was deleted or never written.
    Resurrected(String),
    /// A counter has the wrong sum.
    Miscounted(String),
}

/// The simulated time at which a store is read (`now`), and how much earlier or later than expected a value
/// may expire (`expiry_tolerance`).
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadTime {
    pub(crate) now: Instant,
    pub(crate) expiry_tolerance: Duration,
}

/// Compares the entries that a store has under `key` with the reference model.
///
/// The model is first evaluated strictly, and then allowing for writers that had purged tombstones and
/// expired values. A mismatch is returned only if both evaluations find one.
pub(crate) fn compare_with_model(
    ledger: &WriteLedger,
    (key, writes): (&Key, &[u32]),
    seen_writes: &BitSet,
    store: &Store,
    read_time: ReadTime,
) -> Option<Mismatch> {
    let all: BTreeMap<u32, &AcceptedWrite> =
        writes.iter().map(|&at| (at, &ledger.writes()[at as usize])).collect();
    let seen_by_store = all
        .iter()
        .filter(|(at, _)| seen_writes.contains(**at as usize))
        .map(|(at, write)| (*at, *write))
        .collect();
    let key_writes =
        KeyWrites { all_by_ledger_index: all, seen_by_store, allows_collected_tombstones: false };
    let readings: Vec<Reading<'_>> = store.get(key).collect();
    let mismatch = key_writes.find_mismatch(&readings, read_time)?;
    let lenient = KeyWrites { allows_collected_tombstones: true, ..key_writes };
    lenient.find_mismatch(&readings, read_time).map(|_| mismatch)
}

/// All writes to one key, and those that a store has seen.
struct KeyWrites<'a> {
    all_by_ledger_index: BTreeMap<u32, &'a AcceptedWrite>,
    seen_by_store: BTreeMap<u32, &'a AcceptedWrite>,
    /// Whether the comparison allows for writes that do not supersede an older value, because their writer
    /// had already purged the relevant tombstone or expired value.
    allows_collected_tombstones: bool,
}

impl<'a> KeyWrites<'a> {
    fn find_mismatch(&self, readings: &[Reading<'_>], read_time: ReadTime) -> Option<Mismatch> {
        let of = |kind: Kind| readings.iter().find(|reading| reading.kind() == kind);
        self.register_mismatch(of(Kind::Register), read_time)
            .or_else(|| self.multi_value_mismatch(of(Kind::MultiValue)))
            .or_else(|| self.set_mismatch(of(Kind::Set)))
            .or_else(|| self.counter_mismatch(of(Kind::Counter)))
    }

    /// Returns `true` if the write `by` supersedes the write with index `at`.
    fn supersedes(&self, by: &AcceptedWrite, at: u32) -> bool {
        let is_silent = |(number, gone): (&u32, &&AcceptedWrite)| {
            let not_yet =
                || gone.causal_context.contains(at as usize) && !self.seen_by_store.contains_key(number);
            // The writer of `by` may have purged a value that had expired by its own clock. Other nodes may
            // not have expired that value yet, so `by` does not count as superseding it.
            by.collected_tombstones.contains(*number as usize)
                && gone.entry_key == by.entry_key
                && (not_yet() || (gone.effect != WriteEffect::Deleted && *number == at))
        };
        by.causal_context.contains(at as usize)
            && !(self.allows_collected_tombstones && self.all_by_ledger_index.iter().any(is_silent))
    }

    /// Returns the writes of the given kind that the store has seen and that no other seen write supersedes.
    fn live_writes(&self, kind: Kind) -> impl Iterator<Item = &'a AcceptedWrite> {
        let same = |a: &AcceptedWrite, b: &AcceptedWrite| a.entry_key == b.entry_key;
        let is_live = move |(at, write): &(&u32, &&'a AcceptedWrite)| {
            write.entry_key.kind() == kind
                && !self.seen_by_store.values().any(|by| same(write, by) && self.supersedes(by, **at))
        };
        self.seen_by_store.iter().filter(is_live).map(|(_, write)| *write)
    }

    fn register_mismatch(&self, found: Option<&Reading<'_>>, read_time: ReadTime) -> Option<Mismatch> {
        let written = self.live_writes(Kind::Register).filter_map(|write| match &write.effect {
            WriteEffect::Wrote { value, stamp, ends } => Some((*stamp, &write.dot, value, *ends)),
            _ => None,
        });
        let written: Vec<_> = written.collect();
        let is_close =
            |at: Instant| at.since(read_time.now).max(read_time.now.since(at)) <= read_time.expiry_tolerance;
        if written.iter().any(|(.., ends)| ends.is_some_and(is_close)) {
            return None;
        }
        // An expired value does not hide concurrent writes.
        let lasting = written.iter().filter(|(.., ends)| ends.is_none_or(|at| at > read_time.now));
        let latest = lasting.max_by_key(|(stamp, dot, ..)| (*stamp, *dot));
        let found = found.and_then(|reading| match reading {
            Reading::Register { value, author, .. } => Some((*value, *author)),
            _ => None,
        });
        match (found, latest) {
            (None, None) => None,
            (Some((found, _)), None) => {
                Some(Mismatch::Resurrected(format!("is {found:?}, expected no value")))
            }
            (None, Some((_, dot, value, _))) => {
                Some(Mismatch::Lost(format!("has no value, expected {value:?} from {}", dot.writer.node)))
            }
            (Some((found, author)), Some((_, dot, value, _))) => (found != *value || *author != dot.writer)
                .then(|| {
                    let is = &author.node;
                    let should = &dot.writer.node;
                    Mismatch::Lost(format!("is {found:?} from {is}, expected {value:?} from {should}"))
                }),
        }
    }

    fn multi_value_mismatch(&self, found: Option<&Reading<'_>>) -> Option<Mismatch> {
        let mut expected: Vec<(&Value, &Writer)> = Vec::new();
        for write in self.live_writes(Kind::MultiValue) {
            if let WriteEffect::Wrote { value, .. } = &write.effect {
                expected.push((value, &write.dot.writer));
            }
        }
        let mut found = match found {
            Some(Reading::MultiValue { values }) => values.clone(),
            _ => Vec::new(),
        };
        expected.sort();
        found.sort();
        if expected == found {
            return None;
        }
        let describe = |values: &[(&Value, &Writer)]| {
            let each = values.iter().map(|(value, writer)| format!("{value:?} from {}", writer.node));
            if values.is_empty() { "nothing".into() } else { each.collect::<Vec<_>>().join(" and ") }
        };
        let text = format!("contains {}, expected {}", describe(&found), describe(&expected));
        let lost = expected.iter().any(|value| !found.contains(value));
        Some(if lost { Mismatch::Lost(text) } else { Mismatch::Resurrected(text) })
    }

    fn set_mismatch(&self, found: Option<&Reading<'_>>) -> Option<Mismatch> {
        let added = self.live_writes(Kind::Set).filter(|write| write.effect == WriteEffect::Added);
        let expected: BTreeSet<Value> = added.filter_map(|write| write.entry_key.element()).collect();
        let found: BTreeSet<Value> = match found {
            Some(Reading::Set { elements }) => elements.iter().cloned().collect(),
            _ => BTreeSet::new(),
        };
        let lost = expected.difference(&found).next();
        let resurrected = found.difference(&expected).next();
        lost.map(|element| {
            Mismatch::Lost(format!("is missing the element {element:?}, which was not removed"))
        })
        .or(resurrected.map(|element| {
            Mismatch::Resurrected(format!(
                "contains the element {element:?}, which was removed or never added"
            ))
        }))
    }

    /// Compares a counter with its expected value: the sum of the increments that the store has seen,
    /// excluding those removed by a delete that it has also seen.
    fn counter_mismatch(&self, found: Option<&Reading<'_>>) -> Option<Mismatch> {
        let seen_by_store =
            || self.seen_by_store.iter().filter(|(_, write)| write.entry_key.kind() == Kind::Counter);
        let is_deleted = |at: u32, write: &AcceptedWrite| {
            let mut deletes = seen_by_store()
                .filter(|(_, by)| by.effect == WriteEffect::Deleted && by.entry_key == write.entry_key);
            deletes.any(|(_, by)| self.supersedes(by, at))
        };
        let increments = seen_by_store().filter_map(|(at, write)| match write.effect {
            WriteEffect::Counted(by) if !is_deleted(*at, write) => Some(i128::from(by)),
            _ => None,
        });
        let expected = increments.reduce(|sum, by| sum + by);
        let found = match found {
            Some(Reading::Counter { sum }) => Some(i128::from(*sum)),
            _ => None,
        };
        match (found, expected) {
            (found, expected) if found == expected => None,
            (Some(sum), None) => Some(Mismatch::Resurrected(format!("is {sum}, expected a deleted counter"))),
            (None, Some(expected)) => {
                Some(Mismatch::Miscounted(format!("has no value, expected {expected}")))
            }
            (found, expected) => Some(Mismatch::Miscounted(format!("is {found:?}, expected {expected:?}"))),
        }
    }
}
