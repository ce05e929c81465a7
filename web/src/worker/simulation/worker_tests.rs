use super::*;
use crate::draw::nodes::WriteState;
use crate::protocol::{NodeState, Operation, TimedOperation, decode, encode};
use rumormill_sim::Scenario;
use std::cell::Cell;

/// Returns a worker whose real-time clock is frozen, so that only the event limit can cut a command short.
fn worker() -> SimWorker {
    SimWorker::new(|| 0.0)
}

fn start(nodes: u32, script: Vec<TimedOperation>) -> Request {
    let scenario = Scenario::new(nodes).with_seed(3);
    Request::new(
        SimCommand::Start { run: 7, scenario: Box::new(scenario), script, is_seekable: true },
        ReportOptions::default(),
    )
}

fn frame(report: Report) -> Frame {
    match report {
        Report::Frame(frame) => *frame,
        other => panic!("not a frame: {other:?}"),
    }
}

fn write(node: u32, value: &str) -> Operation {
    Operation::Write { node, key: "color".into(), value: value.into() }
}

fn text() -> ReportOptions {
    ReportOptions { text: true, node: Some(2), rows: 1..3, ..ReportOptions::default() }
}

#[test]
fn frames_report_write_propagation() {
    let mut worker = worker();
    let begun = frame(worker.execute(start(9, vec![TimedOperation::new(500_000, write(0, "red"))])));
    assert_eq!((begun.run, begun.now_us, begun.marks.len(), begun.spread.up), (7, 0, 9, 9));
    let before = frame(
        worker.execute(Request::new(PlaybackCommand::Advance { to_us: 499_999 }, ReportOptions::default())),
    );
    assert_eq!((before.spread.since_us, before.spread.informed), (None, 0));
    let after = frame(worker.execute(Request::new(PlaybackCommand::Advance { to_us: 5_000_000 }, text())));
    assert_eq!(after.now_us, 5_000_000);
    assert_eq!(after.applied_operations, [TimedOperation::new(500_000, write(0, "red"))]);
    assert_eq!((after.spread.since_us, after.spread.informed), (Some(500_000), 9));
    assert!(after.spread.converged);
    assert!(after.spread.complete_us > Some(500_000));
    assert!(after.marks.iter().all(|mark| mark.write == WriteState::Has));
    assert!(after.marks.iter().all(|mark| mark.state == NodeState::Alive));
    let times: Vec<u64> = after.samples.iter().map(|sample| sample.at_us).collect();
    assert!(times.is_sorted(), "{} samples", times.len());
    assert!(times.len() > 100, "{} samples", times.len());
    let text = after.text.expect("the data was requested");
    let inside = text.node.expect("node 2 exists").internals.expect("the node is running");
    assert_eq!((inside.entries[0].key.as_str(), inside.entries[0].value.as_str()), ("color", "\"red\""));
    assert_eq!(inside.status_counts, [9, 0, 0, 0, 0, 0]);
    assert_eq!(text.rows.iter().map(|row| row.node).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn tick_length_does_not_affect_result() {
    let counts = [1_000u64, 77_777, 4_000_000].map(|tick_us| {
        let mut worker = worker();
        worker.execute(start(
            12,
            vec![
                TimedOperation::new(100_000, write(3, "1")),
                TimedOperation::new(900_000, Operation::Crash(5)),
            ],
        ));
        let mut to_us = 0;
        let mut last = Frame::default();
        while to_us < 4_000_000 {
            to_us = (to_us + tick_us).min(4_000_000);
            last = frame(worker.execute(Request::new(PlaybackCommand::Advance { to_us }, text())));
        }
        last.text.expect("the data was requested").totals
    });
    assert!(counts[0].events > 100);
    assert_eq!(counts[0], counts[1]);
    assert_eq!(counts[1], counts[2]);
}

#[test]
fn tick_ends_at_time_budget() {
    let ticks = std::rc::Rc::new(Cell::new(0.0));
    let clock = {
        let ticks = ticks.clone();
        move || {
            ticks.set(ticks.get() + 5.0);
            ticks.get()
        }
    };
    let mut worker = SimWorker::new(clock);
    worker.execute(start(50, vec![]));
    let report = frame(
        worker
            .execute(Request::new(PlaybackCommand::Advance { to_us: 60_000_000 }, ReportOptions::default())),
    );
    assert!(report.now_us > 0, "{}", report.now_us);
    assert!(report.now_us < 60_000_000, "{}", report.now_us);
    assert!(report.took_us > 0);
}

#[test]
fn partition_blocks_write_until_healed() {
    let mut worker = worker();
    worker.execute(start(10, vec![]));
    worker.execute(Request::new(PlaybackCommand::Advance { to_us: 100_000 }, ReportOptions::default()));
    let cut = frame(worker.execute(Request::new(
        SimCommand::Do { operations: vec![Operation::Cut(vec![5, 6, 7, 8, 9])] },
        ReportOptions::default(),
    )));
    assert_eq!(cut.groups, [0, 0, 0, 0, 0, 1, 1, 1, 1, 1]);
    assert!(cut.spread.is_partitioned);
    worker
        .execute(Request::new(SimCommand::Do { operations: vec![write(0, "x")] }, ReportOptions::default()));
    let parted = frame(
        worker.execute(Request::new(PlaybackCommand::Advance { to_us: 8_000_000 }, ReportOptions::default())),
    );
    assert_eq!(parted.spread.informed, 5);
    worker.execute(Request::new(
        SimCommand::Do { operations: vec![Operation::Heal] },
        ReportOptions::default(),
    ));
    let healed = frame(
        worker
            .execute(Request::new(PlaybackCommand::Advance { to_us: 30_000_000 }, ReportOptions::default())),
    );
    assert_eq!((healed.spread.informed, healed.groups.len()), (10, 0));
}

#[test]
fn invalid_commands_are_rejected_with_reason() {
    let mut worker = worker();
    assert_eq!(worker.execute(Request::new(PlaybackCommand::Report, ReportOptions::default())), Report::Idle);
    assert!(matches!(worker.execute(start(0, vec![])), Report::Rejected(why) if why.contains("0 nodes")));
    worker.execute(start(3, vec![]));
    let crash = |worker: &mut SimWorker| {
        frame(worker.execute(Request::new(
            SimCommand::Do { operations: vec![Operation::Crash(1)] },
            ReportOptions::default(),
        )))
    };
    assert_eq!(crash(&mut worker).rejection, None);
    let again = crash(&mut worker);
    assert!(again.rejection.is_some_and(|why| why.contains("not running")));
    assert_eq!(again.marks[1].state, NodeState::Down);
    let still_there = worker.execute(Request::new(PlaybackCommand::Report, ReportOptions::default()));
    assert_eq!(frame(still_there).rejection, None, "a rejection is reported once");
    assert!(matches!(worker.execute(start(0, vec![])), Report::Rejected(_)));
    assert!(
        matches!(
            worker.execute(Request::new(PlaybackCommand::Report, ReportOptions::default())),
            Report::Frame(_)
        ),
        "the old run remains"
    );
}

#[test]
fn node_can_leave_and_restart() {
    let mut worker = worker();
    worker.execute(start(4, vec![TimedOperation::new(200_000, Operation::Leave(2))]));
    let gone = frame(worker.execute(Request::new(PlaybackCommand::Advance { to_us: 3_000_000 }, text())));
    assert_eq!(gone.marks[2].state, NodeState::Left);
    assert_eq!(gone.text.and_then(|text| text.node).and_then(|node| node.internals), None);
    worker.execute(Request::new(
        SimCommand::Do { operations: vec![Operation::Restart(2)] },
        ReportOptions::default(),
    ));
    let back = frame(
        worker.execute(Request::new(PlaybackCommand::Advance { to_us: 6_000_000 }, ReportOptions::default())),
    );
    assert_eq!(back.marks[2].state, NodeState::Alive);
}

#[test]
fn step_handles_one_event_or_scripted_operation() {
    let mut worker = worker();
    worker.execute(start(3, vec![TimedOperation::new(1, write(0, "x"))]));
    let mut done = 0;
    let mut last_us = 0;
    for _ in 0..20 {
        let step = frame(worker.execute(Request::new(PlaybackCommand::Step, ReportOptions::default())));
        assert!(step.now_us >= last_us);
        last_us = step.now_us;
        done += step.applied_operations.len();
    }
    assert_eq!(done, 1);
}

#[test]
fn commands_round_trip_and_garbage_is_rejected() {
    let mut worker = worker();
    let report: Report =
        decode(&worker.respond(&encode(&start(5, vec![TimedOperation::new(9, write(1, "[1,2]"))])))).unwrap();
    assert_eq!(frame(report).marks.len(), 5);
    let report: Report = decode(
        &worker.respond(&encode(&Request::new(PlaybackCommand::Advance { to_us: 2_000_000 }, text()))),
    )
    .unwrap();
    assert!(frame(report).text.is_some_and(|text| !text.lines.is_empty()));
    let report: Report = decode(&worker.respond(&[0xff; 9])).unwrap();
    assert!(matches!(report, Report::Rejected(_)));
}

#[test]
fn only_known_scenarios_have_a_hash() {
    let name = rumormill_sim::scenarios::named()[0].name.clone();
    let hash = |name: &str| match worker().execute(Request::new(
        SimCommand::TraceHash { id: 4, name: name.to_owned() },
        ReportOptions::default(),
    )) {
        Report::TraceHash { id: 4, hash } => hash,
        other => panic!("{other:?}"),
    };
    assert_eq!(hash(&name), trace_hash_of(&name).ok_or_else(String::new));
    assert!(hash("no such").is_err());
}

#[test]
fn simulator_rejects_recordings() {
    let open = Command::Open { run: 1, name: String::new(), bytes: Vec::new() };
    assert!(matches!(worker().execute(Request::new(open, text())), Report::Rejected(_)));
}
