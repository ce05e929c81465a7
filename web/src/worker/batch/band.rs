//! Percentiles of a write's coverage, the fraction of nodes that have it, over many simulation runs with
//! different random seeds.

use super::outcome::Outcome;
use crate::draw::chart::{DataPoint, Plot, area_between, path};
use rumormill_core::sort::{sort, sort_by};

/// The run in which the write propagated worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorstRun {
    pub seed: u64,
    /// The time until all nodes had the write, or `None` if some never received it.
    pub took_us: Option<u64>,
}

/// The distribution of a write's coverage at one time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct BandPoint {
    /// Microseconds since the write.
    pub at_us: u64,
    /// The 5th, 50th and 95th percentiles of the fraction of nodes that have the write.
    pub percentiles: [f32; 3],
}

/// Statistics on how a write propagates, over many simulation runs. Charts show them as a shaded band.
#[derive(Clone, Debug, PartialEq)]
pub struct Band {
    /// The points of the chart, sorted by time.
    pub points: Vec<BandPoint>,
    pub runs: u32,
    /// The number of simulation runs in which the write reached all nodes.
    pub complete_runs: u32,
    /// The 5th, 50th and 95th percentiles of the time that the write took to reach all nodes, over the
    /// simulation runs in which it did.
    pub took_us: Option<[u64; 3]>,
    /// The random seed and propagation time of the worst simulation run. That is the run in which the write
    /// reached the fewest nodes, or the slowest run if it always reached all nodes.
    pub worst_run: WorstRun,
}

/// The number of simulation runs from which the percentiles are computed. This is enough to make them stable.
pub const RUNS: u64 = 100;

/// The number of points in time at which the percentile curves are computed. This is more than the chart can
/// resolve.
const POINTS: u64 = 160;

const QUANTILES: [f64; 3] = [0.05, 0.5, 0.95];

impl Band {
    /// Returns three curves of the fraction of nodes that have the write over time: the 5th, 50th and 95th
    /// percentiles.
    pub fn percentiles(&self) -> [Vec<DataPoint>; 3] {
        [0, 1, 2].map(|rank| {
            self.points.iter().map(|point| DataPoint::new(point.at_us, point.percentiles[rank])).collect()
        })
    }

    /// Returns two SVG paths: the area between the 5th and 95th percentiles, and the median line. Both extend
    /// to the right edge of `plot`.
    pub fn paths(&self, plot: &Plot) -> [String; 2] {
        let [low, median, high] =
            self.percentiles().map(|values| plot.extend_until(plot.curve(&values), plot.end_us));
        [path(&area_between(high, &low)) + "Z", path(&median)]
    }
}

/// Returns the fraction of nodes that had the write at `at_us`.
fn covered_at(outcome: &Outcome, at_us: u64) -> f32 {
    let after = outcome.steps.partition_point(|step| step.at_us <= at_us);
    after.checked_sub(1).map_or(0.0, |step| outcome.steps[step].value)
}

/// Returns the time at which the fraction of nodes that have the write last changed, together with the final
/// fraction.
fn last_step(outcome: &Outcome) -> DataPoint {
    outcome.steps.last().copied().unwrap_or_default()
}

/// Computes the percentiles over `outcomes`, or returns `None` if there are no outcomes.
pub fn band(outcomes: &[Outcome]) -> Option<Band> {
    let worst_run = outcomes.iter().max_by(|a, b| {
        let rank = |outcome: &Outcome| (outcome.took_us.is_none(), outcome.took_us.unwrap_or(0));
        rank(a)
            .cmp(&rank(b))
            .then(last_step(b).value.total_cmp(&last_step(a).value))
            .then(b.seed.cmp(&a.seed))
    })?;
    let end_us =
        outcomes.iter().map(|outcome| outcome.took_us.unwrap_or(last_step(outcome).at_us)).max()?.max(1);
    let points = (0..=POINTS).map(|point| {
        let at_us = end_us * point / POINTS;
        let mut covered: Vec<f32> = outcomes.iter().map(|outcome| covered_at(outcome, at_us)).collect();
        sort_by(&mut covered, f32::total_cmp);
        BandPoint { at_us, percentiles: QUANTILES.map(|part| quantile(&covered, part)) }
    });
    let mut took: Vec<u64> = outcomes.iter().filter_map(|outcome| outcome.took_us).collect();
    sort(&mut took);
    Some(Band {
        points: points.collect(),
        runs: outcomes.len() as u32,
        complete_runs: took.len() as u32,
        took_us: (!took.is_empty()).then(|| QUANTILES.map(|part| quantile(&took, part))),
        worst_run: WorstRun { seed: worst_run.seed, took_us: worst_run.took_us },
    })
}

/// Returns a quantile by the nearest-rank method.
fn quantile<T: Copy + Default>(sorted: &[T], part: f64) -> T {
    let at = (part * sorted.len() as f64).ceil() as usize;
    sorted.get(at.saturating_sub(1)).copied().unwrap_or_default()
}

/// Returns the median, or `None` if `values` is empty.
pub fn median(values: &mut [u64]) -> Option<u64> {
    sort(values);
    (!values.is_empty()).then(|| quantile(values, 0.5))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the outcome of a simulation run in which all nodes receive the write after `took_ms`.
    fn outcome(seed: u64, took_ms: u64) -> Outcome {
        let took_us = took_ms * 1_000;
        Outcome {
            seed,
            steps: vec![DataPoint::new(0, 0.1), DataPoint::new(took_us, 1.0)],
            took_us: Some(took_us),
            ..Outcome::default()
        }
    }

    #[test]
    fn band_contains_ninety_percent_of_runs() {
        let outcomes: Vec<Outcome> = (1..=100).map(|n| outcome(n, n)).collect();
        let band = band(&outcomes).expect("at least one run");
        assert_eq!((band.runs, band.complete_runs, band.took_us), (100, 100, Some([5_000, 50_000, 95_000])));
        assert_eq!(band.worst_run, WorstRun { seed: 100, took_us: Some(100_000) });
        assert_eq!(band.points[0], BandPoint { at_us: 0, percentiles: [0.1; 3] });
        assert_eq!(band.points.last(), Some(&BandPoint { at_us: 100_000, percentiles: [1.0; 3] }));
        let half = band.points.iter().find(|point| point.at_us >= 51_000).expect("a point");
        assert_eq!(half.percentiles, [0.1, 1.0, 1.0], "half of the runs are complete");
        for BandPoint { percentiles: [low, middle, high], .. } in &band.points {
            assert!(low <= middle);
            assert!(middle <= high);
        }
    }

    #[test]
    fn incomplete_run_is_ranked_worst() {
        let lost = |seed, covered| Outcome {
            seed,
            steps: vec![DataPoint::new(0, 0.1), DataPoint::new(9_000, covered)],
            ..Outcome::default()
        };
        let band =
            band(&[outcome(1, 80), lost(2, 0.7), lost(3, 0.4), outcome(4, 10)]).expect("at least one run");
        assert_eq!((band.worst_run, band.complete_runs), (WorstRun { seed: 3, took_us: None }, 2));
        assert_eq!(super::band(&[]), None);
    }

    #[test]
    fn median_is_an_input_value() {
        assert_eq!(median(&mut [9, 1, 5]), Some(5));
        assert_eq!(median(&mut [9, 1]), Some(1));
        assert_eq!(median(&mut []), None);
    }
}
