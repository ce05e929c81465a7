use super::*;
use crate::draw::nodes::WriteState;
use crate::protocol::paths::{Path, PathState};
use crate::protocol::recording_summary::Incident;
use crate::protocol::{MatrixCell, NodeState, ReportOptions, ViewData, ViewRequest};
use crate::worker::recording::file::{HeaderExtension, extended_lines};
use crate::worker::recording::matching::Transfer;
use rumormill_core::{Duration, MessageKind, Status};
use rumormill_sim::nightly::is_nightly;
use rumormill_sim::{Act, Scenario, Sim, Start, Timed};
use std::collections::BTreeSet;

#[path = "membership_tests.rs"]
mod membership;
#[path = "replication_tests.rs"]
mod replication;

/// Runs a scenario to its end, and returns the contents of its trace file and the simulator.
fn traced(scenario: &Scenario) -> (String, Sim) {
    let mut sim = Sim::new(scenario.clone()).expect("a valid scenario");
    sim.keep_trace(u32::MAX);
    sim.run_to_end();
    let known = scenario.start == Start::Known;
    let mut text = format!("{{\"rumormill_trace\":1,\"of\":\"a test\",\"known\":{known}}}\n");
    for record in sim.take_trace() {
        text.push_str(&serde_json::to_string(&record).expect("records are serialisable"));
        text.push('\n');
    }
    (text, sim)
}

/// Returns a ten-node scenario with a write, a crash, a network partition, and a second write on one side of
/// the partition.
fn eventful() -> Scenario {
    let at = |ms: u64, act| Timed { at_us: Duration::from_millis(ms), act };
    let set = |node, value: &str| Act::Set { node, key: "color".into(), value: value.into() };
    let acts = vec![
        at(500, set(0, "red")),
        at(1_500, Act::Crash { node: 7 }),
        at(2_000, Act::Partition { groups: vec![vec![0, 1, 2, 3, 4], vec![5, 6, 7, 8, 9]] }),
        at(2_500, set(1, "blue")),
    ];
    Scenario::new(10).with_seed(3).with_acts(acts).with_until(Duration::from_secs(12))
}

fn opened(text: &str) -> Recording {
    Recording::open(1, "test.jsonl".into(), text.as_bytes()).expect("a valid trace")
}

fn options(view: ViewRequest) -> ReportOptions {
    ReportOptions { text: true, node: Some(1), rows: 0..100, view, ..ReportOptions::default() }
}

#[test]
fn write_path_keeps_hop_of_node_that_received_it_again() {
    let at = |ms: u64, act| Timed { at_us: Duration::from_millis(ms), act };
    let write = at(500, Act::Set { node: 0, key: "color".into(), value: "red".into() });
    let mut scenario = eventful().with_nodes(30).with_acts(vec![write]);
    let way_to = |scenario: &Scenario, node| {
        let mut recording = opened(&traced(scenario).0);
        recording.seek(11_000_000);
        let text = recording.frame(&ReportOptions { node: Some(node), ..options(ViewRequest::Nothing) }).text;
        text.and_then(|text| text.node).expect("the item exists").path
    };
    let far = traced(&scenario)
        .1
        .latest()
        .and_then(|watch| watch.iter().position(|receipt| receipt.is_some_and(|receipt| receipt.hops == 2)));
    let far = far.expect("some node is more than one hop from the writer") as u32;
    let path = way_to(&scenario, far);
    let last = path.last().expect("the path is not empty");
    let restart = Act::Restart { node: last.from, data: false, moved: false };
    scenario.acts.extend([at(2_000, Act::Crash { node: last.from }), at(3_000, restart)]);
    assert_eq!((way_to(&scenario, far), path.len()), (path.clone(), 2));
}

#[test]
fn recording_opens_at_latest_incident_or_else_before_last_write() {
    let mut scenario = eventful();
    scenario.acts.retain(|timed| !matches!(timed.act, Act::Partition { .. }));
    let facts = opened(&traced(&scenario).0).summary().clone();
    let incidents: Vec<_> = facts.incidents.iter().map(|incident| incident.text.as_str()).collect();
    assert_eq!((facts.initial_position_us, incidents), (1_500_000, vec!["n7 crashed"]));
    scenario.acts.retain(|timed| !matches!(timed.act, Act::Crash { .. }));
    assert_eq!(opened(&traced(&scenario).0).summary().initial_position_us, 2_500_000 - BEFORE_WRITE_US);
}

