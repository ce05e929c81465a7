//! Built-in named scenarios, each of which exercises one kind of fault.
//!
//! Tests compare their trace hashes across targets, including the dashboard's Web Worker. The scenarios are
//! defined in code because a file parser would add 23 KB (compressed) to that worker.

use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario, Start, Timed};
use crate::sim::Sim;
use rumormill_core::{Duration, LimiterConfig, Mode, Strategy, Tuning};

/// A long-tailed latency that models a good wide-area network.
const LONG_TAIL: Latency =
    Latency::LongTail { median_us: Duration::from_millis(8), p99_us: Duration::from_millis(60) };

/// Returns all built-in scenarios.
pub fn named() -> Vec<Scenario> {
    vec![
        partition_heals(),
        crash_and_restart(),
        twenty_percent_loss(),
        join_storm(),
        flapping_node(),
        tight_rate_limit(),
    ]
}

/// Returns the built-in scenario with the given name, if there is one.
pub fn find(name: &str) -> Option<Scenario> {
    named().into_iter().find(|scenario| scenario.name == name)
}

/// Runs a built-in scenario to its end and returns its trace hash, which is the same on every target. Returns
/// `None` if no scenario has that name.
pub fn trace_hash_of(name: &str) -> Option<u64> {
    let mut sim = Sim::new(find(name)?).expect("a test checks every named scenario");
    sim.keep_trace(0);
    sim.run_to_end();
    Some(sim.trace_hash())
}

/// The even nodes are partitioned from the odd ones, both sides write, and the partition heals.
fn partition_heals() -> Scenario {
    let evens = (0..15).map(|half| half * 2).collect();
    scenario_without_acts(
        "partition-heals",
        11,
        30,
        16_000,
        Network { latency: LONG_TAIL, ..Network::default() },
    )
    .with_acts_ms([
        (1_000, set(3, "color", "red")),
        (2_000, Act::Partition { groups: vec![evens] }),
        (4_000, set(4, "color", "green")),
        (4_500, set(5, "color", "blue")),
        (5_000, increment(6, "visits", 3)),
        (5_000, increment(7, "visits", 4)),
        (6_000, increment(8, "visits", -1)),
        (12_000, Act::Heal),
        (13_500, increment(1, "visits", 10)),
    ])
}

/// Three nodes crash and restart without their data. Another node leaves.
fn crash_and_restart() -> Scenario {
    scenario_without_acts("crash-and-restart", 12, 20, 20_000, Network::default()).with_acts_ms([
        (1_000, set(2, "color", "red")),
        (1_500, increment(7, "visits", 5)),
        (2_000, crash(0)),
        (2_000, crash(7)),
        (2_100, crash(13)),
        (3_000, set(9, "color", "green")),
        (9_000, restart(7)),
        (9_200, restart(0)),
        (9_400, restart(13)),
        (11_000, increment(7, "visits", 1)),
        (14_000, Act::Leave { node: 19 }),
    ])
}

/// Twelve nodes increment a counter under 20% message loss, which later drops to 5%.
fn twenty_percent_loss() -> Scenario {
    let latency = Latency::Uniform { min_us: Duration::from_millis(5), max_us: Duration::from_millis(40) };
    let network = Network { latency, loss_ppm: 200_000, ..Network::default() };
    let better = Network {
        latency: Latency::Fixed(Duration::from_millis(20)),
        loss_ppm: 50_000,
        ..Network::default()
    };
    let counts = (0..12).map(|i| (3_000 + u64::from(i) * 250, increment(i * 3, "visits", i64::from(i) + 1)));
    scenario_without_acts("twenty-percent-loss", 13, 50, 12_000, network)
        .with_acts_ms([(2_000, set(0, "color", "red"))])
        .with_acts_ms(counts)
        .with_acts_ms([(8_000, Act::Network(better))])
}

