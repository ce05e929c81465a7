//! Measures an application's test: three nodes, a partition of 60 s, a TTL of 30 s and a crash.
//!
//! The profile `platforms` optimises nothing, like the debug build of a dependent:
//!
//! `cargo bench -p rumormill-node --no-default-features --profile platforms --bench test_cluster`

#[path = "../tests/node/library/scenario.rs"]
mod scenario;

use std::time::{Duration, Instant};

const RUNS: usize = 21;

fn main() {
    let mut times: Vec<Duration> = (0..RUNS).map(|_| time_one_run()).collect();
    times.sort();
    println!("median of {RUNS} runs: {:?}; slowest: {:?}", times[RUNS / 2], times[RUNS - 1]);
}

fn time_one_run() -> Duration {
    let started = Instant::now();
    scenario::runtime_without_sockets().block_on(scenario::partition_ttl_and_crash());
    started.elapsed()
}