#[test]
fn each_action_produces_one_mark() {
    let scenario = eventful();
    let marks: Vec<u64> = opened(&traced(&scenario).0).operations.iter().map(|timed| timed.at_us).collect();
    assert_eq!(marks, scenario.acts.iter().map(|act| act.at_us.as_micros()).collect::<Vec<_>>());
}

#[test]
fn missing_write_is_explained_from_records() {
    let (text, _) = traced(&eventful());
    let mut recording = opened(&text);
    let why = |recording: &mut Recording, node: u32| {
        let frame = recording.frame(&ReportOptions { node: Some(node), ..options(ViewRequest::Nothing) });
        frame.text.and_then(|text| text.node).and_then(|detail| detail.missing_reason)
    };
    recording.seek(11_000_000);
    let cut = why(&mut recording, 8).expect("the node is missing the write");
    assert!(cut.because.contains("is partitioned from"), "{cut:?}");
    assert!(cut.next.contains("before the recording ends"), "{cut:?}");
    assert!(why(&mut recording, 7).is_some_and(|why| why.because.contains("not running")));
    assert_eq!(why(&mut recording, 2), None, "the node has the write");
    // Seek to a time before the write has reached all nodes. The later trace records then show when it will
    // arrive.
    recording.seek(2_500_000);
    let waits = (2..5).find_map(|node| why(&mut recording, node)).expect("the write is still propagating");
    assert!(waits.next.contains("arrives at"), "{waits:?}");
}

#[test]
fn lost_and_throttled_sends_are_distinguished() {
    let header = r#"{"rumormill_trace":1,"of":"a test","known":true}"#;
    let wrote =
        r#"{"at":10,"node":"n1","event":{"node":{"changed":{"key":"k","kind":"register","from":null}}}}"#;
    let request = r#"{"at":10,"node":"n1","event":{"wrote":{"key":"k","what":"set 1"}}}"#;
    let other = r#"{"at":1,"node":"n2","event":{"node":{"round":{"number":1}}}}"#;
    let throttled = r#"{"at":30,"node":"n1","event":{"node":{"throttled":{"to":"n2","purpose":"PURPOSE"}}}}"#;
    let purpose = serde_json::to_value(rumormill_core::transport::limiter::Purpose::Eager)
        .expect("the value is serialisable");
    let throttled = throttled.replace("\"PURPOSE\"", &purpose.to_string());
    let why = |records: &[&str]| {
        let mut recording = opened(&[&[header][..], records].concat().join("\n"));
        recording.seek(u64::MAX);
        let frame = recording.frame(&options(ViewRequest::Nothing));
        frame
            .text
            .and_then(|text| text.node)
            .and_then(|detail| detail.missing_reason)
            .expect("n2 is missing the write")
            .because
    };
    assert!(why(&[other, request, wrote]).contains("known to have reached"));
    assert!(why(&[other, request, wrote, &throttled]).contains("rate limited"));
}

