//! Argument definitions for `rumormill sim`.

use super::spread::SpreadArgs;
use super::{duration, parse};
use clap::{Args, Subcommand};
use std::path::PathBuf;
use std::str::FromStr;

#[derive(Debug, Args)]
pub(crate) struct SimArgs {
    #[command(subcommand)]
    pub(crate) command: Sim,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Sim {
    /// Measure how a single write spreads through an idle cluster
    #[command(
        after_help = "Up to two of the options from --nodes to --limiter can have several values, separated by commas.\n\nExamples:\n  \
        rumormill sim spread --nodes 1000 --strategy tree --latency 50ms\n  \
        rumormill sim spread --strategy random --nodes 10,100 --mode push,pull --runs 20 --measure rounds\n  \
        rumormill sim spread --loss 0,10%,20% --strategy hybrid,plumtree --warm-up 3 --runs 10 --csv"
    )]
    Spread(SpreadArgs),
    /// Run a scenario with all checkers, and measure its writes, failures and traffic
    #[command(after_help = "Examples:\n  rumormill sim run split.yaml --seeds 0..1000")]
    Run(SimRunArgs),
    /// Run random scenarios with all checkers until one finds a violation
    #[command(
        after_help = "Examples:\n  rumormill sim swarm --for 10m\n  rumormill sim swarm --seeds 0..1000"
    )]
    Swarm(SwarmArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SimRunArgs {
    /// Scenario file, in YAML or JSON
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) scenario: PathBuf,
    /// Range of seeds to run, from A (inclusive) to B (exclusive) [default: the scenario's seed]
    #[arg(long, value_name = "A..B")]
    pub(crate) seeds: Option<SeedRange>,
    /// Write the complete trace to this file as JSON Lines. The dashboard's Replay view opens files of up to
    /// 64 MB and reads the first 300,000 events
    #[arg(long, value_name = "FILE", conflicts_with = "seeds", value_parser = parse::path_value_parser())]
    pub(crate) trace: Option<PathBuf>,
    /// Print the result as a single JSON value
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct SwarmArgs {
    /// Time limit, such as 10m [default: until all seeds have run or a property is violated]
    #[arg(long = "for", visible_alias = "minutes", value_name = "TIME", value_parser = parse_minutes, required_unless_present = "seeds")]
    pub(crate) minutes: Option<f64>,
    /// Range of seeds to run, from A (inclusive) to B (exclusive) [default: new seeds on each run]
    #[arg(long, value_name = "A..B")]
    pub(crate) seeds: Option<SeedRange>,
    /// Generate scenarios with thousands of keys; each seed takes about a second
    #[arg(id = "large", long = "large")]
    pub(crate) large_stores: bool,
    /// Generate scenarios with power failures, including one that affects all nodes
    #[arg(id = "power", long = "power", conflicts_with = "large")]
    pub(crate) power_failures: bool,
    /// Generate scenarios with staged rollouts, and check their guarantees
    #[arg(long, conflicts_with_all = ["large", "power"])]
    pub(crate) rollouts: bool,
    /// Print the result as a single JSON value
    #[arg(long)]
    pub(crate) json: bool,
}

/// A half-open range of seeds, `first..end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SeedRange {
    pub(crate) first: u64,
    pub(crate) end: u64,
}

impl FromStr for SeedRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let seeds = text
            .split_once("..")
            .and_then(|(first, end)| Some(Self { first: first.parse().ok()?, end: end.parse().ok()? }));
        seeds.filter(|seeds| seeds.first < seeds.end).ok_or("must be a non-empty range such as 0..100")
    }
}

fn parse_minutes(text: &str) -> Result<f64, &'static str> {
    let minutes = match text.parse::<f64>() {
        Ok(minutes) => minutes,
        Err(_) => duration::with_unit_ms(text)? as f64 / 60_000.0,
    };
    if minutes > 0.0 && minutes <= 100_000.0 {
        Ok(minutes)
    } else {
        Err("must be greater than 0 and at most 100000 minutes")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_range_requires_two_ascending_numbers() {
        assert_eq!("3..10".parse(), Ok(SeedRange { first: 3, end: 10 }));
        for wrong in ["3", "10..3", "3..3", "a..b", "-1..2", ""] {
            assert!(wrong.parse::<SeedRange>().is_err(), "{wrong}");
        }
    }
}
