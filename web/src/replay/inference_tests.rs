//! Tests of the state that Replay infers from incomplete recordings, or reports as unknown.

use super::*;

/// Simulates `scenario` and returns a recording like one from real nodes, together with the simulator. The
/// recording omits the events of node `untold`, and each node's clock is ahead by its entry in `ahead_us`.
fn remembered(scenario: &Scenario, untold: u32, ahead_us: &[u64]) -> (Recording, Sim) {
    let mut sim = Sim::new(scenario.clone()).expect("a valid scenario");
    sim.keep_trace(u32::MAX);
    sim.run_to_end();
    let mut text = r#"{"rumormill_trace":1,"of":"a test","live":true}"#.to_owned();
    for mut record in sim.take_trace() {
        let node = record.node.as_ref().and_then(|id| sim.index_of(id)).filter(|node| *node != untold);
        let is_covered = matches!(record.event, TraceEvent::Node(_) | TraceEvent::Wrote { .. });
        if let Some(node) = node.filter(|_| is_covered) {
            let ahead_us = ahead_us.get(node as usize).copied().unwrap_or_default();
            record.at = Instant::from_micros(record.at.as_micros() + ahead_us);
            text.push('\n');
            text.push_str(&serde_json::to_string(&record).expect("records are serialisable"));
        }
    }
    let mut recording = opened(&text);
    recording.seek(u64::MAX);
    (recording, sim)
}

/// Returns which running nodes have the latest write, once according to the recording and once according to
/// the simulator, for comparison.
fn have_latest(recording: &mut Recording, sim: &Sim) -> (Vec<bool>, Vec<bool>) {
    let marks = recording.frame(&look(ViewRequest::Nothing)).marks;
    let has = |mark: &crate::lab::wire::protocol::Mark| mark.state.is_up() && mark.news == WriteState::Has;
    (marks.iter().map(has).collect(), sim.iter().map(|view| view.up && sim.has_latest(view.index)).collect())
}

/// Returns a five-node scenario in which `writer` writes `writes` times, `apart_us` apart, before the last
/// node crashes.
fn last_words(writer: u32, writes: u64, apart_us: u64, seed: u64) -> Scenario {
    let write = |at: u64| Timed {
        at_us: Duration::from_micros(2_000_000 + at * apart_us),
        act: Act::Set { node: writer, key: "color".into(), value: at.into() },
    };
    let crash = Timed { at_us: Duration::from_secs(4), act: Act::Crash { node: 4 } };
    let acts = (0..writes).map(write).chain([crash]).collect();
    let mut scenario =
        Scenario { nodes: 5, seed, acts, until_us: Duration::from_secs(30), ..Scenario::default() };
    scenario.network.latency = Latency::Fixed(Duration::from_micros(200));
    scenario
}

#[test]
fn paused_node_does_not_keep_crashed_node_alive() {
    let at = |seconds, act| Timed { at_us: Duration::from_secs(seconds), act };
    let acts =
        vec![at(4, Act::Pause { node: 3 }), at(4, Act::Crash { node: 4 }), at(25, Act::Resume { node: 3 })];
    let until_us = Duration::from_secs(30);
    let scenario = Scenario { nodes: 5, start: Start::Join, acts, until_us, ..Scenario::default() };
    let (mut recording, _) = remembered(&scenario, 4, &[]);
    recording.seek(22_000_000);
    assert!(!recording.frame(&look(ViewRequest::Nothing)).marks[4].state.is_up());
}

#[test]
fn crashed_writer_is_inferred_from_receivers() {
    let (mut recording, sim) = remembered(&last_words(4, 1, 0, 3), 4, &[]);
    let (here, there) = have_latest(&mut recording, &sim);
    assert_eq!((here.as_slice(), here == there), (&[true, true, true, true, false][..], true));
    let frame = recording.frame(&look(ViewRequest::Writes(0)));
    assert!(
        frame.spread.since_us.is_some_and(|us| (2_000_000..2_100_000).contains(&us)),
        "{:?}",
        frame.spread
    );
    assert_eq!((frame.spread.informed, frame.spread.up, frame.spread.complete_us), (4, 4, None));
    let writes = frame.text.expect("the data was requested").writes;
    assert_eq!((writes.len(), writes[0].node, writes[0].key.as_str()), (1, 4, "color"));
    assert!(!writes[0].is_recorded, "the node may only have forwarded the write");
    let gaps = recording.facts().gaps.join(" ");
    assert!(gaps.contains("came from unrecorded nodes"), "{gaps}");
    recording.seek(1_000_000);
    assert_eq!(
        recording.frame(&ReportOptions::default()).spread.since_us,
        None,
        "the write is unknown before its first record"
    );
}

