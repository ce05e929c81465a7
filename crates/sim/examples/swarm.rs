//! Checks the generated scenarios for a range of seeds on one thread, without building the node crate.
//!
//! Usage: `cargo run --release -p rumormill-sim --example swarm -- 0..1000 [--large | --cuts | --power | --rollouts] [DIRECTORY]`.
//!
//! Prints one line per failure. If a directory is given, each failing scenario is also shrunk and written to
//! a file that `rumormill sim run` can replay.

use rumormill_sim::{Scenario, check_until_settled, shrink, swarm};
use std::process::ExitCode;
use std::time::Instant;

const USAGE: &str = "usage: swarm A..B [--large | --cuts | --power | --rollouts] [DIRECTORY]";

/// Generates the scenario for a seed.
type Draw = fn(u64) -> Scenario;

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let Some((first, end)) = args.next().and_then(|text| range(&text)) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let (flags, directories): (Vec<String>, Vec<String>) =
        args.partition(|argument| argument.starts_with("--"));
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let chosen: Option<(Draw, u64)> = match flags[..] {
        _ if directories.len() > 1 => None,
        [] => Some((swarm::infrastructure_scenario, 5_000)),
        ["--large"] => Some((swarm::large_scenario, 50)),
        ["--rollouts"] => Some((swarm::rollout_scenario, 5_000)),
        ["--power"] => Some((swarm::power_scenario, 5_000)),
        ["--cuts"] => Some((swarm::cut_scenario, 200)),
        _ => None,
    };
    let Some((draw, progress_interval)) = chosen else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let directory = directories.first();
    let started = Instant::now();
    let mut failed = 0;
    let mut settled = 0;
    let mut events = 0;
    for seed in first..end {
        if seed > first && (seed - first).is_multiple_of(progress_interval) {
            println!("{} seeds, {failed} failed, {:?}", seed - first, started.elapsed());
        }
        let scenario = draw(seed);
        let checked = check_until_settled(&scenario).expect("generated scenarios are valid");
        events += checked.events;
        settled += u64::from(checked.settled);
        let Some(violation) = checked.violation else { continue };
        failed += 1;
        println!("seed {seed}: {violation}");
        if let Some(directory) = directory {
            let smaller = shrink::shrink(&scenario, shrink::RUNS_MAX);
            let scenario = smaller.map_or(scenario, |smaller| smaller.scenario);
            let text = serde_json::to_string_pretty(&scenario).expect("scenarios are serializable");
            let path = format!("{directory}/{}.json", scenario.name);
            if let Err(error) = std::fs::write(&path, text) {
                eprintln!("{path}: {error}");
                return ExitCode::FAILURE;
            }
        }
    }
    let seeds = end - first;
    println!("{seeds} seeds, {failed} failed, {settled} settled, {events} events, {:?}", started.elapsed());
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn range(text: &str) -> Option<(u64, u64)> {
    let (first, end) = text.split_once("..")?;
    Some((first.parse().ok()?, end.parse().ok()?))
}
