//! `rumormill sim spread`: runs the simulator's dissemination experiment once per seed on all cores, and
//! prints the results in seed order.

use crate::args::sim::SpreadArgs;
use crate::support::exit::ExitError;
use crate::support::output::print_streaming;
use rumormill_core::Duration;
use rumormill_sim::{Act, Latency, ScenarioError, SpreadConfig, SpreadResult, spread};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc;
use std::thread;

/// Factor that converts a fraction to parts per million.
const PPM: f64 = 1_000_000.0;

pub(crate) fn run(args: SpreadArgs) -> anyhow::Result<()> {
    let config = config(&args);
    let topology = topology_actions(&args);
    let mut results = Vec::new();
    run_in_order(&config, &topology, |result| {
        let result = result.map_err(ExitError::usage)?;
        if results.is_empty() && !args.json {
            print_streaming(&table_heading())?;
        }
        print_streaming(&if args.json {
            format!("{}\n", serde_json::to_string(&result)?)
        } else {
            format_result_row(&result)
        })?;
        results.push(result);
        Ok(())
    })?;
    if args.json { Ok(()) } else { print_streaming(&format_summary(&results)) }
}

fn config(args: &SpreadArgs) -> SpreadConfig {
    SpreadConfig {
        nodes: args.nodes,
        strategy: args.strategy,
        mode: args.exchange_mode,
        fanout: args.fanout,
        arity: args.arity,
        loss_ppm: (args.loss * PPM).round() as u32,
        latency_us: Duration::from_millis(args.latency_ms),
        interval_us: Duration::from_millis(args.interval_ms),
        seed: args.seed,
        runs: args.runs,
    }
}

/// Returns the actions that set up zones and pairwise latencies. The list is empty for a uniform network.
fn topology_actions(args: &SpreadArgs) -> Vec<Act> {
    let ms = Duration::from_millis;
    let latency = Latency::Fixed(ms(args.zone_latency_ms));
    let zones = (!args.zone_sizes.is_empty()).then(|| Act::Zones { sizes: args.zone_sizes.clone(), latency });
    let distances = args
        .pair_latency_range_ms
        .as_ref()
        .map(|range| Act::Distances { min_us: ms(*range.start()), max_us: ms(*range.end()) });
    distances.into_iter().chain(zones).collect()
}

/// Runs all seeds in parallel and passes the results to `each` in seed order.
fn run_in_order(
    config: &SpreadConfig,
    topology: &[Act],
    mut each: impl FnMut(Result<SpreadResult, ScenarioError>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let cores = crate::support::threads::worker_count();
    let threads = cores.min(config.runs as usize);
    let next = AtomicU32::new(0);
    // The channel holds one result per thread, so workers block if the consumer falls behind.
    let (sender, results) = mpsc::sync_channel(threads);
    thread::scope(|scope| {
        for _ in 0..threads {
            let sender = sender.clone();
            let next = &next;
            scope.spawn(move || {
                loop {
                    let turn = next.fetch_add(1, Ordering::Relaxed);
                    if turn >= config.runs {
                        return;
                    }
                    let seed = config.seed.wrapping_add(turn.into());
                    let result =
                        spread::run_apart(&SpreadConfig { seed, runs: 1, ..config.clone() }, topology);
                    // The receiver is dropped after an error.
                    if sender.send((turn, result)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        let mut early = BTreeMap::new();
        let mut due = 0;
        for (turn, result) in results {
            early.insert(turn, result);
            while let Some(result) = early.remove(&due) {
                each(result)?;
                due += 1;
            }
        }
        Ok(())
    })
}

fn table_heading() -> String {
    format_cells(
        ["SEED", "INFORMED", "ROUNDS", "ALL AFTER", "MESSAGES", "UNTIL QUIET", "BYTES", "HOPS"]
            .map(str::to_owned),
    )
}

fn format_result_row(result: &SpreadResult) -> String {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    format_cells([
        result.seed.to_string(),
        format!("{}/{}", result.informed, result.nodes),
        or_dash(result.rounds.map(|rounds| rounds.to_string())),
        or_dash(result.all_informed_ms.map(|ms| format!("{ms:.1} ms"))),
        or_dash(result.messages_at_all_informed.map(|count| count.to_string())),
        result.messages_until_quiet.to_string(),
        result.bytes_until_quiet.to_string(),
        result.hops_max.to_string(),
    ])
}

/// Formats one row. Column widths are fixed, because rows are printed as they complete. They fit any
/// experiment that terminates.
fn format_cells(cells: [String; 8]) -> String {
    let [seed, informed, rounds, after, messages, quiet, bytes, hops] = cells;
    format!(
        "{seed:>10}  {informed:>11}  {rounds:>6}  {after:>12}  {messages:>9}  {quiet:>11}  {bytes:>11}  {hops:>4}\n"
    )
}

fn format_summary(results: &[SpreadResult]) -> String {
    let complete: Vec<&SpreadResult> =
        results.iter().filter(|result| result.informed == result.nodes).collect();
    let mut text = format!("\nthe change reached all nodes in {} of {} runs", complete.len(), results.len());
    let median = |value: fn(&SpreadResult) -> f64| {
        let mut values: Vec<f64> = complete.iter().map(|result| value(result)).collect();
        values.sort_by(f64::total_cmp);
        values.get(values.len() / 2).copied().unwrap_or_default()
    };
    if !complete.is_empty() {
        let after = median(|result| result.all_informed_ms.unwrap_or_default());
        let messages = median(|result| result.messages_until_quiet as f64);
        let hops = complete.iter().map(|result| result.hops_max).max().unwrap_or_default();
        text.push_str(&format!(
            "; median {after:.1} ms and {messages} messages until quiet; at most {hops} hops"
        ));
    }
    text.push('\n');
    text
}
