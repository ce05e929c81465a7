//! Files written by released versions must remain usable: data directories, backups, configuration, templates, the state
//! file of `watch`, the history, saved instances, and scenarios.

use super::{check_interface, empty_directory, folder};
use crate::commands::{Process, Running, rumormill, succeeds, until, value};
use crate::support::plain_node;
use crate::support::request;
use flate2::read::GzDecoder;
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::iter;
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Each release, with the numbers of live and expired keys in its backup.
pub(super) const RELEASES: [(&str, u64, u64); 9] = [
    ("0.1.0", 8, 1),
    ("0.1.1", 11, 0),
    ("0.2.0", 15, 1),
    ("0.3.0", 15, 1),
    ("0.4.0", 15, 1),
    ("0.5.0", 15, 0),
    ("0.6.0", 15, 1),
    ("0.7.0", 15, 1),
    ("0.8.0", 16, 1),
];

/// The releases that have a configuration, a template and a state file of `watch`.
#[cfg(unix)]
const CONFIGURED: [&str; 8] = ["0.1.1", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];

/// The releases that have a history and saved instances.
const WITH_HISTORY: [&str; 7] = ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];

/// The data directories list a peer at this address. A node that advertises it does not dial it.
pub(super) const PEER: &str = "http://127.0.0.1:7791";

/// Returns the path of a file in `tests/released/`.
pub(super) fn fixture(path: &str) -> String {
    folder().join(path).display().to_string()
}

pub(super) fn json_fixture(path: &str) -> Value {
    let text = fs::read_to_string(fixture(path)).expect("the file exists");
    serde_json::from_str(&text).expect("the file is JSON")
}

/// Asserts that two lists are equally long, and that each item in `current` has every field of the released one.
#[track_caller]
pub(super) fn assert_has_released_fields(current: &Value, released: &Value) {
    let current = current.as_array().expect("a list");
    let released = released.as_array().expect("a list");
    assert_eq!(current.len(), released.len(), "{current:#?}");
    for (current, released) in current.iter().zip(released) {
        for (field, value) in released.as_object().expect("an object") {
            assert_eq!(current.get(field), Some(value), "the field {field} of {released}");
        }
    }
}

/// Returns the lines of a release's backup.
pub(super) fn backup(version: &str) -> Vec<Value> {
    let text = fs::read_to_string(fixture(&format!("{version}/backup.jsonl"))).expect("the backup exists");
    text.lines().map(|line| serde_json::from_str(line).expect("each line is JSON")).collect()
}

/// Returns the key, kind and value of each entry that has no TTL.
fn permanent<'a>(entries: impl IntoIterator<Item = &'a Value>) -> Vec<Value> {
    let permanent = entries.into_iter().filter(|entry| entry["expires_us"].is_null());
    permanent.map(|entry| json!([entry["key"], entry["kind"], entry["value"]])).collect()
}

/// Unpacks a release's data directory into a new directory that is named after `test`.
pub(super) fn data_directory(version: &str, test: &str) -> PathBuf {
    let path = empty_directory(&format!("{test}-{version}"));
    let has_log = folder().join(version).join("state.wal.gz").exists();
    for name in iter::once("state.redb").chain(has_log.then_some("state.wal")) {
        let packed = File::open(fixture(&format!("{version}/{name}.gz"))).expect("the data file exists");
        let mut file = File::create(path.join(name)).expect("failed to create the data file");
        std::io::copy(&mut GzDecoder::new(packed), &mut file).expect("failed to unpack the data file");
    }
    for name in ["history.log", "instances.json", "rollouts.json"] {
        let released = folder().join(version).join(name);
        if released.exists() {
            fs::copy(released, path.join(name)).expect("failed to copy the file");
        }
    }
    path
}

/// Starts a node with the data directory and the configuration file of a release.
#[cfg(unix)]
fn configured_node(version: &str, test: &str) -> Process {
    let data = data_directory(version, test).display().to_string();
    let config = fixture(&format!("{version}/node.yaml"));
    Process::start("keeper", "127.0.0.1:0", &["--data-dir", &data, "--config", &config, "--advertise", PEER])
}

