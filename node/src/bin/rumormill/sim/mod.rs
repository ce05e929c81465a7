//! `rumormill sim run` and `rumormill sim swarm`: run scenarios with all checkers on all cores, and stop at
//! the first property violation.
//!
//! The simulator crate defines the properties. This module reads scenario files and reports the results.

mod file;
mod measurements;
mod play;
mod spread;
mod spread_table;
mod trace;

use crate::args::sim::{SeedRange, Sim, SimRunArgs, SwarmArgs};
use crate::support::exit::ExitError;
use crate::support::output::print;
use anyhow::anyhow;
use play::{Failure, SeedResults};
use rumormill_sim::checkers::TracedRun;
use rumormill_sim::report::Report;
use rumormill_sim::{Scenario, shrink, swarm};
use serde::Serialize;
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub(crate) fn run(command: Sim) -> anyhow::Result<()> {
    match command {
        Sim::Spread(args) => spread::run(&args),
        Sim::Run(args) => run_scenario(&args),
        Sim::Swarm(args) => run_swarm(&args),
    }
}

/// The final summary: how many seeds ran, and the violation if one was found.
#[derive(Debug, Serialize)]
struct SimReport {
    #[serde(rename = "seeds")]
    seed_count: u64,
    #[serde(rename = "settled")]
    settled_runs: u64,
    #[serde(rename = "seconds")]
    elapsed_seconds: f64,
    /// Set for a single run only. The same scenario and seed produce the same hash on every platform.
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_hash: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<Finding>,
    /// Set for a single run only.
    #[serde(skip_serializing_if = "Option::is_none")]
    measurements: Option<Report>,
    /// Whether nodes can lose interest, so that they need not converge.
    #[serde(skip)]
    is_mongering: bool,
}

/// A property violation and the information needed to reproduce it.
#[derive(Debug, Serialize)]
struct Finding {
    seed: u64,
    violation: rumormill_sim::Violation,
    /// `None` if the scenario could not be saved.
    #[serde(flatten)]
    saved: Option<SavedScenario>,
}

/// The path of the saved, shrunk scenario and the command that replays it.
#[derive(Debug, Serialize)]
struct SavedScenario {
    scenario: PathBuf,
    #[serde(rename = "replay")]
    replay_command: String,
}

fn run_scenario(args: &SimRunArgs) -> anyhow::Result<()> {
    let scenario = file::read(&args.scenario).map_err(ExitError::usage)?;
    if let Some(late) = scenario.acts.iter().find(|timed| timed.at_us > scenario.until_us) {
        eprintln!(
            "the run ends at {}, before the action at {}; raise until_us to include it",
            scenario.until_us, late.at_us
        );
    }
    let end = scenario.seed.checked_add(1);
    let own = end.map(|end| SeedRange { first: scenario.seed, end });
    let seeds = args.seeds.or(own).ok_or_else(|| {
        ExitError::usage(format!(
            "the scenario's seed {} is too large; use a smaller seed or pass --seeds",
            scenario.seed
        ))
    })?;
    if seeds.end - seeds.first == 1 {
        return run_single_seed(with_seed(&scenario, seeds.first), args);
    }
    let summary = play::run_seeds(seeds, None, |seed| with_seed(&scenario, seed));
    report_results(summary, None, args.json)
}

fn run_single_seed(scenario: Scenario, args: &SimRunArgs) -> anyhow::Result<()> {
    let started = Instant::now();
    let TracedRun { checked, sim, report } = trace::run_traced(&scenario, args.trace.as_deref())?;
    for (timed, error) in sim.acts_refused() {
        eprintln!("the action at {} was refused: {error}", timed.at_us);
    }
    let mut summary = SeedResults { elapsed: started.elapsed(), ..SeedResults::default() };
    if !args.json {
        print(&measurements::format(&report, &scenario))?;
    }
    summary.record(scenario, checked);
    report_results(summary, Some((sim.trace_hash(), report)), args.json)
}

fn with_seed(scenario: &Scenario, seed: u64) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.seed = seed;
    scenario
}

