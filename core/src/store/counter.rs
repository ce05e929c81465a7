//! Counters that stay exact when increments and deletes are concurrent.
//!
//! Each writer has its own entry, called its share. A *run* is a series of increments by that writer,
//! identified by the sequence number of the first one. Each increment replaces the previous write with the
//! new total of the run.
//!
//! A delete replaces all writes in a share, and records the total that it removed from each run. This is
//! needed because a concurrent increment carries the total of the whole run. For example, if a delete removes
//! a total of 10 while the writer concurrently adds 2, the share contains a total of 12 and a removed amount
//! of 10, and reads 2. (The problem is described by Baquero, Almeida and Lerche, "The Problem with Embedded
//! CRDT Counters", 2016.)
//!
//! The owner of a share knows all of its increments, so it confirms a delete by replacing the removed amounts
//! with a plain tombstone. If that writer no longer exists, the amounts are kept for 30 days by default. An
//! increment that arrives after that may be overcounted, and replicas may then disagree.

use super::runs::Runs;
use super::write::{Content, TAKEN_MAX, Taken, Write};
use crate::sort::sort_by;
use alloc::vec::Vec;

/// Returns the value of one writer's share, or `None` if it has no live increments.
pub(super) fn read(entry: &[Write]) -> Option<i64> {
    let taken = taken(entry);
    let shares = totals(entry).filter_map(|run| match find(&taken, run.start) {
        Some(taken) if taken.last >= run.last => None,
        Some(taken) => Some(Taken { last: 0, total: run.total.saturating_sub(taken.total), ..run }),
        None => Some(Taken { last: 0, ..run }),
    });
    // A run appears twice if two nodes concurrently restored a write that a third had lost. Count it once.
    latest(shares.collect()).iter().map(|run| run.total).reduce(i64::saturating_add)
}

/// Returns the live totals, in the form in which a delete would record them.
fn totals(entry: &[Write]) -> impl Iterator<Item = Taken> {
    entry.iter().filter_map(|write| match write.content {
        Content::Total { start, total } => Some(Taken { start, last: write.dot.sequence, total }),
        _ => None,
    })
}

/// Returns the amount removed from each run. A run has a single writer, so the delete that saw the later
/// increment also saw everything that any other delete saw.
fn taken(entry: &[Write]) -> Vec<Taken> {
    let mut all = Vec::new();
    for write in entry {
        if let Content::Taken(taken) = &write.content {
            all.extend_from_slice(taken);
        }
    }
    latest(all)
}

/// Keeps only the latest record of each run, and sorts the records by run.
#[inline(never)]
fn latest(mut all: Vec<Taken>) -> Vec<Taken> {
    sort_by(&mut all, |a, b| (a.start, a.last, a.total).cmp(&(b.start, b.last, b.total)));
    all.dedup_by(|next, kept| {
        let is_same = next.start == kept.start;
        if is_same {
            *kept = *next;
        }
        is_same
    });
    all
}

fn find(runs: &[Taken], start: u32) -> Option<&Taken> {
    runs.binary_search_by_key(&start, |run| run.start).ok().map(|at| &runs[at])
}

/// Returns the tombstone that deletes the whole share.
///
/// A run is omitted if its writer has started a later run and `seen` contains all writes in between, because
/// no more of its increments can arrive.
pub(super) fn take(entry: &[Write], seen: &Runs) -> Content {
    let mut all = taken(entry);
    all.extend(totals(entry));
    let all = latest(all);
    let is_over =
        |start: u32, next: u32| [(start, next)].into_iter().collect::<Runs>().without(seen).is_empty();
    let is_open = |n: &usize| all.get(n + 1).is_none_or(|next| !is_over(all[*n].start, next.start));
    Content::Taken((0..all.len()).filter(is_open).take(TAKEN_MAX).map(|n| all[n]).collect())
}

/// Returns `true` if `taken` applies to a total that is still in `entry`.
pub(super) fn is_needed(taken: &[Taken], entry: &[Write]) -> bool {
    let taken = latest(taken.to_vec());
    totals(entry).any(|run| find(&taken, run.start).is_some())
}
