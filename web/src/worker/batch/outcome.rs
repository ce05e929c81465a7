//! Computes how fast a write propagated in one simulation run and how much traffic it caused, from the
//! worker's progress reports.

use crate::draw::chart::DataPoint;
use crate::protocol::series::Series;
use crate::protocol::{Frame, Sample, Spread};

/// The result of one simulation run: how the measured write propagated.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    pub seed: u64,
    /// The fraction of nodes that have the write, by time since the write. The first point is at time 0.
    pub steps: Vec<DataPoint>,
    /// Microseconds until all running nodes had the write; `None` if they never did.
    pub took_us: Option<u64>,
    /// The number of running nodes that did not receive the write.
    pub missed: u32,
    pub up: u32,
    /// The number of bytes that the cluster sent from the time of the write until the last node received it.
    pub bytes: u64,
}

/// The data collected so far from a simulation run that is in progress.
#[derive(Debug)]
pub struct Progress {
    /// The most recent progress report from the simulation worker.
    pub frame: Frame,
    series: Series,
    /// The simulation run's result, captured when the write reached all nodes so that later traffic is not
    /// counted; `None` until then.
    complete: Option<Outcome>,
}

impl Default for Progress {
    fn default() -> Self {
        Self { frame: Frame::default(), series: Series::with_steps(), complete: None }
    }
}

impl Progress {
    /// Adds a progress report from the simulation worker. `write_us` is the time of the write being measured.
    pub fn take(&mut self, frame: Frame, write_us: u64) {
        self.series.extend(&frame.samples, &frame.applied_operations);
        self.frame = frame;
        if self.complete.is_none()
            && self.frame.spread.since_us >= Some(write_us)
            && let Some(complete_us) = self.frame.spread.complete_us
        {
            // The simulator samples its statistics whenever a node receives the write. Find the sample that
            // was taken when the last node received it.
            let samples = self.series.samples();
            let last =
                samples.iter().position(|sample| sample.at_us >= complete_us && sample.informed == sample.up);
            self.complete = last.map(|last| outcome(&self.frame.spread, &samples[..=last]));
        }
    }

    /// Returns `true` if all nodes have the write.
    pub fn is_complete(&self) -> bool {
        self.complete.is_some()
    }

    /// Returns the result of the simulation run, based on the progress reports received so far.
    pub fn outcome(&self, seed: u64) -> Outcome {
        let now = || outcome(&self.frame.spread, self.series.samples());
        Outcome { seed, ..self.complete.clone().unwrap_or_else(now) }
    }
}

fn outcome(spread: &Spread, samples: &[Sample]) -> Outcome {
    let Spread { informed, up, .. } = *spread;
    let missed = up.saturating_sub(informed);
    let Some(since_us) = spread.since_us else { return Outcome { missed, up, ..Outcome::default() } };
    // Several samples can have the same timestamp as the write. The first of them was taken before the write,
    // and the last one after it.
    let before = samples.partition_point(|sample| sample.at_us < since_us);
    let after = samples.partition_point(|sample| sample.at_us <= since_us).saturating_sub(1);
    let bytes = |sample: Option<&Sample>| sample.map_or(0, |sample| sample.bytes);
    let mut steps: Vec<DataPoint> = Vec::new();
    for sample in samples.iter().skip(after) {
        let covered = sample.informed as f32 / sample.up.max(1) as f32;
        if steps.last().is_none_or(|step| step.value != covered) {
            steps.push(DataPoint::new(sample.at_us.saturating_sub(since_us), covered));
        }
    }
    let took_us = spread.complete_us.map(|at_us| at_us.saturating_sub(since_us));
    if let Some(took_us) = took_us {
        // Add the curve's final point, at which all nodes have the write, explicitly. The simulator limits
        // the number of samples, so it may have dropped the sample for that time.
        steps.retain(|step| step.at_us < took_us);
        steps.push(DataPoint::new(took_us, 1.0));
    }
    // Count bytes only until the last node received the write. That time is given by the first sample in
    // which the number of nodes with the write has its final value.
    let last = after + samples[after..].partition_point(|sample| sample.informed < informed);
    let bytes = bytes(samples.get(last)).saturating_sub(bytes(samples.get(before.min(after))));
    Outcome { seed: 0, steps, took_us, missed, up, bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(at_us: u64, informed: u32, bytes: u64) -> Sample {
        Sample { at_us, informed, up: 10, bytes, ..Sample::default() }
    }

    fn frame(samples: Vec<Sample>, spread: Spread) -> Frame {
        Frame { samples, spread, ..Frame::default() }
    }

    #[test]
    fn cost_counts_bytes_from_write_to_completion() {
        let mut run = Progress::default();
        let spread = Spread { since_us: Some(500), informed: 4, up: 10, pending: true, ..Spread::default() };
        run.take(frame(vec![sample(400, 0, 90), sample(500, 0, 100), sample(500, 1, 130)], spread), 0);
        assert!(!run.is_complete());
        let complete = Spread { informed: 10, complete_us: Some(800), ..spread };
        run.take(frame(vec![sample(700, 4, 200), sample(800, 10, 250), sample(900, 10, 999)], complete), 0);
        assert!(run.is_complete());
        let steps = vec![DataPoint::new(0, 0.1), DataPoint::new(200, 0.4), DataPoint::new(300, 1.0)];
        let expected = Outcome { seed: 7, steps, took_us: Some(300), missed: 0, up: 10, bytes: 150 };
        assert_eq!(run.outcome(7), expected);
        run.take(frame(vec![], Spread { informed: 10, up: 11, ..spread }), 0);
        assert_eq!(run.outcome(7), expected, "nodes that start later are ignored");
    }

    #[test]
    fn unreached_nodes_count_as_missed() {
        let mut run = Progress::default();
        let spread = Spread { since_us: Some(0), informed: 7, up: 10, ..Spread::default() };
        run.take(frame(vec![sample(0, 1, 0), sample(50, 7, 80), sample(90, 7, 300)], spread), 0);
        assert!(!run.is_complete());
        let outcome = run.outcome(1);
        assert_eq!((outcome.took_us, outcome.missed, outcome.bytes), (None, 3, 80));
        assert_eq!(outcome.steps, [DataPoint::new(0, 0.1), DataPoint::new(50, 0.7)]);
    }
}