#[tokio::test]
async fn node_opens_released_data_directories() {
    use_default_cluster();
    for (version, ..) in RELEASES {
        let builder = plain_node().name("keeper").insecure().advertise(PEER);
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

#[tokio::test]
async fn released_history_keeps_every_version() {
    use_default_cluster();
    // Unlike the binary, the library accepts a retention period that the fixture never outlives.
    let century = Duration::from_secs(100 * 365 * 24 * 3_600);
    for version in WITH_HISTORY {
        let released = json_fixture(&format!("{version}/history.json"));
        let data = data_directory(version, "history");
        // The second start reads the file as the current version has left it.
        for _ in 0..2 {
            let builder = plain_node().name("keeper").insecure().advertise(PEER);
            let node =
                builder.history_retention(century).data_dir(&data).start().await.expect("the node starts");
            let response = request(&node, "GET", "/api/v1/history/changes?prefix=", &[], "").await;
            assert_eq!(response.status, 200, "{}", response.body);
            assert_has_released_fields(&response.json()["changes"], &released["changes"]);
            node.shutdown_now().await;
        }
    }
}

#[test]
fn released_instances_are_restored() {
    use_default_cluster();
    for version in WITH_HISTORY {
        let mut released = json_fixture(&format!("{version}/services.json"))["services"].take();
        released.as_array_mut().expect("a list").retain(|instance| instance["persist"] == true);
        let data = data_directory(version, "instances");
        let node = Process::start_with_data("keeper", "127.0.0.1:0", &data, &["--advertise", PEER]);
        assert_has_released_fields(&node.request(&["service", "list"])["services"], &released);
    }
}

#[test]
fn released_backups_are_restored() {
    use_default_cluster();
    let hour = SystemTime::now() + Duration::from_secs(3_600);
    let hour_us = hour.duration_since(UNIX_EPOCH).expect("the clock is after 1970").as_micros() as u64;
    for (version, live, expired) in RELEASES {
        let lines = backup(version).into_iter().map(|mut line| {
            // Keeps these keys unexpired on any date.
            let key = line["key"].as_str().expect("keys are strings");
            if key == "lease" || key.starts_with("rumormill:revoked:") {
                line["expires_us"] = hour_us.into();
            }
            format!("{line}\n")
        });
        let file = empty_directory(&format!("backup-{version}")).join("backup.jsonl");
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
#[cfg(unix)]
fn released_configuration_and_template_render_the_same_output() {
    use_default_cluster();
    for version in CONFIGURED {
        let node = configured_node(version, "render");
        assert_eq!(node.request(&["members"])["members"][0]["tags"], json!({ "zone": "eu-1" }));
        let rendered = until("the service's health check to pass", || {
            let rendered =
                succeeds(&["render", &fixture(&format!("{version}/template.j2")), "-", "--url", &node.url]);
            rendered.contains(":8080").then_some(rendered)
        });
        assert_eq!(
            rendered,
            fs::read_to_string(fixture(&format!("{version}/template.out"))).expect("the output exists")
        );
    }
}

#[test]
#[cfg(unix)]
fn watch_resumes_from_released_state_file() {
    use_default_cluster();
    for version in CONFIGURED {
        let node = configured_node(version, "watched");
        let directory = empty_directory(&format!("watch-{version}"));
        fs::copy(fixture(&format!("{version}/watch-state")), directory.join("state"))
            .expect("failed to copy the state file");
        // The command runs for one key at a time in key order, so it would run for the recorded keys before this one.
        node.request(&["set", "app/new", "1"]);
        let mut watch = rumormill(&["watch", "app/", "--url", &node.url, "--state", "state", "--exec"]);
        watch.args(["sh", "-c", "echo \"$RUMORMILL_KEY\" >>runs"]).current_dir(&directory);
        let _watch = Running(watch.spawn().expect("failed to start `watch`"));
        let runs = until("the command to run for the new key", || {
            fs::read_to_string(directory.join("runs")).ok().filter(|runs| runs.contains("app/new\n"))
        });
        assert_eq!(runs, "app/new\n", "{version}");
    }
}

#[test]
fn released_scenarios_give_the_same_traces() {
    use_default_cluster();
    let mut traces = BTreeSet::new();
    for (version, ..) in RELEASES {
        let report = value(&["sim", "run", "--json", &fixture(&format!("{version}/scenario.yaml"))]);
        let hash = report["trace_hash"].as_str().expect("a single run has a hash");
        traces.insert(format!("{version}/scenario.yaml has the trace hash {hash}"));
    }
    check_interface("traces.txt", &traces);
}
