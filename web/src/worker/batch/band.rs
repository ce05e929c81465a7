//! Percentiles of a write's coverage, the fraction of nodes that have it, over many simulation runs with
//! different random seeds.

use crate::draw::chart::{DataPoint, Plot, area_between, path};
use rumormill_core::sort::{sort, sort_by};
use rumormill_sim::experiment::{Spread, percentile};
use std::cmp::Reverse;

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
    /// The time of the write, in microseconds since the start of the run.
    pub since_us: u64,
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

/// The number of points in time at which the percentile curves are computed. This is more than the chart can
/// resolve.
const POINTS: u64 = 160;

const PERCENTILES: [usize; 3] = [5, 50, 95];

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

/// Computes the percentiles over `spreads`, or returns `None` if there are none.
pub fn band(spreads: &[&Spread]) -> Option<Band> {
    let rank = |spread: &Spread| {
        (spread.running - spread.informed, spread.all_informed_us.unwrap_or(u64::MAX), Reverse(spread.seed))
    };
    let worst_run = spreads.iter().max_by_key(|spread| rank(spread))?;
    let end_us =
        spreads.iter().filter_map(|spread| spread.arrivals_us.last().copied()).max().unwrap_or(0).max(1);
    let points = (0..=POINTS).map(|point| {
        let at_us = end_us * point / POINTS;
        let mut covered: Vec<f32> = spreads.iter().map(|spread| covered_at(spread, at_us)).collect();
        sort_by(&mut covered, f32::total_cmp);
        BandPoint { at_us, percentiles: PERCENTILES.map(|percent| percentile(&covered, percent)) }
    });
    let mut took: Vec<u64> = spreads.iter().filter_map(|spread| spread.all_informed_us).collect();
    sort(&mut took);
    Some(Band {
        since_us: worst_run.written_at_us,
        points: points.collect(),
        runs: spreads.len() as u32,
        complete_runs: took.len() as u32,
        took_us: (!took.is_empty()).then(|| PERCENTILES.map(|percent| percentile(&took, percent))),
        worst_run: WorstRun { seed: worst_run.seed, took_us: worst_run.all_informed_us },
    })
}

/// Returns the median, or `None` if `values` is empty.
pub fn median(values: &mut [u64]) -> Option<u64> {
    sort(values);
    (!values.is_empty()).then(|| percentile(values, 50))
}

/// Returns the fraction of nodes that had the write at `at_us`.
fn covered_at(spread: &Spread, at_us: u64) -> f32 {
    spread.arrivals_us.partition_point(|arrival_us| *arrival_us <= at_us) as f32
        / spread.running.max(1) as f32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a run of ten nodes in which `informed` have the write after `took_ms`.
    fn spread(seed: u64, took_ms: u64, informed: u32) -> Spread {
        let mut arrivals_us = vec![took_ms * 1_000; informed as usize];
        arrivals_us[0] = 0;
        let all_informed_us = (informed == 10).then_some(took_ms * 1_000);
        Spread { seed, running: 10, informed, arrivals_us, all_informed_us, ..Spread::default() }
    }

    #[test]
    fn band_contains_ninety_percent_of_runs() {
        let spreads: Vec<Spread> = (1..=100).map(|n| spread(n, n, 10)).collect();
        let band = band(&spreads.iter().collect::<Vec<_>>()).expect("at least one run");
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
        let spreads = [spread(1, 80, 10), spread(2, 9, 7), spread(3, 9, 4), spread(4, 10, 10)];
        let band = band(&spreads.each_ref()).expect("at least one run");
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