#[test]
fn final_state_matches_simulator() {
    let (text, sim) = traced(&eventful());
    let mut recording = opened(&text);
    assert_eq!(recording.summary().gaps, Vec::<String>::new());
    assert_eq!((recording.summary().own, recording.summary().names.len()), (10, 10));
    recording.seek(12_000_000);
    let frame = recording.frame(&options(ViewRequest::Beliefs(0)));
    for (view, mark) in sim.iter().zip(&frame.marks) {
        assert_eq!(
            (mark.state.is_up(), mark.write),
            (view.up, sim.has_latest(view.index).into()),
            "{}",
            view.id
        );
    }
    assert_eq!(frame.marks[7].state, NodeState::Down);
    assert_eq!((frame.spread.informed, frame.spread.up, frame.spread.is_partitioned), (5, 9, true));
    assert_eq!(frame.groups, [0, 0, 0, 0, 0, 1, 1, 1, 1, 1]);
    let text = frame.text.expect("the data was requested");
    let totals = sim.totals();
    assert_eq!((text.totals.messages, text.totals.bytes), (totals.messages, totals.bytes));
    assert_eq!((text.totals.payload, text.totals.throttled), (totals.payload_messages, totals.throttled));
    let ViewData::Beliefs(matrix) = text.view_data else { panic!("expected the membership matrix") };
    for view in sim.iter() {
        for of in sim.iter() {
            let cell = matrix.cells[view.index as usize * 10 + of.index as usize];
            let held = view.engine.and_then(|engine| engine.members().status(of.id));
            let expected = view
                .engine
                .map_or(MatrixCell::NotRunning, |_| held.map_or(MatrixCell::No, MatrixCell::Status));
            assert_eq!(cell, expected, "{} of {}", view.id, of.id);
        }
    }
}

#[test]
fn link_and_member_counts_match_engines_after_heal_and_restart() {
    let mut scenario = eventful().with_start(Start::Join).with_until(Duration::from_secs(90));
    let later = [(30, Act::Heal), (35, Act::Restart { node: 7, data: false, moved: false })];
    scenario.acts.extend(later.map(|(s, act)| Timed { at_us: Duration::from_secs(s), act }));
    let (text, sim) = traced(&scenario);
    let mut recording = opened(&text);
    recording.seek(u64::MAX);
    for (view, row) in sim.iter().zip(recording.record().rows) {
        let engine = view.engine.expect("the node is running");
        let linked = engine.linked_peers().len() as u32;
        assert_eq!((row.links, row.active), (linked, engine.members().active_count()), "{}", view.id);
    }
}

#[test]
fn cut_paths_and_node_faults_match_lab() {
    let at = |ms: u64, act| Timed { at_us: Duration::from_millis(ms), act };
    let acts = vec![
        at(500, Act::CutOneWay { from: 0, to: 3 }),
        at(600, Act::Slow { node: 3, delay_us: Duration::from_millis(500) }),
        at(700, Act::Clock { node: 3, skew_us: 60_000_000 }),
        at(2_000, Act::Heal),
    ];
    let scenario = Scenario::new(5).with_seed(3).with_acts(acts).with_until(Duration::from_secs(3));
    let (text, _) = traced(&scenario);
    let mut recording = opened(&text);
    recording.seek(1_000_000);
    let options = ReportOptions { node: Some(3), ..options(ViewRequest::Nothing) };
    let frame = recording.frame(&options);
    assert_eq!(frame.paths, [Path { from: 0, to: 3, state: PathState::CutOneWay }]);
    assert_eq!((frame.spread.is_partitioned, frame.spread.paths_cut), (false, 1));
    let facts = frame.text.expect("the data was requested").node.expect("node 3 exists").faults.facts();
    let [(_, slow), (_, clock), (_, cut)] = facts.as_slice() else { panic!("{facts:?}") };
    assert_eq!([slow, clock, cut], ["0.500 s", "60.000 s, ahead", "from n0"]);
    recording.seek(2_500_000);
    assert!(!recording.frame(&options).spread.has_cuts());
    assert!(recording.frame(&options).paths.is_empty());
}

#[test]
fn in_flight_messages_match_simulator() {
    let scenario = eventful();
    let (text, _) = traced(&scenario);
    let mut recording = opened(&text);
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    let mut seen = 0;
    for ms in (400..3_000).step_by(7) {
        sim.run_until(Instant::from_micros(ms * 1_000), u32::MAX);
        recording.seek(ms * 1_000);
        let there: BTreeSet<(u32, u32, u64)> = sim
            .in_flight()
            .filter(|flight| flight.lost.is_none())
            .map(|flight| (flight.from, flight.to, flight.sent_at.as_micros()))
            .collect();
        let here =
            recording.frame(&ReportOptions::default()).flights.into_iter().filter(|flight| !flight.lost);
        // Two handshakes between the same nodes cannot be distinguished.
        let greeting = |from: u32, to: u32| {
            let mut there = sim.in_flight().filter(|flight| is_greeting(flight.kind));
            there.any(|flight| (flight.from, flight.to) == (from, to))
        };
        let here: BTreeSet<(u32, u32, u64)> = here
            .map(|flight| (flight.from.into(), flight.to.into(), flight.sent_us))
            .filter(|flight| there.contains(flight) || !greeting(flight.0, flight.1))
            .collect();
        // The recording may show fewer messages in flight than the simulator. Unlike the simulator, the
        // recording already knows which messages will be lost later, at the receiver or when their connection
        // closes.
        assert!(here.is_subset(&there), "at {ms} ms: {here:?} and {there:?}");
        seen += here.len();
    }
    assert!(seen > 50, "{seen}");
}