fn run_swarm(args: &SwarmArgs) -> anyhow::Result<()> {
    // By default, derive the first seed from the clock. It advances by one every 256 ns, much faster than
    // seeds can run, so consecutive invocations use different seeds.
    let first = || std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_nanos() as u64 >> 8);
    let seeds = args.seeds.unwrap_or_else(|| SeedRange { first: first(), end: u64::MAX });
    let until = args.minutes.map(|minutes| Instant::now() + Duration::from_secs_f64(minutes * 60.0));
    let draw = |seed| match args {
        SwarmArgs { large_stores: true, .. } => swarm::large_scenario(seed),
        SwarmArgs { rollouts: true, .. } => swarm::rollout_scenario(seed),
        SwarmArgs { power_failures: true, .. } => swarm::power_scenario(seed),
        _ => swarm::infrastructure_scenario(seed),
    };
    report_results(play::run_seeds(seeds, until, draw), None, args.json)
}

/// Prints the verdict. `single_run` has the trace hash and the measurements, if only one seed has run.
fn report_results(summary: SeedResults, single_run: Option<(u64, Report)>, json: bool) -> anyhow::Result<()> {
    let (hash, measurements) = single_run.unzip();
    let SeedResults { seed_count, settled_runs, is_mongering, elapsed, failure } = summary;
    let failure = failure.map(|failure| shrink_and_save(&failure)).transpose()?;
    let failed = failure.is_some();
    let trace_hash = hash.map(|hash| format!("{hash:016x}"));
    let report = SimReport {
        seed_count,
        settled_runs,
        elapsed_seconds: elapsed.as_secs_f64(),
        trace_hash,
        failure,
        measurements,
        is_mongering,
    };
    print(&if json { format!("{}\n", serde_json::to_string(&report)?) } else { format_report(&report) })?;
    if failed { Err(anyhow!("a property was violated")) } else { Ok(()) }
}

/// Shrinks the failing scenario and saves it to a file.
fn shrink_and_save(failure: &Failure) -> anyhow::Result<Finding> {
    let Failure { scenario, violation } = failure;
    eprintln!("seed {}: {violation}; shrinking the scenario …", scenario.seed);
    let smaller = shrink::shrink(scenario, shrink::RUNS_MAX);
    let (scenario, violation) = match &smaller {
        Some(smaller) => (&smaller.scenario, &smaller.violation),
        None => (scenario, violation),
    };
    let saved = save_scenario(scenario, &[PathBuf::from("."), std::env::temp_dir()])?;
    Ok(Finding { seed: scenario.seed, violation: violation.clone(), saved })
}

/// Writes `scenario` to the first writable directory in `directories`. If there is none, prints it to stderr so
/// that the finding is not lost.
fn save_scenario(scenario: &Scenario, directories: &[PathBuf]) -> anyhow::Result<Option<SavedScenario>> {
    let name = format!("rumormill-seed-{}.json", scenario.seed);
    let text = serde_json::to_string_pretty(scenario)?;
    for path in directories.iter().map(|directory| directory.join(&name)) {
        match std::fs::write(&path, &text) {
            Ok(()) => {
                let replay = format!("rumormill sim run {}", path.display());
                return Ok(Some(SavedScenario { scenario: path, replay_command: replay }));
            }
            Err(error) => eprintln!("failed to write {}: {error}", path.display()),
        }
    }
    eprintln!("the scenario could not be saved; its content follows:\n{text}");
    Ok(None)
}

fn format_report(report: &SimReport) -> String {
    let SimReport {
        seed_count: seeds,
        settled_runs: settled,
        elapsed_seconds: seconds,
        trace_hash,
        failure,
        ..
    } = report;
    let hash = trace_hash.as_ref().map(|hash| format!("trace hash {hash}\n")).unwrap_or_default();
    let early = match seeds - settled {
        0 => String::new(),
        _ if report.is_mongering => "; rumor mongering is not checked for convergence".to_owned(),
        early => format!("; {early} ended too early to check convergence"),
    };
    let ran = format!("{hash}{seeds} seeds in {seconds:.1} s{early}");
    match failure {
        None => format!("{ran}: every property holds\n"),
        Some(Finding { seed, violation, saved }) => {
            let saved = saved.as_ref().map(|SavedScenario { scenario, replay_command: replay }| {
                format!("shrunken scenario: {}\nreplay: {replay}\n", scenario.display())
            });
            format!("{ran}\nseed {seed}: {violation}\n{}", saved.unwrap_or_default())
        }
    }
}
