//! `rumormill sim spread`: runs an experiment of the simulator on all cores, and prints the results in order.

use super::spread_table::{PointTable, RunTable};
use crate::args::spread::SpreadArgs;
use crate::support::exit::ExitError;
use crate::support::output::print_streaming;
use rumormill_core::Duration;
use rumormill_sim::experiment::{self, Conditions, Experiment, ExperimentError, Spread};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;

pub(crate) fn run(args: &SpreadArgs) -> anyhow::Result<()> {
    let experiment = to_experiment(args).map_err(ExitError::usage)?;
    let points = experiment.points().map_err(ExitError::usage)?;
    if let Some(why) = args.measure.and_then(|measure| measure.common_obstacle(&points)) {
        return Err(ExitError::usage(why));
    }
    let print_each = |format: &mut dyn FnMut(&Conditions, Spread) -> String| {
        run_in_order(&experiment, &points, |conditions, spread| print_streaming(&format(conditions, spread)))
    };
    if args.json {
        print_each(&mut |conditions, spread| experiment::json_line(conditions, &spread))
    } else if args.csv {
        print_streaming(&experiment::csv_heading())?;
        print_each(&mut |conditions, spread| experiment::csv_row(conditions, &spread))
    } else if points.len() == 1 && args.measure.is_none() {
        let mut table = RunTable::default();
        print_streaming(&RunTable::heading())?;
        print_each(&mut |_, spread| table.add(spread))?;
        print_streaming(&table.footer(&points))
    } else {
        let mut table = PointTable::new(&experiment, &points, args.measure);
        print_streaming(&table.heading())?;
        print_each(&mut |conditions, spread| table.add(conditions, spread))?;
        print_streaming(&table.footer(&points))
    }
}

fn to_experiment(args: &SpreadArgs) -> Result<Experiment, ExperimentError> {
    let ms = Duration::from_millis;
    let mut experiment = Experiment::default();
    experiment.seed = args.seed;
    experiment.runs = args.runs;
    if !args.zone_sizes.is_empty() {
        experiment.base.zones = Some((args.zone_sizes.clone(), ms(args.zone_latency_ms)));
    }
    if let Some(range) = &args.pair_latency_range_ms {
        experiment.base.distances = Some((ms(*range.start()), ms(*range.end())));
    }
    for (setting, list) in &args.settings.0 {
        experiment.set(*setting, list)?;
    }
    Ok(experiment)
}

/// Runs all points with all seeds in parallel, and passes the results to `each`, point by point and in the order of the seeds.
fn run_in_order(
    experiment: &Experiment,
    points: &[Conditions],
    mut each: impl FnMut(&Conditions, Spread) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let runs = u64::from(experiment.runs);
    let point = |turn: u64| points.get((turn / runs) as usize);
    let threads = crate::support::threads::worker_count();
    let next = AtomicU64::new(0);
    // The channel holds one result per thread, so workers block if the consumer falls behind.
    let (sender, results) = mpsc::sync_channel(threads);
    thread::scope(|scope| {
        for _ in 0..threads {
            let sender = sender.clone();
            let next = &next;
            scope.spawn(move || {
                loop {
                    let turn = next.fetch_add(1, Ordering::Relaxed);
                    let Some(conditions) = point(turn) else { return };
                    let result = conditions.run(experiment.seed.wrapping_add(turn % runs));
                    // The tables keep many results, and no output has the arrivals.
                    let result = result.map(|spread| Spread { arrivals_us: Vec::new(), ..spread });
                    // The receiver is dropped after an error.
                    if sender.send((turn, (conditions, result))).is_err() {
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
            while let Some((conditions, result)) = early.remove(&due) {
                each(conditions, result.map_err(ExitError::usage)?)?;
                due += 1;
            }
        }
        Ok(())
    })
}
