//! Simulates the formation of a cluster in which all nodes join simultaneously, and prints the progress once
//! per simulated second.
//!
//! Usage: `formation NODES [SEED]`. A cluster of 10,000 nodes needs several gigabytes of memory.

use rumormill_core::{Duration, Instant};
use rumormill_sim::tables::formation;
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut numbers = std::env::args().skip(1).map(|argument| argument.parse().ok());
    let Some(Some(nodes @ 1..=rumormill_sim::scenario::NODES_MAX)) = numbers.next() else {
        eprintln!("error: missing or invalid number of nodes; usage: formation NODES [SEED]");
        return ExitCode::from(2);
    };
    let seed = numbers.next().flatten().unwrap_or(1);
    let mut due = Instant::ZERO;
    let progress = |now: Instant, known| {
        if now >= due {
            due = now + Duration::from_secs(1);
            eprintln!("{} s: nodes know {known} of {nodes} members on average", now.as_micros() / 1_000_000);
        }
    };
    println!("{:#?}", formation::run(nodes, seed.into(), progress));
    ExitCode::SUCCESS
}