/// 49 nodes join through one seed concurrently, and writes start before membership has converged.
fn join_storm() -> Scenario {
    let network = Network { latency: LONG_TAIL, loss_ppm: 20_000, ..Network::default() };
    Scenario { start: Start::Join, ..scenario_without_acts("join-storm", 14, 50, 12_000, network) }
        .with_acts_ms([
            (500, set(0, "color", "red")),
            (2_000, set(49, "color", "green")),
            (5_000, set(25, "shape", "round")),
        ])
}

/// A node near the root of the broadcast tree crashes and restarts every three seconds.
fn flapping_node() -> Scenario {
    let tuning = Tuning { strategy: Strategy::Tree, ..Tuning::default() };
    let life =
        |from: u64| [(from, crash(1)), (from + 1_000, restart(1)), (from + 1_500, increment(1, "starts", 1))];
    Scenario { tuning, ..scenario_without_acts("flapping-node", 15, 16, 20_000, Network::default()) }
        .with_acts_ms(life(1_000))
        .with_acts_ms([(4_000, crash(1)), (4_300, Act::CutLink { a: 0, b: 1 }), (5_000, restart(1))])
        .with_acts_ms([(5_500, increment(1, "starts", 1))])
        .with_acts_ms(life(7_000))
        .with_acts_ms([(9_900, Act::Heal)])
        .with_acts_ms(life(10_000))
        .with_acts_ms(life(13_000))
}

/// 40 writes in four seconds, with each node limited to nine messages per two seconds.
fn tight_rate_limit() -> Scenario {
    let limiter = LimiterConfig::Window { tokens: 9, period_us: Duration::from_secs(2), reserve: 3 };
    let tuning = Tuning { fanout: 2, limiter, ..Tuning::default() };
    let bucket = LimiterConfig::Bucket { capacity: 20, refill_per_s: 10, reserve: 2 };
    let other = Tuning { strategy: Strategy::Random, mode: Mode::Push, limiter: bucket, ..Tuning::default() };
    let writes = (0..40_u32).map(|i| {
        let key = format!("key-{}", i % 5);
        (1_000 + u64::from(i) * 100, Act::Set { node: i % 12, key, value: i.into() })
    });
    let mut scenario =
        Scenario { tuning, ..scenario_without_acts("few-tokens", 16, 12, 24_000, Network::default()) }
            .with_acts_ms(writes)
            .with_acts_ms([(12_000, Act::Tune(other))]);
    // Move one write a microsecond ahead of its slot in the 100 ms schedule.
    scenario.acts[31].at_us = Duration::from_micros(4_099_999);
    scenario
}

/// Returns a scenario without actions.
fn scenario_without_acts(name: &str, seed: u64, nodes: u32, until_ms: u64, network: Network) -> Scenario {
    let until_us = Duration::from_millis(until_ms);
    Scenario { name: name.to_owned(), seed, nodes, network, until_us, ..Scenario::default() }
}

impl Scenario {
    /// Appends actions, with their times in milliseconds.
    fn with_acts_ms(mut self, acts: impl IntoIterator<Item = (u64, Act)>) -> Self {
        let timed = |(at_ms, act)| Timed { at_us: Duration::from_millis(at_ms), act };
        self.acts.extend(acts.into_iter().map(timed));
        self
    }
}

fn set(node: u32, key: &str, value: &str) -> Act {
    Act::Set { node, key: key.to_owned(), value: value.into() }
}

fn increment(node: u32, key: &str, by: i64) -> Act {
    Act::Increment { node, key: key.to_owned(), by }
}

fn crash(node: u32) -> Act {
    Act::Crash { node }
}

fn restart(node: u32) -> Act {
    Act::Restart { node, data: false, moved: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_scenarios_are_valid_and_found_by_name() {
        for scenario in named() {
            scenario.check().unwrap_or_else(|error| panic!("{}: {error}", scenario.name));
            assert_eq!(find(&scenario.name), Some(scenario));
        }
        assert_eq!(find("no such thing"), None);
    }
}
