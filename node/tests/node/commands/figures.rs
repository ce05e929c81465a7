use super::{free_ports, rumormill, succeeds, text};
use rumormill_sim::experiment::{Experiment, Measure, Setting, csv_heading, csv_row};
use serde_json::{Value, json};
use std::path::Path;

#[test]
fn bench_spread_reports_latency_and_cost() {
    let listen = free_ports(3);
    for processes in [&[][..], &["--processes", "--listen", &listen]] {
        let arguments = ["bench", "spread", "--nodes", "3", "--updates", "4", "--idle-s", "1", "--json"];
        let text = succeeds(&[&arguments[..], processes].concat());
        let lines: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).expect("JSON lines")).collect();
        assert_eq!(lines.len(), 4 + 1, "{text}");
        let summary = &lines[4];
        assert_eq!(
            (&summary["nodes"], &summary["updates"], &summary["lost"]),
            (&json!(3), &json!(4), &json!(0))
        );
        let times: Vec<f64> =
            lines[..4].iter().map(|line| line["ms"].as_f64().expect("update reached all nodes")).collect();
        assert_eq!(summary["max_ms"].as_f64(), times.iter().copied().reduce(f64::max));
        let messages = summary["messages_per_update"].as_f64().expect("a count");
        assert!(messages >= 2.0, "each of the other nodes needs a message: {summary}");
        let mut figures = vec!["messages_per_update", "idle_bytes_per_second_per_node"];
        if cfg!(target_os = "linux") {
            figures.push("rss_bytes_per_node");
        }
        for figure in figures {
            assert!(summary[figure].as_f64().is_some_and(|figure| figure > 0.0), "{figure}: {summary}");
        }
    }
}

#[test]
fn sim_spread_reports_reproducible_runs() {
    let arguments =
        ["sim", "spread", "--nodes", "30", "--strategy", "tree", "--seed", "5", "--runs", "4", "--json"];
    let printed = succeeds(&arguments);
    let runs: Vec<Value> =
        printed.lines().map(|line| serde_json::from_str(line).expect("JSON lines")).collect();
    assert_eq!(runs.iter().map(|run| run["seed"].as_u64()).collect::<Vec<_>>(), [5, 6, 7, 8].map(Some));
    for run in &runs {
        assert_eq!(
            (&run["informed"], &run["nodes"], &run["strategy"]),
            (&json!(30), &json!(30), &json!("tree"))
        );
        assert!(run["hops_max"].as_u64().is_some_and(|hops| hops <= 5), "{run}");
        assert!(run["messages_until_quiet"].as_u64().is_some_and(|messages| messages <= 58), "{run}");
    }
    assert_eq!(succeeds(&arguments), printed, "the same seeds give the same results");
    let table = succeeds(&arguments[..arguments.len() - 1]);
    assert!(table.contains("the change reached all nodes in 4 of 4 runs"), "{table}");
}

/// The page builds its CSV file from the same functions, and shows this command.
#[test]
fn sim_spread_prints_the_figures_of_its_experiment() {
    let mut experiment = Experiment::default();
    experiment.runs = 3;
    for (setting, list) in [
        (Setting::Mode, "push,pull"),
        (Setting::Nodes, "9,4"),
        (Setting::Strategy, "random"),
        (Setting::Loss, "2.5%"),
    ] {
        experiment.set(setting, list).expect("valid values");
    }
    let mut csv = csv_heading();
    let mut means = Vec::new();
    for point in experiment.points().expect("valid points") {
        let spreads: Vec<_> =
            experiment.seeds().map(|seed| point.run(seed).expect("valid conditions")).collect();
        csv.extend(spreads.iter().map(|spread| csv_row(&point, spread)));
        means.push(format!(
            "{:.1}",
            spreads.iter().filter_map(|spread| spread.rounds).sum::<u64>() as f64 / 3.0
        ));
    }
    let command = experiment.command(Measure::Rounds);
    let arguments: Vec<&str> = command.split(' ').skip(1).collect();
    assert_eq!(succeeds(&[&arguments[..], &["--csv"]].concat()), csv);
    let table = succeeds(&arguments);
    let printed: Vec<&str> =
        table.lines().skip(1).take(4).filter_map(|row| row.split_whitespace().nth(2)).collect();
    assert_eq!(printed, means, "{table}");
    assert!(table.contains("extra exchange"), "{table}");
    assert!(table.contains("TCP resends"), "{table}");
}

#[test]
fn printed_command_runs_with_each_setting_as_the_axis() {
    for setting in Setting::ALL {
        let list = match setting {
            Setting::Nodes | Setting::Arity => "3,4",
            Setting::Strategy => "tree,hybrid",
            Setting::Mode => "push,pull",
            Setting::Fanout | Setting::Interest | Setting::WarmUp => "1,2",
            Setting::Interval => "250ms,2s",
            Setting::Latency => "0.5ms,10ms",
            Setting::Loss | Setting::Failed => "0%,2.5%",
            Setting::Fault => "none,loss:10%",
            Setting::Variation => "fixed,long-tail",
            Setting::Limiter => "unlimited,window:45:10s",
        };
        let mut experiment = Experiment::default();
        let base = [
            (Setting::Nodes, "4"),
            (Setting::Strategy, "random"),
            (Setting::Mode, "push"),
            (Setting::Latency, "1.5ms"),
        ];
        for (setting, list) in base.into_iter().chain([(setting, list)]) {
            experiment.set(setting, list).expect("valid values");
        }
        let points = experiment.points().expect("valid points");
        let rows = points.iter().map(|point| csv_row(point, &point.run(1).expect("valid conditions")));
        let command = experiment.command(Measure::Time) + " --csv";
        let arguments: Vec<&str> = command.split(' ').skip(1).collect();
        assert_eq!(succeeds(&arguments), csv_heading() + &rows.collect::<String>(), "{command}");
    }
}

/// A scenario that fails by design: a counter's tombstone is garbage-collected before the partitioned node
/// receives it.
const FAILS: &str = "
seed: 7
nodes: 2
limits: {deletes_us: 1000000, counters_us: 1000000}
acts:
  - {at_us: 1000000, act: {increment: {node: 1, key: a, by: 5}}}
  - {at_us: 4000000, act: {partition: {groups: [[0]]}}}
  - {at_us: 5000000, act: {delete: {node: 0, key: a}}}
  - {at_us: 6000000, act: {increment: {node: 1, key: a, by: 1}}}
  - {at_us: 9000000, act: heal}
";

#[test]
fn failing_scenario_is_printed_if_it_cannot_be_saved() {
    let place = Path::new(env!("CARGO_TARGET_TMPDIR")).join("full-of-folders");
    // Block the output path with a directory, because file permissions do not apply to root.
    std::fs::create_dir_all(place.join("rumormill-seed-7.json")).expect("create test fixture");
    std::fs::write(place.join("fails.yaml"), FAILS).expect("create test fixture");
    let mut command = rumormill(&["sim", "run", "fails.yaml", "--json"]);
    let output = command.current_dir(&place).env("TMPDIR", &place).output().expect("run rumormill");
    let stderr_text = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{stderr_text}");
    assert!(stderr_text.contains("could not be saved; its content follows"), "{stderr_text}");
    assert!(stderr_text.contains("\"seed\": 7"), "{stderr_text}");
    let report: Value = serde_json::from_slice(&output.stdout).expect("one value");
    let failure = report["failure"].as_object().expect("failure object");
    assert_eq!(failure["violation"]["property"], "counters");
    assert_eq!(failure.keys().collect::<Vec<_>>(), ["seed", "violation"], "the report has no scenario path");
}