/// Returns a ten-node scenario with a temporary partition, which closes connections and loses messages in
/// flight.
fn cut_and_healed(seed: u64) -> Scenario {
    let at = |ms: u64, act| Timed { at_us: Duration::from_millis(ms), act };
    let groups = vec![vec![0, 1, 2, 3, 4], vec![5, 6, 7, 8, 9]];
    let acts = vec![
        at(1_000, Act::Partition { groups }),
        at(2_000, Act::Set { node: 0, key: "color".into(), value: "red".into() }),
        at(5_000, Act::Heal),
        at(5_500, Act::Crash { node: 7 }),
        at(5_700, Act::Restart { node: 7, data: false, moved: false }),
    ];
    Scenario::new(10).with_seed(seed).with_acts(acts).with_until(Duration::from_secs(8))
}

#[test]
fn partition_and_heal_produce_no_phantom_messages() {
    // Summed over all sampled times, `all` counts the handshakes in flight in the simulator, and `held`
    // counts those that the recording shows.
    let mut held = 0;
    let mut all = 0;
    let seeds = if is_nightly() { 8 } else { 2 };
    for seed in 1..=seeds {
        let scenario = cut_and_healed(seed);
        let (text, _) = traced(&scenario);
        let recording = opened(&text);
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        for ms in (0..100).chain(900..1_200).chain(1_990..2_100).chain(4_990..7_900) {
            let now_us = ms * 1_000;
            sim.run_until(Instant::from_micros(now_us), u32::MAX);
            let is_in_transit =
                |transfer: &&Transfer| transfer.sent_us <= now_us && transfer.ends_us > now_us;
            let (greetings, here): (Vec<&Transfer>, Vec<&Transfer>) = recording
                .transfers
                .transfers
                .iter()
                .filter(is_in_transit)
                .partition(|transfer| is_greeting(transfer.kind));
            let (mut greetings_there, there): (Vec<_>, Vec<_>) =
                sim.in_flight().partition(|flight| is_greeting(flight.kind));
            let here: BTreeSet<_> = here
                .iter()
                .map(|transfer| (transfer.from, transfer.to, transfer.sent_us, transfer.number))
                .collect();
            let there: BTreeSet<_> = there
                .iter()
                .map(|flight| (flight.from, flight.to, flight.sent_at.as_micros(), flight.number))
                .collect();
            assert_eq!(here, there, "seed {seed} at {ms} ms");
            held += greetings.len();
            all += greetings_there.len();
            for transfer in greetings {
                let at = greetings_there.iter().position(|flight| {
                    (flight.from, flight.to) == (transfer.from, transfer.to)
                        && flight.sent_at.as_micros() <= transfer.sent_us
                });
                let at = at.unwrap_or_else(|| panic!("seed {seed} at {ms} ms: {transfer:?}"));
                greetings_there.remove(at);
            }
        }
    }
    assert!(held * 5 > all * 4, "{held} of {all}");
}

fn is_greeting(kind: MessageKind) -> bool {
    kind == MessageKind::Hello
}

