//! Exports a simulation: its operations, node table, scenario file, event trace and trace hash. The trace is
//! produced by replaying the simulation, because the interactive one computes no hash and keeps only recent
//! events.

use crate::protocol::{Record, Replayed, TimedOperation};
use crate::worker::recording::file::lines;
use crate::worker::simulation::facts::FactLog;
use crate::worker::simulation::frames;
use crate::worker::simulation::run::Run;
use crate::worker::simulation::timeline::Timeline;
use rumormill_core::{Duration, Instant};
use rumormill_sim::Scenario;

/// Maximum number of trace records in an export. A longer trace keeps its last records and states how many
/// were omitted.
pub const TRACE_RECORDS_MAX: u32 = 200_000;

/// The number of events simulated per call while replaying a run. It does not affect the result.
const BATCH: u32 = 100_000;

/// Collects the current simulation's operations, node table and scenario file for export.
pub(super) fn record(timeline: &Timeline) -> Record {
    let run = &timeline.run;
    let mut scenario = run.sim.recorded();
    scenario.until_us = Duration::from_micros(run.now_us());
    Record {
        now_us: run.now_us(),
        event: timeline.event(),
        log: timeline.log(),
        applied_count: run.applied_count,
        rows: frames::rows(run, 0, run.sim.nodes()),
        scenario: yaml(&scenario),
    }
}

/// Formats a scenario as YAML with one line per field and action. Values are JSON, which is valid YAML.
fn yaml(scenario: &Scenario) -> String {
    let serde_json::Value::Object(parts) =
        serde_json::to_value(scenario).expect("scenarios are serialisable")
    else {
        return String::new();
    };
    let mut text = String::new();
    for (name, part) in &parts {
        match part {
            serde_json::Value::Array(items) if !items.is_empty() => {
                text.push_str(&format!("{name}:\n"));
                items.iter().for_each(|item| text.push_str(&format!("  - {item}\n")));
            }
            part => text.push_str(&format!("{name}: {part}\n")),
        }
    }
    escape_for_yaml(&text)
}

/// Escapes the characters that JSON allows in a string, but that YAML rejects or reads as a line break.
fn escape_for_yaml(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for character in json.chars() {
        match character {
            '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                text.push_str(&format!("\\u{:04x}", u32::from(character)));
            }
            _ => text.push(character),
        }
    }
    text
}

/// Replays a simulation from its start up to the simulated time `to_us`, to compute its event trace and hash.
pub(super) fn rerun(
    scenario: Scenario,
    script: &[TimedOperation],
    to_us: u64,
    with_lines: bool,
) -> Result<Replayed, String> {
    let header = scenario.trace_header("the simulator");
    let mut run = Run::new(scenario)?;
    run.sim.set_hashing(true);
    run.sim.keep_trace(if with_lines { TRACE_RECORDS_MAX } else { 0 });
    let mut facts = FactLog::default();
    if with_lines {
        run.sim.keep_watches(u32::MAX);
    }
    for TimedOperation { at_us, operation } in script.iter().filter(|timed| timed.at_us <= to_us) {
        play(&mut run, *at_us);
        // Ignore errors: an operation that is rejected in this replay was also rejected in the original
        // simulation.
        let _ = facts.perform(&mut run, operation);
    }
    play(&mut run, to_us);
    let lines = if with_lines {
        lines(&header, &facts.finish(&run.sim), &run.sim.take_trace())
    } else {
        String::new()
    };
    Ok(Replayed { hash: run.sim.trace_hash(), lines })
}

fn play(run: &mut Run, to_us: u64) {
    while run.sim.now() < Instant::from_micros(to_us) || !run.is_between_times() {
        if run.run_until(to_us, BATCH) < BATCH {
            break;
        }
    }
}

