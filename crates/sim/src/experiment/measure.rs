//! The figures that an experiment can show, and their statistics over the runs of a point.

use super::conditions::Conditions;
use super::spread::Spread;
use rumormill_core::Strategy;
use rumormill_core::sort::sort_by;

/// A figure of one run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    /// Milliseconds until all running nodes have the write.
    Time,
    /// That time in rounds of random gossip.
    Rounds,
    /// Fraction of the running nodes that never receive the write.
    Residue,
    /// Length of the longest path that the write took.
    Hops,
    /// Number of rumors and deltas.
    Messages,
    /// Number of all other messages in the same time.
    OtherMessages,
    /// Size of both kinds of messages.
    Bytes,
    /// Surplus rumors and deltas for each node that received the write.
    Redundancy,
    /// Milliseconds until all running nodes have marked all silently failed nodes as down.
    Detection,
}

/// One measure over the runs of a point.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Summary {
    /// Number of runs.
    pub runs: u32,
    /// Number of runs that never finished, and so have no value.
    pub unfinished: u32,
    /// The statistics of the other runs, if there are any.
    pub figures: Option<Figures>,
    /// Seed of the run that is nearest to the mean, or of the first run if there is no mean.
    pub typical_seed: u64,
}

/// The statistics of the runs that have a value.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Figures {
    /// The arithmetic mean.
    pub mean: f64,
    /// The 5th percentile.
    pub low: f64,
    /// The 95th percentile.
    pub high: f64,
}

impl Measure {
    /// All measures, in display order.
    pub const ALL: [Self; 9] = [
        Self::Time,
        Self::Rounds,
        Self::Residue,
        Self::Hops,
        Self::Messages,
        Self::OtherMessages,
        Self::Bytes,
        Self::Redundancy,
        Self::Detection,
    ];

    /// Returns the name that selects the measure in the command and in a link.
    pub fn name(self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Rounds => "rounds",
            Self::Residue => "residue",
            Self::Hops => "hops",
            Self::Messages => "messages",
            Self::OtherMessages => "other-messages",
            Self::Bytes => "bytes",
            Self::Redundancy => "redundancy",
            Self::Detection => "detection",
        }
    }

    /// Returns the measure with this [name](Self::name).
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|measure| measure.name() == name)
    }

    /// Returns the name of the column in CSV and JSON.
    pub fn column(self) -> &'static str {
        match self {
            Self::Time => "all_informed_ms",
            Self::Hops => "hops_max",
            Self::Messages => "messages_until_quiet",
            Self::OtherMessages => "other_messages",
            Self::Bytes => "all_bytes",
            Self::Detection => "detection_ms",
            Self::Rounds | Self::Residue | Self::Redundancy => self.name(),
        }
    }

    /// Returns the reason why no run under `conditions` can have this measure, if there is one.
    pub fn obstacle(self, conditions: &Conditions) -> Option<&'static str> {
        match self {
            Self::Rounds if conditions.strategy != Strategy::Random => {
                Some("only the strategy random spreads a write in rounds; measure the time instead")
            }
            Self::Detection if conditions.failed_ppm == 0 || conditions.nodes == 1 => {
                Some("no node fails, so there is nothing to detect; set the share of failed nodes")
            }
            Self::Redundancy if conditions.nodes == 1 => Some("a single node sends no messages; add nodes"),
            _ => None,
        }
    }

    /// Returns an [obstacle](Self::obstacle) if every point has one.
    pub fn common_obstacle(self, points: &[Conditions]) -> Option<&'static str> {
        let obstacles: Option<Vec<_>> = points.iter().map(|point| self.obstacle(point)).collect();
        obstacles?.first().copied()
    }

    /// Returns the value of a run, or `None` if the run never got far enough to have one.
    pub fn of(self, spread: &Spread) -> Option<f64> {
        let traffic = spread.is_finished.then_some(spread.traffic);
        match self {
            Self::Time => spread.all_informed_us.map(|us| us as f64 / 1e3),
            Self::Rounds => spread.rounds.map(|rounds| rounds as f64),
            Self::Residue => Some(spread.residue()),
            Self::Hops => spread.is_finished.then_some(spread.hops_max.into()),
            Self::Messages => traffic.map(|traffic| traffic.payload_messages as f64),
            Self::OtherMessages => traffic.map(|traffic| traffic.other_messages as f64),
            Self::Bytes => traffic.map(|traffic| traffic.bytes as f64),
            Self::Redundancy => traffic.and(spread.redundancy()),
            Self::Detection => spread.detection_us.map(|us| us as f64 / 1e3),
        }
    }

    /// Returns the reason why a run has no [value](Self::of), as in "2 runs never reached all nodes".
    pub fn failure(self) -> &'static str {
        match self {
            Self::Time | Self::Rounds => "never reached all nodes",
            Self::Detection => "never detected all failures",
            _ => "never finished",
        }
    }

    /// Summarises the runs of a point, which must be in the order of their seeds. Returns `None` if there are none.
    pub fn summarise(self, runs: &[&Spread]) -> Option<Summary> {
        let first_seed = runs.first()?.seed;
        let valued: Vec<(u64, f64)> = runs.iter().filter_map(|run| Some((run.seed, self.of(run)?))).collect();
        let mut values: Vec<f64> = valued.iter().map(|(_, value)| *value).collect();
        sort_by(&mut values, f64::total_cmp);
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        let nearest = valued.iter().min_by(|(_, a), (_, b)| (a - mean).abs().total_cmp(&(b - mean).abs()));
        let figures =
            nearest.map(|_| Figures { mean, low: percentile(&values, 5), high: percentile(&values, 95) });
        Some(Summary {
            runs: runs.len() as u32,
            unfinished: (runs.len() - values.len()) as u32,
            figures,
            typical_seed: nearest.map_or(first_seed, |(seed, _)| *seed),
        })
    }
}

/// Returns a percentile by the nearest-rank method.
///
/// # Panics
/// Panics if `sorted` is empty.
pub fn percentile<T: Copy>(sorted: &[T], percent: usize) -> T {
    sorted[(sorted.len() * percent).div_ceil(100).max(1) - 1]
}
