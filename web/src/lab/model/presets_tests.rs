//! Checks each preset's description against its run.

use super::*;
use crate::protocol::service::ServiceFrame;
use crate::protocol::{
    Arrival, Frame, MatrixCell, PlaybackCommand, Report, ReportOptions, Request, SimCommand, Text, ViewData,
    ViewRequest,
};
use crate::setup::is_large;
use crate::worker::simulation::worker::SimWorker;
use rumormill_core::Status;

fn played(preset: Preset, seconds: u64) -> Frame {
    let mut worker = SimWorker::new(|| 0.0);
    let scenario = Box::new(preset.setup.scenario().expect("presets are valid"));
    let options = ReportOptions { text: true, ..ReportOptions::default() };
    worker.execute(Request::new(
        SimCommand::Start { run: 1, scenario, script: preset.script, is_seekable: false },
        options.clone(),
    ));
    let to_us = seconds * 1_000_000;
    loop {
        match worker.execute(Request::new(PlaybackCommand::Advance { to_us }, options.clone())) {
            Report::Frame(frame) if frame.now_us < to_us => {}
            Report::Frame(frame) => return *frame,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn every_preset_runs_with_valid_actions() {
    for preset in all() {
        assert_eq!(find(preset.name), Some(preset));
        let acts = preset.script.len();
        let mut preset = preset.clone();
        // Only the nightly browser test plays a large preset at its full size.
        if is_large(preset.setup.scenario().expect("presets are valid").nodes) {
            preset.setup = preset.setup.with(Field::Nodes, "100");
        }
        let frame = played(preset.clone(), 3);
        assert!(frame.rejection.is_none(), "{}", preset.name);
        assert_eq!(frame.applied_operations.is_empty(), preset.name == "empty", "{}", preset.name);
        assert!(frame.applied_operations.len() <= acts);
    }
}

/// A running simulation of a preset, which a test can advance and inspect.
struct Watched {
    worker: SimWorker,
    now_us: u64,
}

impl Watched {
    fn new(preset: Preset) -> Self {
        let mut worker = SimWorker::new(|| 0.0);
        let scenario = Box::new(preset.setup.scenario().expect("presets are valid"));
        worker.execute(Request::new(
            SimCommand::Start { run: 1, scenario, script: preset.script, is_seekable: false },
            ReportOptions::default(),
        ));
        Self { worker, now_us: 0 }
    }

    /// Advances to `to_ms` and returns a frame with `node`'s details and the membership matrix.
    fn at(&mut self, to_ms: u64, node: u32) -> Frame {
        let view = ViewRequest::Beliefs(0);
        let options = ReportOptions { text: true, node: Some(node), view, ..ReportOptions::default() };
        while self.now_us < to_ms * 1_000 {
            match self
                .worker
                .execute(Request::new(PlaybackCommand::Advance { to_us: to_ms * 1_000 }, options.clone()))
            {
                Report::Frame(frame) if frame.now_us < to_ms * 1_000 => self.now_us = frame.now_us,
                Report::Frame(frame) => return *frame,
                other => panic!("{other:?}"),
            }
        }
        panic!("the time has already passed");
    }
}

#[test]
fn write_crosses_zones_once_and_moved_node_is_delayed() {
    let mut run = Watched::new(ocean());
    let flights = run.at(2_150, 0).flights;
    assert_eq!(
        flights.iter().filter(|flight| flight.payload && (flight.from < 12) != (flight.to < 12)).count(),
        1
    );
    let learned = |run: &mut Watched| text(&run.at(4_000, 5)).node.as_ref().and_then(|node| node.arrival);
    assert_eq!(learned(&mut run), Some(Arrival { at_us: 2_100_000, hops: 1 }));
    let mut moved = ocean();
    moved
        .script
        .push(TimedOperation::new(1_900_000, Operation::Move { node: 5, away_us: 300_000, degrees: 0 }));
    assert_eq!(learned(&mut Watched::new(moved)), Some(Arrival { at_us: 2_400_000, hops: 1 }));
}

/// Returns the number of nodes whose member list shows node `of` with `status`.
fn believing(frame: &Frame, of: u32, status: Status) -> usize {
    let ViewData::Beliefs(matrix) = &text(frame).view_data else { panic!("expected the membership matrix") };
    let column = matrix.cells.chunks(matrix.columns as usize).map(|row| row[of as usize]);
    column.filter(|known| *known == MatrixCell::Status(status)).count()
}

fn text(frame: &Frame) -> &Text {
    frame.text.as_deref().expect("the data was requested")
}

fn value(frame: &Frame) -> String {
    let detail = text(frame).node.as_ref().expect("the data was requested");
    detail.internals.as_ref().expect("the node is running").entries[0].value.clone()
}

#[test]
fn first_rumor_takes_two_hops() {
    let first = played(first_rumor(), 4).spread;
    assert_eq!((first.informed, first.converged), (50, true));
    assert!(first.hops == 2, "{} hops", first.hops);
}

#[test]
fn binary_tree_takes_four_hops() {
    let spread = played(tree(), 3).spread;
    assert_eq!((spread.informed, spread.hops), (31, 4));
}

#[test]
fn thousand_nodes_take_three_hops() {
    let thousand = played(thousand(), 5).spread;
    assert_eq!(thousand.informed, 1_000);
    assert!(thousand.hops == 3, "{} hops", thousand.hops);
}

#[test]
fn partition_diverges_until_heal_and_keeps_increments() {
    let mut run = Watched::new(partition());
    let one = value(&run.at(8_000, 3));
    let other = value(&run.at(8_100, 30));
    assert_eq!((one.as_str(), other.as_str()), ("\"red\"", "\"blue\""));
    let healed = run.at(25_000, 3);
    assert!(healed.spread.converged);
    assert!(!healed.spread.is_partitioned);
    let entries = &text(&healed)
        .node
        .as_ref()
        .expect("the data was requested")
        .internals
        .as_ref()
        .expect("the node is running")
        .entries;
    let values: Vec<&str> = entries.iter().map(|entry| entry.value.as_str()).collect();
    assert_eq!(values, ["\"blue\"", "2"]);
}

#[test]
fn plain_tree_misses_nodes_under_loss() {
    let lossy = played(loss(), 4).spread;
    assert!(lossy.informed < lossy.up, "{lossy:?}");
}

#[test]
fn throttled_writes_converge() {
    let starved = played(tokens(), 40);
    assert!(starved.spread.converged, "{:?}", starved.spread);
    assert!(text(&starved).totals.throttled > 0);
}

#[test]
fn flapping_node_is_suspected_and_recovers() {
    let mut run = Watched::new(flapping());
    let mut suspected = 0;
    for step in 1..=12 {
        suspected = suspected.max(believing(&run.at(2_000 + step * 250, 0), 7, Status::Suspect));
    }
    assert!(suspected > 0);
    let back = run.at(8_000, 7);
    assert_eq!(believing(&back, 7, Status::Alive), 20);
    let end = run.at(26_000, 7);
    assert_eq!(believing(&end, 7, Status::Alive), 20);
    assert_eq!(text(&end).node.as_ref().expect("the data was requested").generation.0, 4);
}

#[test]
fn concurrent_values_are_kept_until_superseded() {
    let mut run = Watched::new(conflict());
    for (at_ms, node) in [(4_000, 0), (4_010, 12), (4_020, 19)] {
        let kept = value(&run.at(at_ms, node));
        assert!(kept.contains("ada"), "{kept}");
        assert!(kept.contains("bob"), "{kept}");
    }
    assert_eq!(value(&run.at(9_000, 12)), "\"eve\"");
}

#[test]
fn false_suspicion_is_refuted_in_time() {
    let mut run = Watched::new(suspicion());
    let mut suspected = 0;
    let mut down = 0;
    for step in 1..=60 {
        let frame = run.at(2_000 + step * 100, 0);
        suspected = suspected.max(believing(&frame, 12, Status::Suspect));
        down += believing(&frame, 12, Status::Down);
    }
    assert!(suspected > 0, "{suspected} suspected it, {down} marked it down");
    assert!(down == 0, "{suspected} suspected it, {down} marked it down");
    let end = run.at(12_000, 12);
    assert_eq!(believing(&end, 12, Status::Alive), 20);
    let inside =
        text(&end).node.as_ref().and_then(|detail| detail.internals.clone()).expect("the node is running");
    let own = inside
        .members
        .iter()
        .find(|member| member.node == Some(12))
        .expect("a node is in its own member list");
    assert!(own.incarnation.0 > 1, "{own:?}");
}

#[test]
fn slow_node_delays_downstream_nodes() {
    let mut run = Watched::new(slow());
    let early = run.at(2_500, 1);
    let has = |node: usize| early.marks[node].write == crate::draw::nodes::WriteState::Has;
    assert!([2, 5, 6, 11, 12, 13, 14].into_iter().all(has), "the right subtree has the write");
    assert!(![1, 3, 4, 7, 8, 9, 10].into_iter().any(has), "the left subtree does not have the write");
    let late = run.at(2_850, 1);
    assert_eq!((late.spread.informed, late.marks[1].write), (30, crate::draw::nodes::WriteState::Lacks));
    assert_eq!(run.at(6_000, 1).spread.informed, 31);
}

#[test]
fn mass_restart_recovers_within_two_seconds() {
    let mut run = Watched::new(mass_restart());
    assert_eq!(run.at(2_900, 0).spread.informed, 40);
    assert_eq!(run.at(3_500, 0).spread.up, 10);
    let back = run.at(6_000, 0).spread;
    assert_eq!((back.informed, back.up), (40, 40));
}

fn service_at(run: &mut Watched, at_ms: u64) -> ServiceFrame {
    run.at(at_ms, 0).service.expect("the service is deployed")
}

#[test]
fn bad_write_breaks_all_machines_and_bad_rollout_breaks_one() {
    let mut run = Watched::new(rollout());
    assert_eq!(service_at(&mut run, 4_900).broken.len(), 12);
    let reverted = service_at(&mut run, 12_900);
    assert!(reverted.broken.is_empty());
    assert_eq!(reverted.rollout_status.as_deref(), Some("The rollout failed on n00."));
    let end = service_at(&mut run, 32_000);
    assert_eq!(end.rollout_status.as_deref(), Some("The rollout has committed."));
    let broken: Vec<_> = end.changes.iter().map(|change| change.broken_max).collect();
    assert_eq!(broken, [0, 12, 0, 1, 0]);
    let frame = run.at(32_100, 11);
    assert_eq!(value(&frame), "\"good 5\"");
}

#[test]
fn partitioned_rollout_stalls_and_reverts_at_its_deadline() {
    let mut preset = rollout();
    preset.script.push(TimedOperation::new(14_000_000, Operation::Cut((6..12).collect())));
    let mut run = Watched::new(preset);
    let stalled = service_at(&mut run, 32_000);
    assert_eq!(stalled.staged, [0, 1, 2, 3, 4, 5]);
    assert_eq!(stalled.rollout_status.as_deref(), Some("Wave 3 of 3 is waiting for n06."));
    let end = service_at(&mut run, 36_000);
    assert!(end.staged.is_empty());
    assert_eq!(end.rollout_status.as_deref(), Some("The rollout missed its deadline."));
    assert_eq!(value(&run.at(36_100, 0)), "\"good 3\"");
}

#[test]
fn keys_of_a_rollout_are_not_listed() {
    let frame = Watched::new(rollout()).at(9_000, 0);
    assert!(!format!("{:?}", text(&frame)).contains("rumormill:"));
}
