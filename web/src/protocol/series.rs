//! The data that the time bar's chart plots: periodic samples of the cluster's counters, reduced to display
//! resolution, and the operations applied to the cluster.

use crate::protocol::frame::Sample;
use crate::protocol::operation::TimedOperation;
use crate::protocol::operation::{Operation, is_write};

/// Maximum number of data points stored for the chart, which is twice the pixel width of a large screen.
/// Above this limit, every second point is dropped.
const SAMPLES_MAX: usize = 4_096;

/// Maximum number of past cluster operations, such as writes and crashes, that are stored for display in the
/// chart. Operations that change settings do not count towards this limit, and are never dropped.
const OPERATIONS_MAX: usize = 500;

/// The data that the time bar's chart plots: samples and applied operations, oldest first.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Series {
    samples: Vec<Sample>,
    operations: Vec<TimedOperation>,
    /// Whether downsampling keeps every sample at which the number of nodes with the latest write changes.
    keeps_steps: bool,
}

impl Series {
    /// Creates a series that never drops a sample at which the number of nodes with the latest write changes.
    /// It is intended for runs with few writes.
    pub fn with_steps() -> Self {
        Self { keeps_steps: true, ..Self::default() }
    }

    /// Appends samples and operations.
    pub fn extend(&mut self, samples: &[Sample], operations: &[TimedOperation]) {
        if !operations.is_empty() {
            self.operations.extend_from_slice(operations);
            self.forget_operations();
        }
        self.samples.extend_from_slice(samples);
        if self.samples.len() > SAMPLES_MAX {
            self.downsample();
        }
    }

    /// Drops every second sample, but keeps the newest. It also keeps the samples at which a write starts and
    /// finishes propagating, because their difference gives the traffic for that write.
    fn downsample(&mut self) {
        let mut writes =
            self.operations.iter().filter(|TimedOperation { operation, .. }| is_write(operation)).peekable();
        let count = self.samples.len();
        let mut at = 0;
        let mut informed = 0;
        let mut written_us = None;
        self.samples.retain(|sample| {
            at += 1;
            let is_step = std::mem::replace(&mut informed, sample.informed) != sample.informed;
            let mut is_bound =
                written_us.take_if(|us| *us < sample.at_us && sample.informed == sample.up).is_some();
            while let Some(write) = writes.next_if(|write| write.at_us <= sample.at_us) {
                written_us = Some(write.at_us);
                is_bound = true;
            }
            at % 2 == 1 || at == count || is_bound || (self.keeps_steps && is_step)
        });
    }

    /// Drops the oldest operations beyond `OPERATIONS_MAX`. Setting changes are always kept, because the
    /// current settings are computed from them. There are few of them, because the user makes them by hand.
    fn forget_operations(&mut self) {
        let passing = self
            .operations
            .iter()
            .filter(|TimedOperation { operation, .. }| !changes_setting(operation))
            .count();
        let mut too_many = passing.saturating_sub(OPERATIONS_MAX);
        if too_many > 0 {
            self.operations.retain(|TimedOperation { operation, .. }| {
                let goes = too_many > 0 && !changes_setting(operation);
                too_many -= usize::from(goes);
                !goes
            });
        }
    }

    /// Returns a copy with only the samples and operations up to the time `us`.
    #[must_use]
    pub fn until(&self, us: u64) -> Self {
        let samples = &self.samples[..self.samples.partition_point(|sample| sample.at_us <= us)];
        let operations = &self.operations[..self.operations.partition_point(|timed| timed.at_us <= us)];
        Self { samples: samples.to_vec(), operations: operations.to_vec(), keeps_steps: self.keeps_steps }
    }

    pub fn samples(&self) -> &[Sample] {
        &self.samples
    }

    /// Returns the operations and their times.
    pub fn operations(&self) -> &[TimedOperation] {
        &self.operations
    }

    /// Returns the first chart samples at or after the times `from_us` and `to_us`. In long simulations they
    /// may be further from those times, because downsampling has dropped samples.
    pub fn around(&self, from_us: u64, to_us: u64) -> Option<(Sample, Sample)> {
        // If several samples have the same time, pick the first, which was taken before any operation at that
        // time.
        let last = self.samples.len().checked_sub(1)?;
        let before = self.samples.partition_point(|sample| sample.at_us < from_us).min(last);
        let after = self.samples.partition_point(|sample| sample.at_us < to_us).min(last);
        Some((self.samples[before], self.samples[after.max(before)]))
    }
}

