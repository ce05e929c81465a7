//! Counters that stay exact when increments and deletes are concurrent.
//!
//! Each writer (one start of one node) keeps its subtotal of a counter in a separate entry, called its
//! *share*. A *run* is a series of increments by that writer, identified by the sequence number of the first
//! increment. Each increment replaces the previous write with the new total of the run.
//!
//! A delete replaces all writes in a share with a tombstone that records the total removed from each run. The
//! removed amount is needed because a concurrent increment carries the total of the whole run, including the
//! deleted increments. For example, suppose that a delete removes a total of 10 while the writer concurrently
//! adds 2. The share then contains a total of 12 and a removed amount of 10, and its value is 2. (The problem
//! is described by Baquero, Almeida and Lerche, "The Problem with Embedded CRDT Counters", 2016.)
//!
//! The writer that owns a share has seen all of its own increments, so it knows when no more can arrive. It
//! then confirms the delete by replacing the removed amounts with a plain tombstone. If that writer no longer
//! exists, the amounts are kept for 30 days by default. An increment that arrives after that may be
//! overcounted, and replicas may then disagree.

use super::runs::SequenceSet;
use super::write::{Content, TAKEN_MAX, Taken, Write};
use crate::sort::sort_by;
use alloc::vec::Vec;

/// Returns the counter subtotal in `entry`, less any deleted amounts. Returns `None` if the entry has no
/// increments that survive the deletes.
pub(super) fn counter_subtotal(entry: &[Write]) -> Option<i64> {
    let taken = removed_amounts(entry);
    let shares = increment_series_totals(entry).filter_map(|run| match find_series(&taken, run.start) {
        Some(taken) if taken.last >= run.last => None,
        Some(taken) => Some(Taken { last: 0, total: run.total.saturating_sub(taken.total), ..run }),
        None => Some(Taken { last: 0, ..run }),
    });
    // If a node loses a counter total through corruption, two peers may both write it again. The same series
    // of increments then appears twice, so `latest_per_series` removes the duplicate.
    latest_per_series(shares.collect()).iter().map(|run| run.total).reduce(i64::saturating_add)
}

/// Returns the running total of each series of increments in `entry`, as the `Taken` record that a delete of
/// that series would store.
fn increment_series_totals(entry: &[Write]) -> impl Iterator<Item = Taken> {
    entry.iter().filter_map(|write| match write.content {
        Content::Total { start, total } => Some(Taken { start, last: write.dot.sequence, total }),
        _ => None,
    })
}

/// Returns the amount that deletes have removed from each series of increments in `entry`.
///
/// If several deletes affect a series, only the delete that saw the latest increment counts. The increments
/// of a series are sequential, so that delete also covers all earlier increments.
fn removed_amounts(entry: &[Write]) -> Vec<Taken> {
    let mut all = Vec::new();
    for write in entry {
        if let Content::Taken(taken) = &write.content {
            all.extend_from_slice(taken);
        }
    }
    latest_per_series(all)
}

/// Keeps only the latest record for each series of increments, and sorts the records by the first sequence
/// number of their series.
#[inline(never)]
fn latest_per_series(mut all: Vec<Taken>) -> Vec<Taken> {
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

fn find_series(runs: &[Taken], start: u32) -> Option<&Taken> {
    runs.binary_search_by_key(&start, |run| run.start).ok().map(|at| &runs[at])
}

/// Returns a tombstone that deletes all increments in the counter entry `entry`, and records the amount
/// removed from each series of increments.
///
/// A series is omitted if none of its increments can still arrive. That is the case if its writer has started
/// a later series, and `seen` contains all sequence numbers in between.
pub(super) fn counter_tombstone(entry: &[Write], seen: &SequenceSet) -> Content {
    let mut all = removed_amounts(entry);
    all.extend(increment_series_totals(entry));
    let all = latest_per_series(all);
    let is_over =
        |start: u32, next: u32| [(start, next)].into_iter().collect::<SequenceSet>().without(seen).is_empty();
    let is_open = |n: &usize| all.get(n + 1).is_none_or(|next| !is_over(all[*n].start, next.start));
    Content::Taken((0..all.len()).filter(is_open).take(TAKEN_MAX).map(|n| all[n]).collect())
}

/// Returns `true` if a removed amount in `taken` must still be subtracted from a counter total in `entry`.
pub(super) fn is_removed_amount_needed(taken: &[Taken], entry: &[Write]) -> bool {
    let taken = latest_per_series(taken.to_vec());
    increment_series_totals(entry).any(|run| find_series(&taken, run.start).is_some())
}