#[test]
fn clock_offsets_do_not_hide_received_writes() {
    // Node 4 crashes and has no trace records, whereas node 1 has records. Test each as the writer.
    for writer in [4, 1] {
        for (seed, apart_us) in [(1, 300), (2, 5_000), (3, 60_000), (4, 5_000)] {
            let scenario = last_words(writer, 25, apart_us, seed);
            for ahead_us in [[0, 7_000, 20_000, 3_000], [9_000, 0, 100, 12_000]] {
                let (mut recording, sim) = remembered(&scenario, 4, &ahead_us);
                let (here, there) = have_latest(&mut recording, &sim);
                assert_eq!(here, there, "node {writer}, seed {seed}, {apart_us} µs apart, {ahead_us:?}");
            }
        }
    }
}

#[test]
fn partitioned_nodes_lack_write_of_crashed_node() {
    for seed in 1..=5 {
        let mut scenario = last_words(4, 1, 0, seed);
        // Node 0 is the successor of the writer, node 4, on the broadcast ring, so it receives the write
        // directly from node 4.
        let cut = Act::Partition { groups: vec![vec![1, 2], vec![0, 3, 4]] };
        scenario.acts.insert(0, Timed { at_us: Duration::from_secs(1), act: cut });
        let (mut recording, sim) = remembered(&scenario, 4, &[]);
        let (here, there) = have_latest(&mut recording, &sim);
        assert_eq!((here.as_slice(), here == there), (&[true, false, false, true, false][..], true));
    }
}

#[test]
fn late_receipts_do_not_create_new_writes() {
    // Node 0 is connected only to node 4, which is paused while node 1 writes.
    let at = |us: u64, act| Timed { at_us: Duration::from_micros(us), act };
    let cut = |from, to| at(1_000_000, Act::CutOneWay { from, to });
    let mut acts: Vec<Timed> = (1..4).flat_map(|node| [cut(0, node), cut(node, 0)]).collect();
    acts.push(at(2_000_000, Act::Pause { node: 4 }));
    acts.extend((0..20).map(|write| {
        let key = format!("key-{write:02}");
        at(2_100_000 + write * 10_000, Act::Set { node: 1, key, value: write.into() })
    }));
    acts.push(at(2_500_000, Act::Resume { node: 4 }));
    let scenario =
        Scenario { nodes: 5, seed: 3, acts, until_us: Duration::from_secs(6), ..Scenario::default() };
    let (mut recording, sim) = remembered(&scenario, 4, &[]);
    let late = recording.cluster.nodes[0].keys.values().filter(|(.., from)| *from == Some(4)).count();
    assert_eq!(late, 20);
    assert!(recording.cluster.writes.iter().all(|write| write.is_recorded));
    let gaps = recording.facts().gaps.join(" ");
    assert!(gaps.contains("came from unrecorded nodes"), "they may be other writes: {gaps}");
    let (here, there) = have_latest(&mut recording, &sim);
    assert_eq!(here[1..4], there[1..4]);
    assert_eq!(
        recording.frame(&ReportOptions::default()).marks[0].news,
        WriteState::Unknown,
        "node 4 may have written too"
    );
}

