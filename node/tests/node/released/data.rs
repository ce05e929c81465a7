//! Files written by released versions must remain usable: data directories, backups, configuration, templates, the state
//! file of `watch`, and scenarios.

use super::{folder, place};
use crate::commands::{Process, Running, rumormill, succeeds, until, value};
use flate2::read::GzDecoder;
use rumormill_node::Node;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Each release, with the numbers of live and expired keys in its backup.
const RELEASES: [(&str, u64, u64); 2] = [("0.1.0", 8, 1), ("0.1.1", 11, 0)];

/// The data directories list a peer at this address. A node that advertises it does not dial it.
const PEER: &str = "http://127.0.0.1:7791";

/// Returns the path of a file in `released/`.
fn fixture(path: &str) -> String {
    folder().join(path).display().to_string()
}

/// Returns the lines of a release's backup.
fn backup(version: &str) -> Vec<Value> {
    let text = fs::read_to_string(fixture(&format!("{version}/backup.jsonl"))).expect("the backup exists");
    text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect()
}

/// Returns the key, kind and value of each entry that has no TTL.
fn permanent<'a>(entries: impl IntoIterator<Item = &'a Value>) -> Vec<Value> {
    let permanent = entries.into_iter().filter(|entry| entry["expires_us"].is_null());
    permanent.map(|entry| json!([entry["key"], entry["kind"], entry["value"]])).collect()
}

/// Unpacks a release's data directory into a new directory that is named after `test`.
fn data_directory(version: &str, test: &str) -> PathBuf {
    let path = place(&format!("{test}-{version}"));
    let packed = File::open(fixture(&format!("{version}/state.redb.gz"))).expect("the data file exists");
    let mut file = File::create(path.join("state.redb")).expect("failed to create the data file");
    std::io::copy(&mut GzDecoder::new(packed), &mut file).expect("failed to unpack the data file");
    path
}

/// Starts a node with the data directory and the configuration file of 0.1.1.
fn configured_node(test: &str) -> Process {
    let data = data_directory("0.1.1", test).display().to_string();
    let config = fixture("0.1.1/node.yaml");
    Process::start("keeper", "127.0.0.1:0", &["--data-dir", &data, "--config", &config, "--advertise", PEER])
}

#[tokio::test]
async fn node_opens_released_data_directories() {
    for (version, ..) in RELEASES {
        let builder = Node::builder().name("keeper").listen("127.0.0.1:0").advertise(PEER);
        let node = builder.data_dir(data_directory(version, "data")).start().await.expect("the node starts");
        let mut read = Vec::new();
        for line in backup(version) {
            let key = line["key"].as_str().expect("keys are strings");
            if let Some(entry) = node.entry(key).await.expect("the node is running") {
                read.push(serde_json::to_value(entry).expect("entries serialize"));
            }
        }
        assert_eq!(permanent(&read), permanent(&backup(version)), "{version}");
        assert_eq!(node.get("gone").await, Ok(None), "{version}: a deleted key stays deleted");
    }
}

#[test]
fn released_backups_are_restored() {
    let hour = SystemTime::now() + Duration::from_secs(3_600);
    let hour_us = hour.duration_since(UNIX_EPOCH).expect("the clock is after 1970").as_micros() as u64;
    for (version, live, expired) in RELEASES {
        let lines = backup(version).into_iter().map(|mut line| {
            // Keeps this key unexpired on any date.
            if line["key"] == "lease" {
                line["expires_us"] = hour_us.into();
            }
            format!("{line}\n")
        });
        let file = place(&format!("backup-{version}")).join("backup.jsonl");
        fs::write(&file, lines.collect::<String>()).expect("failed to write the backup");

        let node = Process::start("new", "127.0.0.1:0", &[]);
        let restored = node.request(&["restore", &file.display().to_string()]);
        assert_eq!(
            restored,
            json!({ "written": live, "kept": 0, "ended": expired, "refused": 0 }),
            "{version}"
        );
        let listed = node.request(&["keys"]);
        let listed = listed["keys"].as_array().expect("a list of keys");
        assert_eq!(permanent(listed), permanent(&backup(version)), "{version}");
        assert_eq!(node.request(&["get", "lease"])["value"], 1, "{version}");
    }
}

#[test]
fn released_configuration_and_template_render_the_same_output() {
    let node = configured_node("render");
    assert_eq!(node.request(&["members"])["members"][0]["tags"], json!({ "zone": "eu-1" }));
    let rendered = until("the service's health check to pass", || {
        let rendered = succeeds(&["render", &fixture("0.1.1/template.j2"), "-", "--url", &node.url]);
        rendered.contains(":8080").then_some(rendered)
    });
    assert_eq!(rendered, fs::read_to_string(fixture("0.1.1/template.out")).expect("the output exists"));
}

#[test]
fn watch_resumes_from_released_state_file() {
    let node = configured_node("watched");
    let directory = place("watch");
    fs::copy(fixture("0.1.1/watch-state"), directory.join("state")).expect("failed to copy the state file");
    // The command runs for one key at a time in key order, so it would run for the recorded keys before this one.
    node.request(&["set", "app/new", "1"]);
    let mut watch = rumormill(&["watch", "app/", "--url", &node.url, "--state", "state", "--exec"]);
    watch.args(["sh", "-c", "echo \"$RUMORMILL_KEY\" >>runs"]).current_dir(&directory);
    let _watch = Running(watch.spawn().expect("failed to start `watch`"));
    let runs = until("the command to run for the new key", || {
        fs::read_to_string(directory.join("runs")).ok().filter(|runs| runs.contains("app/new\n"))
    });
    assert_eq!(runs, "app/new\n");
}

#[test]
fn released_scenarios_run() {
    for (version, ..) in RELEASES {
        let report = value(&["sim", "run", "--json", &fixture(&format!("{version}/scenario.yaml"))]);
        assert!(report["trace_hash"].is_string(), "{version}: {report}");
    }
}