/// Returns `true` if the operation changes a setting that stays in effect.
fn changes_setting(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Tune(_) | Operation::Network(_) | Operation::Zones { .. } | Operation::Move { .. }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Tuning;
    use rumormill_sim::Network;

    fn sample(at_ms: u64, messages: u64) -> Sample {
        Sample { at_us: at_ms * 1_000, messages, payload: messages / 2, ..Sample::default() }
    }

    #[test]
    fn long_run_keeps_shape_in_bounded_memory() {
        let mut series = Series::default();
        for at in 0..100_000 {
            series.extend(&[sample(at, at)], &[TimedOperation::new(at, Operation::Heal)]);
        }
        assert!(series.samples().len() <= SAMPLES_MAX);
        assert!(series.operations().len() == OPERATIONS_MAX);
        assert!(series.samples().is_sorted_by_key(|sample| sample.at_us));
        assert_eq!(series.samples()[0].at_us, 0);
        assert_eq!(series.samples().last().map(|sample| sample.at_us), Some(99_999_000));
    }

    #[test]
    fn write_cost_stays_exact_after_thinning() {
        let write = Operation::Write { node: 0, key: "k".into(), value: "v".into() };
        let mut series = Series::default();
        series.extend(&[], &[TimedOperation::new(101_000, write)]);
        for at in 0..50_000 {
            series.extend(&[Sample { informed: if at < 112 { 1 } else { 9 }, up: 9, ..sample(at, at) }], &[]);
        }
        assert_eq!(series.around(101_000, 112_000).map(|(a, b)| b.messages - a.messages), Some(11));
    }

    #[test]
    fn setting_changes_are_never_dropped() {
        let set = [
            TimedOperation::new(1, Operation::Tune(Tuning::default())),
            TimedOperation::new(3, Operation::Network(Network::default())),
        ];
        let mut series = Series::default();
        series.extend(&[], &[set[0].clone(), TimedOperation::new(2, Operation::Heal), set[1].clone()]);
        for at in 4..=2_000 {
            series.extend(&[], &[TimedOperation::new(at, Operation::Heal)]);
        }
        assert_eq!((&series.operations()[..2], series.operations().len()), (&set[..], OPERATIONS_MAX + 2));
        assert_eq!(
            series.operations()[2],
            TimedOperation::new(2_001 - OPERATIONS_MAX as u64, Operation::Heal),
            "the newest other operations are kept"
        );
        assert_eq!(series.until(2).operations(), &set[..1]);
    }

    #[test]
    fn write_cost_covers_its_interval() {
        let mut series = Series::default();
        assert_eq!(series.around(0, 1), None);
        series.extend(&(0..=20).map(|n| sample(n * 100, n * 10)).collect::<Vec<_>>(), &[]);
        let sent = |from_us, to_us| series.around(from_us, to_us).map(|(a, b)| b.messages - a.messages);
        assert_eq!(sent(500_000, 1_200_000), Some(70));
        assert_eq!(sent(500_000, 1_201_000), Some(80), "rounded up to the next sample");
        assert_eq!(sent(500_000, 9_000_000), Some(150), "clamped to the last sample");
        assert_eq!(sent(9_000_000, 9_000_000), Some(0));
    }

    #[test]
    fn traffic_at_write_time_counts_towards_write() {
        let mut series = Series::default();
        series.extend(&[sample(100, 10), sample(500, 40), sample(500, 42), sample(900, 60)], &[]);
        let sent = series.around(500_000, 900_000).map(|(before, after)| after.messages - before.messages);
        assert_eq!(sent, Some(20));
    }

    #[test]
    fn with_steps_keeps_every_coverage_step() {
        let mut series = Series::with_steps();
        for at in 0..100_000_u64 {
            let informed = (at / 100).min(1_000) as u32;
            series.extend(&[Sample { informed, ..sample(at, at) }], &[]);
        }
        let mut steps: Vec<u32> = series.samples().iter().map(|sample| sample.informed).collect();
        steps.dedup();
        assert_eq!(steps, (0..1_000).collect::<Vec<_>>());
        let first = series.samples().iter().find(|sample| sample.informed == 500);
        assert_eq!(first.map(|sample| sample.at_us), Some(50_000_000), "the sample keeps its exact time");
        assert!(series.samples().len() <= SAMPLES_MAX + 1_000);
    }
}