#[test]
fn node_that_continues_without_restart_is_not_down() {
    let round = r#"{"node":{"round":{"number":1}}}"#;
    let down = r#"{"node":{"member":{"id":"b","incarnation":1,"status":"down","was":"suspect"}}}"#;
    for (then, state) in [(round, NodeState::Alive), (r#"{"started":{"generation":2}}"#, NodeState::Down)] {
        let lines = [(0, "b", round), (10, "a", down), (30, "b", then)]
            .map(|(at, node, event)| format!(r#"{{"at":{at},"node":"{node}","event":{event}}}"#));
        let header = r#"{"rumormill_trace":1,"of":"a test","known":false,"live":true}"#;
        let mut recording = opened(&format!("{header}\n{}", lines.join("\n")));
        recording.seek(20);
        assert_eq!(recording.frame(&ReportOptions::default()).marks[1].state, state);
    }
}

#[test]
fn receipt_of_superseded_write_is_unknown() {
    let mut scenario = eventful();
    let later = Act::Set { node: 8, key: "color".into(), value: "green".into() };
    let acts = [(3, later), (4, Act::Heal)].map(|(s, act)| Timed { at_us: Duration::from_secs(s), act });
    scenario.acts.extend(acts);
    let mut recording = opened(&traced(&scenario).0);
    for (at_us, news) in [(2_900_000, WriteState::Lacks), (u64::MAX, WriteState::Unknown)] {
        recording.seek(at_us);
        assert_eq!(
            recording.frame(&ReportOptions { write: Some(2), ..ReportOptions::default() }).marks[8].news,
            news
        );
    }
}

#[test]
fn write_without_effect_is_not_tracked() {
    let mut scenario = eventful();
    scenario
        .acts
        .push(Timed { at_us: Duration::from_secs(3), act: Act::Delete { node: 0, key: "none".into() } });
    let mut recording = opened(&traced(&scenario).0);
    recording.seek(u64::MAX);
    assert_eq!(recording.frame(&ReportOptions::default()).spread.since_us, Some(2_500_000));
}

#[test]
fn unrecorded_node_is_down_only_if_all_peers_agree() {
    let lines = [(0, "a", "alive"), (10, "b", "down"), (20, "a", "down")].map(|(at, node, status)| {
        let member = format!(r#"{{"id":"c","incarnation":1,"status":"{status}","was":null}}"#);
        format!(r#"{{"at":{at},"node":"{node}","event":{{"node":{{"member":{member}}}}}}}"#)
    });
    let mut recording = opened(&lines.join("\n"));
    for (at_us, state) in [(10, NodeState::Alive), (20, NodeState::Down)] {
        recording.seek(at_us);
        assert_eq!(recording.frame(&ReportOptions::default()).marks[2].state, state);
    }
}

#[test]
fn unrecorded_sender_proves_no_write_and_restart_creates_none() {
    let changed =
        |key, from| format!(r#"{{"node":{{"changed":{{"key":"{key}","kind":"counter","from":{from}}}}}}}"#);
    let started = r#"{"started":{"generation":2}}"#.to_owned();
    let lines = [
        (0, "b", started.clone()),
        (1_000_000, "a", changed("k", "null")),
        (2_000_000, "b", changed("k", r#""z""#)),
        (9_000_000, "c", started),
        (9_100_000, "c", changed("old", r#""z""#)),
        (9_200_000, "a", changed("late", r#""c""#)),
    ];
    let lines = lines.map(|(at, node, event)| format!(r#"{{"at":{at},"node":"{node}","event":{event}}}"#));
    let mut recording = opened(&lines.join("\n"));
    recording.seek(u64::MAX);
    assert_eq!(
        recording.frame(&ReportOptions::default()).spread.since_us,
        Some(9_200_000),
        "sent before the restart"
    );
    recording.seek(9_150_000);
    let frame = recording.frame(&ReportOptions::default());
    assert_eq!((frame.spread.since_us, frame.marks[1].news), (Some(1_000_000), WriteState::Unknown));
}

#[test]
fn inferred_coverage_matches_simulator() {
    let mut judged = [0; 2];
    for seed in 0..200 {
        let mut rng = rumormill_core::rng::Rng::new(seed);
        let act = |turn: u64| {
            let node = rng.below(5) as u32;
            let side = |is_left| (0..5).filter(|other| ((other + node) % 5 < 2) == is_left).collect();
            let act = match rng.below(8) {
                0 => Act::Partition { groups: vec![side(true), side(false)] },
                1 => Act::Heal,
                2 | 3 => Act::Increment { node, key: "hits".into(), by: 1 },
                4 => Act::Delete { node, key: "color".into() },
                5 => Act::Add { node, key: "tags".into(), value: 1.into() },
                _ => Act::Set { node, key: "color".into(), value: turn.into() },
            };
            Timed { at_us: Duration::from_millis(2_000 + turn * 700 + rng.below(700)), act }
        };
        let acts = (0..12).map(act).collect();
        let scenario =
            Scenario { nodes: 5, seed, acts, until_us: Duration::from_secs(14), ..Scenario::default() };
        let (mut recording, _) = remembered(&scenario, 4, &[]);
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        for at_us in (2_000_000..14_000_000).step_by(100_000) {
            sim.run_until(Instant::from_micros(at_us), u32::MAX);
            recording.seek(at_us);
            let wrote_us = sim.latest().map(|write| write.at.as_micros());
            let cluster = &recording.cluster;
            let Some(write) = cluster.writes.iter().find(|write| Some(write.at_us) == wrote_us) else {
                continue;
            };
            for node in (0..4).filter(|node| cluster.news(write, *node) != WriteState::Unknown) {
                let has = sim.has_latest(node);
                assert_eq!(
                    cluster.news(write, node),
                    has.into(),
                    "seed {seed}, node {node} at {at_us}: {write:?}"
                );
                judged[usize::from(has)] += 1;
            }
        }
    }
    assert!(judged.iter().all(|count| *count > 2_000), "{judged:?}");
}
