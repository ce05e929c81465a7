//! Tests of the writes and receipts that Replay shows, with and without facts.

use super::*;
use WriteState::{Has, Lacks, Unknown};
use rumormill_sim::nightly::is_nightly;
use serde_json::{Value, json};

/// The Unix time at which the recordings of real nodes start, in microseconds.
const EPOCH_US: u64 = 1_790_000_000_000_000;

/// A recording of the real nodes a, b and c.
#[derive(Default)]
struct Cluster {
    records: Vec<Value>,
    facts: BTreeMap<&'static str, Value>,
}

impl Cluster {
    /// Creates a recording in which the nodes `recorded` return their traces and facts.
    fn of(recorded: &[&'static str]) -> Self {
        let mut cluster = Self::default();
        for node in recorded {
            cluster.facts.insert(node, json!({ "records": [], "evicted_us": null }));
            for member in ["a", "b", "c"] {
                cluster.member(0, node, member, "alive", None);
            }
            cluster.event(20_000, node, &json!({ "node": { "round": { "number": 20 } } }));
        }
        cluster
    }

    fn event(&mut self, at_ms: u64, node: &str, event: &Value) {
        self.records.push(json!({ "at": EPOCH_US + at_ms * 1_000, "node": node, "event": event }));
    }

    fn member(&mut self, at_ms: u64, node: &str, id: &str, status: &str, was: Option<&str>) {
        let member = json!({ "id": id, "incarnation": 1, "status": status, "was": was });
        self.event(at_ms, node, &json!({ "node": { "member": member } }));
    }

    fn fact(&mut self, at_ms: u64, node: &str, fact: &Value) {
        let records = self.facts.get_mut(node).and_then(|facts| facts["records"].as_array_mut());
        records.expect("the node is recorded").push(json!({ "at": EPOCH_US + at_ms * 1_000, "fact": fact }));
    }

    /// Records that the key changed, because of the write `sequence` of node a or else because it expired.
    fn changed(&mut self, at_ms: u64, node: &str, sequence: Option<u32>, from: Option<&str>) {
        let mut change = json!({ "key": "session/42", "kind": "register", "from": from });
        self.event(at_ms, node, &json!({ "node": { "changed": change } }));
        change["cause"] = json!(if sequence.is_some() { "write" } else { "expiry" });
        change["write"] = json!(sequence.map(|sequence| json!([{ "node": "a", "generation": 7 }, sequence])));
        self.fact(at_ms, node, &json!({ "changed": change }));
    }

    fn applied(&mut self, at_ms: u64, node: &str, [first, last]: [u32; 2], from: Option<&str>) {
        let writer = json!({ "node": "a", "generation": 7 });
        self.fact(
            at_ms,
            node,
            &json!({ "applied": { "writer": writer, "first": first, "last": last, "from": from } }),
        );
    }

    fn open(&self) -> Recording {
        let facts: Vec<_> =
            self.facts.iter().map(|(node, facts)| json!({ "node": node, "facts": facts })).collect();
        let header = json!({ "rumormill_trace": 1, "of": "a test", "live": true, "facts": facts });
        let lines: Vec<_> = [&header].into_iter().chain(&self.records).map(Value::to_string).collect();
        opened(&lines.join("\n"))
    }
}

/// Returns the state of the write `number` on each node at `at_ms`.
fn states(recording: &mut Recording, at_ms: u64, number: u64) -> Vec<WriteState> {
    recording.seek(at_ms * 1_000);
    let frame = recording.frame(&ReportOptions { write: Some(number), ..ReportOptions::default() });
    frame.marks.iter().map(|mark| mark.write).collect()
}

/// Node a sets a key with a TTL of five seconds and is killed. The key then expires on b and c.
fn expired_session() -> Cluster {
    let mut cluster = Cluster::of(&["b", "c"]);
    for (node, delay_ms) in [("b", 0), ("c", 1)] {
        cluster.changed(1_000 + delay_ms, node, Some(1), Some("a"));
        cluster.applied(1_000 + delay_ms, node, [1, 1], Some("a"));
        cluster.member(3_000 + delay_ms, node, "a", "down", Some("suspect"));
        cluster.changed(6_000 + delay_ms, node, None, None);
    }
    cluster
}

#[test]
fn expiry_after_crash_of_writer_is_not_a_write() {
    let mut recording = expired_session().open();
    assert_eq!(recording.summary().initial_position_us, 3_000_000);
    recording.seek(u64::MAX);
    let frame = recording.frame(&options(ViewRequest::Nothing));
    assert_eq!((frame.spread.informed, frame.spread.up, frame.spread.complete_us), (2, 2, None));
    let text = frame.text.expect("the data was requested");
    let writes: Vec<_> =
        text.writes.iter().map(|write| (write.key.as_str(), write.node, write.is_recorded)).collect();
    assert_eq!(writes, [("session/42", 0, false)]);
    assert!(
        text.lines.iter().any(|line| line.text == "b: the TTL of “session/42” expired"),
        "{:?}",
        text.lines
    );
}

#[test]
fn real_nodes_without_facts_have_unknown_replication() {
    let mut cluster = expired_session();
    cluster.event(9_000, "b", &json!({ "wrote": { "key": "session/42", "what": "set" } }));
    cluster.changed(9_000, "b", None, None);
    cluster.changed(9_001, "c", None, Some("b"));
    cluster.facts.clear();
    let mut recording = cluster.open();
    recording.seek(8_000_000);
    assert!(recording.writes().is_empty(), "no change is attributed to a write");
    assert_eq!(states(&mut recording, 10_000, 1), [Lacks, Has, Unknown]);
    let lines = recording.frame(&options(ViewRequest::Nothing)).text.expect("the data was requested").lines;
    for expected in ["b changed “session/42” (cause not recorded)", "b wrote “session/42”"] {
        assert!(lines.iter().any(|line| line.text == expected), "{lines:?}");
    }
    assert!(recording.summary().gaps.join(" ").contains("does not say which writes 2 nodes applied"));
}

#[test]
fn superseded_write_arrives_with_a_range() {
    let mut cluster = Cluster::of(&["a", "b", "c"]);
    cluster.changed(1_000, "a", Some(1), None);
    cluster.changed(2_000, "a", Some(2), None);
    cluster.changed(3_000, "b", Some(2), Some("a"));
    cluster.applied(3_000, "b", [1, 2], Some("a"));
    cluster.facts.remove("c");
    let mut recording = cluster.open();
    assert_eq!(states(&mut recording, 2_999, 1), [Has, Lacks, Unknown]);
    assert_eq!(states(&mut recording, 3_000, 1), [Has, Has, Unknown]);
    assert_eq!(recording.writes().len(), 2);
}

#[test]
fn clock_offsets_do_not_hide_receipts_or_their_path() {
    let mut cluster = Cluster::of(&["a", "b", "c"]);
    cluster.changed(1_020, "a", Some(1), None);
    cluster.changed(1_010, "b", Some(1), Some("a"));
    cluster.changed(1_000, "c", Some(1), Some("b"));
    let mut recording = cluster.open();
    assert_eq!(states(&mut recording, 1_000, 1), [Has, Lacks, Has]);
    assert_eq!(states(&mut recording, 1_020, 1), [Has; 3]);
    assert_eq!((recording.writes().len(), recording.frame(&ReportOptions::default()).spread.hops), (1, 2));
}

#[test]
fn state_is_unknown_where_facts_were_evicted() {
    let mut cluster = Cluster::of(&["a", "b", "c"]);
    cluster.changed(1_000, "a", Some(1), None);
    cluster.changed(6_000, "a", Some(2), None);
    for node in ["b", "c"] {
        cluster.facts.get_mut(node).expect("the node is recorded")["evicted_us"] =
            json!(EPOCH_US + 5_000_000);
    }
    cluster.applied(8_000, "c", [1, 2], Some("a"));
    let mut recording = cluster.open();
    assert_eq!(states(&mut recording, 7_000, 1), [Has, Unknown, Lacks]);
    assert_eq!(states(&mut recording, 7_000, 2), [Has, Lacks, Lacks]);
}

#[test]
fn facts_of_restarted_node_apply_only_to_its_last_run() {
    let mut cluster = Cluster::of(&["b"]);
    cluster.changed(1_000, "b", Some(1), Some("a"));
    for node in ["a", "c"] {
        cluster.facts.insert(node, json!({ "records": [], "evicted_us": null }));
        cluster.event(10_000, node, &json!({ "started": { "generation": 8 } }));
    }
    cluster.applied(10_000, "c", [1, 1], None);
    cluster.applied(11_000, "a", [1, 1], Some("b"));
    let mut recording = cluster.open();
    assert_eq!(states(&mut recording, 9_000, 1), [Has, Has, Unknown]);
    assert_eq!(states(&mut recording, 10_000, 1), [Lacks, Has, Has]);
    assert_eq!(states(&mut recording, 11_000, 1), [Has; 3]);
}

#[test]
fn simulator_recording_without_facts_follows_concurrent_writes_and_restarts() {
    let mut scenario = eventful().with_until(Duration::from_secs(30));
    let set = |node, value: &str| Act::Set { node, key: "color".into(), value: value.into() };
    let restart = Act::Restart { node: 7, data: false, moved: false };
    let acts =
        [(3, set(8, "green")), (4, Act::Heal), (12, set(2, "white")), (15, restart), (25, set(3, "black"))];
    scenario.acts.extend(acts.map(|(s, act)| Timed { at_us: Duration::from_secs(s), act }));
    let mut recording = opened(&traced(&scenario).0);
    assert_eq!(states(&mut recording, 3_999, 3)[5..], [Has, Has, Lacks, Has, Has]);
    assert_eq!(states(&mut recording, 24_000, 4), [Has; 10]);
    assert_eq!(states(&mut recording, 29_000, 5), [Has; 10]);
}

#[test]
fn receipt_of_superseded_write_is_unknown() {
    let mut scenario = eventful();
    let later = Act::Set { node: 8, key: "color".into(), value: "green".into() };
    let acts = [(3, later), (4, Act::Heal)].map(|(s, act)| Timed { at_us: Duration::from_secs(s), act });
    scenario.acts.extend(acts);
    let mut recording = opened(&traced(&scenario).0);
    for (at_us, write) in [(2_900_000, Lacks), (u64::MAX, Unknown)] {
        recording.seek(at_us);
        assert_eq!(
            recording.frame(&ReportOptions { write: Some(2), ..ReportOptions::default() }).marks[8].write,
            write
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
fn simulator_recording_without_facts_is_never_wrong() {
    let mut judged = [0; 2];
    let seeds = if is_nightly() { 200 } else { 30 };
    for seed in 0..seeds {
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
        let scenario = Scenario::new(5).with_seed(seed).with_acts(acts).with_until(Duration::from_secs(14));
        let mut recording = opened(&traced(&scenario).0);
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        for at_us in (2_000_000..14_000_000).step_by(100_000) {
            sim.run_until(Instant::from_micros(at_us), u32::MAX);
            recording.seek(at_us);
            let wrote_us = sim.latest().map(|write| write.at.as_micros());
            let Some(write) = recording.writes().iter().find(|write| Some(write.at_us) == wrote_us) else {
                continue;
            };
            for node in (0..5).filter(|node| recording.write_state(write, *node) != Unknown) {
                let has = sim.has_latest(node);
                assert_eq!(
                    recording.write_state(write, node),
                    has.into(),
                    "seed {seed}, node {node} at {at_us}: {write:?}"
                );
                judged[usize::from(has)] += 1;
            }
        }
    }
    assert!(judged.iter().all(|count| *count > 10 * seeds), "{judged:?}");
}