#[test]
fn state_is_independent_of_seek_order() {
    let (text, _) = traced(&eventful().with_until(Duration::from_secs(40)).with_nodes(40));
    let mut straight = opened(&text);
    let mut around = opened(&text);
    assert!(straight.summary().records > 2 * SPACING as u64, "{} records", straight.summary().records);
    around.frame(&ReportOptions::default());
    straight.frame(&ReportOptions::default());
    for to_us in [3_000_000, 9_000_000, 20_000_000, 39_000_000] {
        straight.seek(to_us);
        around.seek(40_000_000);
        around.seek(to_us - 500_000);
        around.seek(to_us);
        around.step();
        around.step_back();
        around.seek(to_us);
        let view =
            || ReportOptions { node: Some(3), ..options(ViewRequest::Lanes((0..10).collect(), 1_000_000)) };
        let mut one = straight.frame(&view());
        let mut other = around.frame(&view());
        one.restored_us = None;
        other.restored_us = None;
        // The two recordings reached this playback position by different sequences of seeks, so they return
        // different event lists. Compare only the last event.
        let lines = [&mut one, &mut other].map(|frame| {
            std::mem::take(&mut frame.text.as_mut().expect("the data was requested").lines).last().cloned()
        });
        assert_eq!(lines[0], lines[1]);
        assert_eq!(one, other, "at {to_us}");
    }
}

#[test]
fn seeking_back_discards_and_resends_events() {
    let (text, _) = traced(&eventful());
    let mut recording = opened(&text);
    let summary = |recording: &mut Recording| {
        let frame = recording.frame(&options(ViewRequest::Nothing));
        let lines = frame.text.expect("the data was requested").lines;
        (frame.restored_us, lines.len(), lines.last().map(|line| line.at_us))
    };
    recording.seek(1_600_000);
    let (restored_us, count, last_us) = summary(&mut recording);
    assert!(restored_us.is_none());
    assert!(count > 50);
    assert!(last_us.is_some_and(|us| us <= 1_600_000));
    recording.seek(600_000);
    assert_eq!(summary(&mut recording).0, Some(599_999));
    recording.seek(1_600_000);
    assert_eq!(summary(&mut recording).2, last_us, "again");
    recording.seek(0);
    recording.step_back();
    assert_eq!(recording.now_us, 0, "there is nothing before the first record");
}

#[test]
fn single_node_trace_shows_its_view_and_reports_gaps() {
    let lines = [
        r#"{"at":1700000000000000,"node":"b","event":{"skipped":12}}"#,
        r#"{"at":1700000000100000,"node":"b","event":{"node":{"member":{"id":"a","incarnation":1,"status":"alive","was":null}}}}"#,
        r#"{"at":1700000000200000,"node":"b","event":{"node":{"changed":{"key":"color","kind":"register","from":"a"}}}}"#,
        r#"{"at":1700000000300000,"node":"b","event":{"wrote":{"key":"color","what":"set"}}}"#,
        r#"{"at":1700000000300000,"node":"b","event":{"node":{"changed":{"key":"color","kind":"register","from":null}}}}"#,
        r#"{"at":1700000000400000,"node":"b","event":{"node":{"member":{"id":"a","incarnation":1,"status":"down","was":"suspect"}}}}"#,
    ];
    let mut recording = opened(&format!("[{}]", lines.join(",")));
    let facts = recording.summary();
    assert!(facts.first_us.is_some());
    assert!(facts.span_us == 400_000);
    assert!(facts.own == 1);
    let gaps = facts.gaps.join(" ");
    for part in ["12 early events", "1 of 2 nodes were recorded", "No messages were recorded"] {
        assert!(gaps.contains(part), "{part}: {gaps}");
    }
    recording.seek(350_000);
    let frame = recording.frame(&options(ViewRequest::Beliefs(0)));
    assert_eq!((frame.spread.informed, frame.spread.up), (1, 2));
    recording.seek(400_000);
    let frame = recording.frame(&options(ViewRequest::Beliefs(0)));
    assert_eq!(frame.marks[0].state, NodeState::Down, "the state comes from the recorded node's view");
    let ViewData::Beliefs(matrix) = frame.text.expect("the data was requested").view_data else {
        panic!("the data was requested")
    };
    assert_eq!(
        matrix.cells,
        [
            MatrixCell::NotRunning,
            MatrixCell::NotRunning,
            MatrixCell::Status(Status::Down),
            MatrixCell::Status(Status::Alive)
        ]
    );
}

