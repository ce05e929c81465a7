//! The ranges of time to which a prefix cannot be rolled back, and the nearest times to which it can.

use super::coverage::{CoverageError, HistoryCoverage};
use super::error::{HistoryError, UsableTimes};
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::{Instant, NodeId};
use std::ops::Range;

/// The reason that a rollback to some time is refused.
#[derive(Debug)]
pub(super) enum RefusalCause {
    /// Records of this key or prefix have been evicted.
    Evicted(String),
    /// The node was or may have been missing an old write. See [`HistoryError::Behind`].
    Behind(NodeId),
}

/// The obstacles to one rollback.
#[derive(Debug, Default)]
pub(super) struct RollbackObstacles {
    /// The target in history time, if it has one.
    target_time: Option<Instant>,
    refused_ranges: Vec<Range<Instant>>,
    /// The first cause whose range contains the target.
    cause: Option<RefusalCause>,
}

impl RollbackObstacles {
    pub(super) fn new(target: Option<Instant>) -> Self {
        Self { target_time: target, ..Self::default() }
    }

    /// Refuses the times in `range`.
    pub(super) fn refuse_range(&mut self, range: Range<Instant>, cause: impl FnOnce() -> RefusalCause) {
        if range.is_empty() {
            return;
        }
        if self.target_time.is_some_and(|target| range.contains(&target)) {
            self.cause.get_or_insert_with(cause);
        }
        self.refused_ranges.push(range);
    }

    /// Fails if a rollback to `to_us` is refused.
    pub(super) fn check(mut self, coverage: &HistoryCoverage, to_us: u64) -> Result<(), HistoryError> {
        let resolved = coverage.resolve_wall_time(to_us);
        let cause = self.cause.take();
        if resolved.is_ok() && self.target_time.is_some() && cause.is_none() {
            return Ok(());
        }
        let usable = self.usable_times(coverage, to_us);
        Err(match (resolved, cause) {
            (Err(CoverageError::TooOld), _) => HistoryError::TooOld {
                since_us: usable.later_us.unwrap_or(coverage.recorded_since_us()),
                usable,
            },
            (Err(CoverageError::Ambiguous), _) => HistoryError::AmbiguousTime { usable },
            (Err(CoverageError::Unrecorded), _) | (Ok(_), None) => HistoryError::Unrecorded { usable },
            (Ok(_), Some(RefusalCause::Evicted(key))) => HistoryError::Gap { key, usable },
            (Ok(_), Some(RefusalCause::Behind(writer))) => HistoryError::Behind { writer, usable },
        })
    }

    /// Returns the accepted times that are nearest to `to_us`. Each lies at the edge of a period or an obstacle.
    fn usable_times(self, coverage: &HistoryCoverage, to_us: u64) -> UsableTimes {
        let ranges = merge_ranges(self.refused_ranges);
        let range_edges = ranges.iter().flat_map(|range| [range.start, range.end]);
        let edges_us =
            range_edges.filter_map(|edge| coverage.to_wall_us(edge)).chain(coverage.period_boundaries_us());
        let mut candidates: Vec<u64> =
            edges_us.flat_map(|edge_us| [edge_us.saturating_sub(1), edge_us]).collect();
        sort(&mut candidates);
        let now_us = coverage.unstepped_wall_us_at(coverage.now());
        let is_usable = |wall_us: &u64| {
            let Ok(time) = coverage.resolve_wall_time(*wall_us) else { return false };
            let next = ranges.partition_point(|range| range.end <= time);
            *wall_us <= now_us && ranges.get(next).is_none_or(|range| time < range.start)
        };
        let (earlier, later) = candidates.split_at(candidates.partition_point(|wall_us| *wall_us < to_us));
        UsableTimes {
            earlier_us: earlier.iter().copied().rfind(is_usable),
            later_us: later.iter().copied().find(is_usable),
        }
    }
}

/// Returns the union of `ranges` as disjoint ranges in order.
fn merge_ranges(mut ranges: Vec<Range<Instant>>) -> Vec<Range<Instant>> {
    sort_by(&mut ranges, |a, b| a.start.cmp(&b.start));
    let mut merged: Vec<Range<Instant>> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => merged.push(range),
        }
    }
    merged
}
