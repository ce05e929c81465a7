//! Compatibility tests for data saved by a previous release. They check that the simulation link and the
//! recordings stored in `tests/released/` still open without losing data.

use crate::lab::link::{self, Opened};
use crate::worker::recording::file;
use crate::worker::recording::playback::Recording;
use flate2::read::GzDecoder;
use serde::Serialize;
use serde_json::{Value, json};
use std::fs::File;
use std::io::Read;

/// A scenario file saved by the Lab in version 0.1.0. A comment in the file contains the link that reopens
/// the simulation.
const SCENARIO: &[u8] = include_bytes!("../../tests/released/0.1.0/scenario.yaml");

/// The recording of each release, with its numbers of nodes and records.
const RECORDINGS: [(&str, usize, usize); 9] = [
    ("0.1.0", 5, 889),
    ("0.1.1", 6, 327),
    ("0.2.0", 6, 332),
    ("0.3.0", 6, 332),
    ("0.4.0", 6, 332),
    ("0.5.0", 6, 332),
    ("0.6.0", 6, 332),
    ("0.7.0", 5, 980),
    ("0.8.0", 6, 1_529),
];

/// Asserts that the JSON form of `now` contains every field and value in `before`. `now` may have additional
/// fields.
#[track_caller]
fn assert_contains(now: impl Serialize, before: &Value) {
    let now = serde_json::to_value(now).expect("failed to serialise");
    assert!(has_all(&now, before), "expected {now} to contain {before}");
}

fn has_all(now: &Value, before: &Value) -> bool {
    match (now, before) {
        (Value::Object(now), Value::Object(before)) => {
            before.iter().all(|(name, before)| now.get(name).is_some_and(|now| has_all(now, before)))
        }
        (Value::Array(now), Value::Array(before)) => {
            now.len() == before.len() && now.iter().zip(before).all(|(now, before)| has_all(now, before))
        }
        _ => now == before,
    }
}

#[test]
fn released_link_restores_setup_actions_and_time() {
    let query = link::in_file(SCENARIO).expect("the file has no link");
    let Some(Ok(Opened { shared, damage_note })) = link::read(query) else { panic!("{query}") };
    assert_eq!((damage_note.as_str(), shared.at_us), ("", 3_000_000));
    let typed = json!({
        "Nodes": "5", "Fanout": "1", "Arity": "2", "Interval": "500", "Tokens": "256", "Refill": "128", "Loss": "0",
        "Latency": "20", "Seed": "11",
    });
    let setup = json!({
        "strategy": "hybrid", "mode": "push-pull", "limiter": "Bucket", "variation": "Even", "typed": typed,
        "names": ["ash", "birch", "cedar", "elm", "oak"],
    });
    assert_contains(
        &shared.recipe,
        &json!({ "setup": setup, "preset": "", "model_of": "http://127.0.0.1:7700" }),
    );
    let tuning = json!({
        "strategy": "hybrid", "mode": "push-pull", "fanout": 2, "interval_us": 500_000, "jitter_percent": 10, "arity": 2,
        "cycles": true, "limiter": { "bucket": { "capacity": 256, "refill_per_s": 128, "reserve": 32 } },
        "probe_us": 500_000, "indirect_probes": 3, "suspicion_mult": 4, "suspicion_max_mult": 6, "local_health_max": 8,
        "forget_us": 86_400_000_000_u64, "link_idle_us": 10_000_000, "links_max": 64,
    });
    let network = json!({
        "latency": { "uniform": { "min_us": 10_000, "max_us": 30_000 } }, "loss_ppm": 20_000, "duplicate_ppm": 0,
        "reorder_ppm": 0, "bandwidth_bytes_per_s": 0,
    });
    let acts = json!([
        [400_000, { "Write": { "node": 0, "key": "color", "value": "green" } }],
        [600_000, { "Put": { "node": 1, "key": "draft", "value": "[1, 2]" } }],
        [620_000, { "Increment": { "node": 2, "key": "visits", "by": -3 } }],
        [640_000, { "Add": { "node": 3, "key": "team", "element": "ada" } }],
        [700_000, { "Slow": { "node": 4, "delay_us": 30_000 } }],
        [900_000, { "Crash": 3 }],
        [1_000_000, { "Skew": { "node": 2, "skew_us": -5_000_000 } }],
        [1_100_000, { "CutOneWay": { "from": 0, "to": 4 } }],
        [1_200_000, { "DelayLink": { "a": 0, "b": 1, "latency_us": 50_000 } }],
        [1_300_000, { "Pause": 2 }],
        [1_500_000, { "Resume": 2 }],
        [1_600_000, { "RestartWithData": 3 }],
        [1_700_000, { "Cut": [3, 4] }],
        [1_800_000, { "Delete": { "node": 0, "key": "color" } }],
        [2_000_000, "Heal"],
        [2_100_000, { "Leave": 4 }],
        [2_300_000, { "Restart": 4 }],
        [2_400_000, { "Tune": tuning }],
        [2_400_000, { "Network": network }],
    ]);
    let decoded: Vec<_> = shared.acts.iter().map(|timed| (timed.at_us, &timed.operation)).collect();
    assert_contains(&decoded, &acts);
}

#[test]
fn released_recordings_keep_every_event() {
    for (version, node_count, record_count) in RECORDINGS {
        assert_recording_opens(version, node_count, record_count);
    }
}

fn assert_recording_opens(version: &str, node_count: usize, record_count: usize) {
    let path = format!("{}/../tests/released/{version}/recording.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
    let packed = File::open(path).expect("the recording exists");
    let mut text = String::new();
    GzDecoder::new(packed).read_to_string(&mut text).expect("failed to decompress the recording");
    let read = file::read(text.as_bytes()).expect("failed to parse the recording");
    assert_eq!(
        (read.damaged, read.skipped_records, read.is_truncated),
        (0, 0, false),
        "{version}: {:?}",
        read.line_errors
    );
    let mut lines = text.lines().map(|line| serde_json::from_str::<Value>(line).expect("invalid JSON line"));
    assert_contains(&read.header, &lines.next().expect("missing header"));
    let lines: Vec<Value> = lines.collect();
    assert_eq!(lines.len(), record_count, "{version}");
    assert_eq!(read.records.len(), record_count, "{version}");
    read.records.iter().zip(&lines).for_each(|(record, line)| assert_contains(record, line));

    let recording =
        Recording::open(1, "recording.jsonl".into(), text.as_bytes()).expect("failed to open the recording");
    let facts = recording.summary();
    assert_eq!(
        (facts.names.len(), facts.records, &facts.gaps),
        (node_count, record_count as u64, &Vec::new()),
        "{version}"
    );
}