#[test]
fn node_is_absent_before_it_joins() {
    let member = |at: u64, node: &str, id: &str| {
        let of = format!(r#"{{"id":"{id}","incarnation":1,"status":"alive","was":null}}"#);
        format!(r#"{{"at":{at},"node":"{node}","event":{{"node":{{"member":{of}}}}}}}"#)
    };
    // Two nodes start together, and the third joins after ten seconds.
    let lines = [
        member(1_000, "a", "b"),
        member(2_000, "b", "a"),
        member(10_000_000, "a", "c"),
        member(10_001_000, "c", "a"),
        member(10_002_000, "c", "b"),
    ];
    let mut recording = opened(&format!("[{}]", lines.join(",")));
    let mut states = |us| {
        recording.seek(us);
        recording.frame(&ReportOptions::default()).marks.iter().map(|mark| mark.state).collect::<Vec<_>>()
    };
    assert_eq!(states(9_000_000), [NodeState::Alive, NodeState::Alive, NodeState::Absent]);
    assert_eq!(states(10_001_000), [NodeState::Alive; 3]);
}

#[test]
fn intervals_without_messages_are_reported() {
    let record = |at: u64, node: &str, event: &str| {
        format!(r#"{{"at":{at},"node":"{node}","event":{{"node":{{{event}}}}}}}"#)
    };
    let fields = r#""number":1,"kind":"summary","bytes":9,"writes":0,"news":true"#;
    let message = |at| {
        let sent = format!(r#""sent":{{"to":"b",{fields},"cause":"round"}}"#);
        let received = format!(r#""received":{{"from":"a",{fields}}}"#);
        [record(at, "a", &sent), record(at + 1_000, "b", &received)]
    };
    let changed = record(0, "a", r#""changed":{"key":"color","kind":"register","from":null}"#);
    let gaps = |at: &[u64]| {
        let lines: Vec<_> =
            [changed.clone()].into_iter().chain(at.iter().flat_map(|at| message(*at))).collect();
        opened(&format!("[{}]", lines.join(","))).summary().gaps.join(" ")
    };
    assert!(!gaps(&[1_000_000, 2_000_000]).contains("No messages"));
    let gaps = gaps(&[42_000_000, 43_000_000, 60_000_000]);
    assert!(
        gaps.contains("No messages were recorded from 0.000 s to 42.000 s, from 43.001 s to 60.000 s: nodes"),
        "{gaps}"
    );
}

/// Returns the node names as a JSON array.
fn line_errors(nodes: std::ops::Range<u32>) -> String {
    format!("[{}]", nodes.map(|node| format!("\"n{node:05}\"")).collect::<Vec<_>>().join(","))
}

#[test]
fn out_of_range_times_are_skipped_and_reported() {
    let late = |us: u64| format!("{{\"at\":{us},\"node\":\"a\",\"event\":\"crashed\"}}\n");
    let recording = opened(&[late(0), late(5), late(u64::MAX)].concat());
    assert_eq!((recording.summary().records, recording.summary().span_us), (2, 5));
    assert!(
        recording.summary().gaps[0].starts_with("1 event was skipped for being more than 30 days"),
        "{:?}",
        recording.summary().gaps
    );
    let mut recording = opened(&[late(RUN_US_MAX), late(3)].concat());
    recording.seek(u64::MAX);
    assert_eq!(
        (recording.now_us, recording.summary().records),
        (RUN_US_MAX, 2),
        "a run of the maximum length is kept"
    );
}

#[test]
fn cuts_beyond_limit_are_dropped_and_reported() {
    let mut text = String::new();
    for node in 0..130 {
        let others = line_errors(0..5_000);
        text.push_str(&format!("{{\"at\":{node},\"node\":\"n{node:05}\",\"event\":{{\"cut\":{others}}}}}\n"));
    }
    let mut recording = opened(&text);
    recording.seek(u64::MAX);
    assert!(recording.cluster.paths_cut() > 0);
    assert!(recording.cluster.weight() < CUTS_MAX + 30_000);
    let gap = recording.summary().gaps.iter().find(|gap| gap.contains("beyond the limit of 1000000"));
    assert!(gap.is_some(), "{:?}", recording.summary().gaps);
}

#[test]
fn large_snapshots_are_thinned_without_breaking_seek() {
    // Each of 200 nodes discovers 500 others.
    let mut text = String::new();
    for at in 0..100_000u32 {
        let node = at % 200;
        let of = 200 + at / 200;
        text.push_str(&format!(
            "{{\"at\":{at},\"node\":\"n{node:05}\",\"event\":{{\"node\":{{\"member\":{{\"id\":\"n{of:05}\",\"incarnation\":1,\"status\":\"alive\",\"was\":null}}}}}}}}\n"
        ));
    }
    let read = crate::worker::recording::file::read(text.as_bytes()).expect("a valid trace");
    let mut recording = Recording::new(1, String::new(), read).expect("the input is valid");
    let all = recording.snapshots.len();
    recording.snapshots_weight_max = 200_000;
    recording.seek(99_999);
    recording.take_snapshot();
    let weight: usize = recording.snapshots.iter().map(|snapshot| snapshot.weight).sum();
    assert!(recording.snapshots.len() < all, "{} of {all}, {weight}", recording.snapshots.len());
    assert!(weight <= 200_000, "{} of {all}, {weight}", recording.snapshots.len());
    assert_eq!(recording.snapshots[0].at, 0, "the initial snapshot is kept");
    for to_us in [99_999, 54_321, 10_000, 0] {
        recording.seek(to_us);
        let held: u32 = (0..200).map(|node| recording.cluster.active(node) - 1).sum();
        assert_eq!(u64::from(held), to_us + 1, "at {to_us}");
    }
}

#[test]
fn active_count_tracks_membership_changes() {
    let (text, _) = traced(&eventful());
    let mut recording = opened(&text);
    for to_us in (0..12_000_000).step_by(400_000) {
        recording.seek(to_us);
        for who in 0..10 {
            let active = (0..10)
                .filter_map(|of| recording.cluster.member_status(who, of))
                .filter(|status| status.is_active());
            assert_eq!(recording.cluster.active(who), active.count() as u32, "{who} at {to_us}");
        }
    }
}

#[test]
fn missing_members_survive_export() {
    let records =
        crate::worker::recording::file::read(br#"{"at":1,"node":"a","event":"crashed"}"#).unwrap().records;
    let header = TraceHeader { rumormill_trace: 1, of: String::new(), known: false, live: true };
    for missing in [Vec::new(), vec![NodeId::new("b").unwrap()]] {
        let extension = HeaderExtension { missing: missing.clone(), ..HeaderExtension::default() };
        let text = extended_lines(&header, &extension, &records);
        let recording = Recording::open(1, String::new(), text.as_bytes()).unwrap();
        assert_eq!(recording.summary().missing, missing);
    }
}

#[test]
fn incidents_in_the_header_replace_the_derived_ones() {
    const START_US: u64 = 1_800_000_000_000_000;
    let crash = |at_us| TraceRecord {
        at: Instant::from_micros(START_US + at_us),
        node: NodeId::new("a").ok(),
        event: TraceEvent::Crashed,
    };
    let header = TraceHeader { rumormill_trace: 1, of: String::new(), known: false, live: true };
    let listed = |incidents| {
        let extension = HeaderExtension { incidents, ..HeaderExtension::default() };
        let text = extended_lines(&header, &extension, &[crash(0), crash(9)]);
        let recording = Recording::open(1, String::new(), text.as_bytes()).unwrap();
        let incidents = recording.summary().incidents.iter();
        incidents.map(|incident| format!("{} {}", incident.at_us, incident.text)).collect::<Vec<_>>()
    };
    let partition = Incident { at_us: START_US + 4, is_critical: true, text: "Partition".to_owned() };
    assert_eq!(listed(Some(vec![partition])), ["4 Partition"]);
    assert_eq!(listed(Some(Vec::new())), [""; 0]);
    assert_eq!(listed(None), ["0 a crashed", "9 a crashed"]);
}