#[cfg(test)]
#[path = "random_run_tests.rs"]
mod random_run_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::nodes::WriteState;
    use crate::lab::model::presets;
    use crate::protocol::Operation;
    use crate::protocol::ReportOptions;
    use crate::worker::recording::playback::Recording;
    use rumormill_core::TraceRecord;
    use rumormill_sim::Sim;

    #[test]
    fn the_scenario_file_repeats_the_run_with_the_same_trace() {
        let preset = presets::find("partition").expect("the item exists");
        let scenario = preset.setup.scenario().expect("presets are valid");
        let mut timeline = Timeline::new(1, scenario.clone(), preset.script.clone()).expect("the run starts");
        timeline.advance(3_000_000, u32::MAX, || false);
        timeline.apply(Operation::Nat(7));
        timeline.apply(Operation::OutboundOnly(8));
        timeline.apply(Operation::Crash(5));
        timeline.apply(Operation::Crash(5));
        timeline.apply(Operation::Cut(vec![0, 1]));
        timeline.advance(5_500_000, u32::MAX, || false);
        let kept = record(&timeline);
        assert_eq!((kept.now_us, kept.rows.len()), (5_500_000, 40));
        assert!(kept.log.iter().any(|timed| timed.at_us > kept.now_us), "future operations are included");

        let replayed = rerun(scenario, &kept.log, kept.now_us, true).expect("the run can be replayed");
        let mut lines = replayed.lines.lines();
        assert!(lines.next().is_some_and(|line| line.starts_with("{\"rumormill_trace\":1")));
        let records: Vec<TraceRecord> = lines.map(|line| serde_json::from_str(line).expect(line)).collect();
        assert!(records.len() > 1_000);

        let mut sim = Sim::new(run_of(&kept.scenario)).expect("a valid scenario");
        sim.run_to_end();
        assert_eq!(sim.trace_hash(), replayed.hash);
        assert_eq!(sim.now(), Instant::from_micros(kept.now_us));
    }

    #[test]
    fn exported_recording_shows_the_same_replication_as_the_simulator() {
        let increment = |node| Operation::Increment { node, key: "visits".into(), by: 1 };
        let write = |node, value: &str| Operation::Write { node, key: "k".into(), value: value.into() };
        let script = [
            TimedOperation::new(500_000, write(0, "a")),
            TimedOperation::new(1_000_000, Operation::Cut(vec![3, 4, 5])),
            TimedOperation::new(1_100_000, increment(0)),
            TimedOperation::new(1_100_000, increment(0)),
            TimedOperation::new(1_200_000, write(4, "b")),
            TimedOperation::new(1_300_000, Operation::Delete { node: 1, key: "k".into() }),
            TimedOperation::new(1_900_000, write(2, "c")),
            TimedOperation::new(1_900_000, Operation::Crash(2)),
            TimedOperation::new(1_900_000, Operation::Restart(2)),
            TimedOperation::new(2_000_000, Operation::Heal),
            TimedOperation::new(2_500_000, Operation::Crash(5)),
            TimedOperation::new(3_000_000, Operation::RestartWithData(5)),
        ];
        let scenario = Scenario::new(6);
        let lines = rerun(scenario.clone(), &script, 8_000_000, true).expect("a valid run").lines;
        let mut recording = Recording::open(1, String::new(), lines.as_bytes()).expect("a valid recording");
        let mut run = Run::new(scenario).expect("a valid run");
        for at_us in (0..7_000_000).step_by(50_000) {
            play(&mut run, at_us);
            for timed in script.iter().filter(|timed| timed.at_us == at_us) {
                run.perform(&timed.operation).expect("a valid operation");
            }
            recording.seek(at_us);
            for watch in run.sim.watches() {
                let marks = recording
                    .frame(&ReportOptions { write: Some(watch.number), ..ReportOptions::default() })
                    .marks;
                let shown: Vec<_> = marks.iter().map(|mark| mark.write).collect();
                let actual: Vec<WriteState> =
                    watch.iter().map(|delivery| delivery.is_some().into()).collect();
                assert_eq!(shown, actual, "write {} at {at_us}", watch.number);
            }
        }
        assert_eq!(run.sim.watches().count(), 6);
    }

    /// Returns a preset at the time `at_us`, and its recording.
    fn recorded_preset(name: &str, at_us: u64) -> (Timeline, Recording) {
        let preset = presets::find(name).expect("the preset exists");
        let scenario = preset.setup.scenario().expect("presets are valid");
        let lines = rerun(scenario.clone(), &preset.script, at_us, true).expect("a valid run").lines;
        let mut recording = Recording::open(1, String::new(), lines.as_bytes()).expect("a valid recording");
        recording.seek(at_us);
        let mut timeline = Timeline::new(1, scenario, preset.script.clone()).expect("the run starts");
        timeline.advance(at_us, u32::MAX, || false);
        (timeline, recording)
    }

    #[test]
    fn recording_counts_the_same_hops_after_crashes() {
        let (mut timeline, mut recording) = recorded_preset("mass-restart", 3_500_000);
        let options = ReportOptions::default();
        assert_eq!(recording.frame(&options).spread.hops, frames::frame(&mut timeline, &options).spread.hops);
    }

    #[test]
    fn recording_gives_the_same_time_after_restarts_without_data() {
        let (mut timeline, mut recording) = recorded_preset("mass-restart", 9_000_000);
        let options = ReportOptions::default();
        let expected = frames::frame(&mut timeline, &options).spread.complete_us;
        assert!(expected.is_some_and(|complete_us| complete_us < 2_000_000), "{expected:?}");
        assert_eq!(recording.frame(&options).spread.complete_us, expected);
    }

    #[test]
    fn restart_as_an_outbound_only_node_is_no_crash() {
        let (_, recording) = recorded_preset("nat", 13_000_000);
        let incidents = &recording.summary().incidents;
        assert!(incidents.iter().all(|incident| !incident.is_critical), "{incidents:?}");
    }

    /// Parses a scenario file as `rumormill sim run` does.
    pub(super) fn run_of(text: &str) -> Scenario {
        let value: serde_json::Value = serde_saphyr::from_str(text).expect("valid YAML");
        serde_json::from_value(value).expect("a valid scenario")
    }

    #[test]
    fn scenario_file_keeps_the_order_of_operations_at_one_instant() {
        let write = Operation::Write { node: 4, key: "k".into(), value: "a".into() };
        let script =
            [write, Operation::OutboundOnly(4)].map(|operation| TimedOperation::new(500_000, operation));
        let mut timeline = Timeline::new(1, Scenario::default(), script.to_vec()).expect("the run starts");
        timeline.advance(2_000_000, u32::MAX, || false);
        let exported = record(&timeline);
        let replayed =
            rerun(Scenario::default(), &script, exported.now_us, false).expect("the run can be replayed");
        let mut sim = Sim::new(run_of(&exported.scenario)).expect("a valid scenario");
        sim.run_to_end();
        assert_eq!(sim.trace_hash(), replayed.hash);
    }

    #[test]
    fn scenario_file_repeats_a_run_with_rollouts() {
        let preset = presets::find("rollout").expect("the preset exists");
        let scenario = preset.setup.scenario().expect("presets are valid");
        let mut timeline = Timeline::new(1, scenario.clone(), preset.script.clone()).expect("the run starts");
        timeline.advance(16_000_000, u32::MAX, || false);
        let exported = record(&timeline);
        let replayed =
            rerun(scenario, &exported.log, exported.now_us, false).expect("the run can be replayed");
        let mut sim = Sim::new(run_of(&exported.scenario)).expect("a valid scenario");
        sim.run_to_end();
        assert_eq!(sim.trace_hash(), replayed.hash);
    }
}
