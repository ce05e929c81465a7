//! A machine that lost power during a rollout must recover with the current binary.

use super::data::{data_directory, fixture, json_fixture};
use super::empty_directory;
use crate::commands::{Process, rumormill, until};
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::Value;
use std::fs;
use std::path::PathBuf;

/// The releases that have rollouts.
const RELEASES: [&str; 6] = ["0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];

/// Starts the released machine's node, and a second node that replaces the target of its registered checks.
fn start_nodes(version: &str, test: &str) -> (Process, Process) {
    let target = Process::start("target", "127.0.0.1:0", &[]);
    let (_, port) = target.url.rsplit_once(':').expect("the URL has a port");
    let data = data_directory(&format!("{version}/rollouts"), test);
    let instances = fs::read_to_string(data.join("instances.json")).expect("the file exists");
    fs::write(data.join("instances.json"), instances.replace(":7790", &format!(":{port}")))
        .expect("failed to write the file");
    let node = Process::start_with_data(
        "keeper",
        "127.0.0.1:0",
        &data,
        &["--config", &fixture(&format!("{version}/node.yaml"))],
    );
    (node, target)
}

/// Runs a consumer with `--restore` on a copy of its files, and returns their directory.
#[cfg(unix)]
fn restore(version: &str, consumer: &[&str], file: &str, script: &str) -> PathBuf {
    let directory = empty_directory(&format!("restore-{version}-{file}"));
    let stable = format!(".{file}.stable");
    for name in ["app.j2", file, &stable] {
        fs::copy(fixture(&format!("{version}/rollouts/{name}")), directory.join(name))
            .expect("failed to copy the file");
    }
    let mut command = rumormill(consumer);
    command.args(["--restore", "--exec", "sh", "-c", script]).current_dir(&directory);
    let output = command.output().expect("failed to run the consumer");
    assert!(output.status.success(), "{output:?}");
    assert!(!directory.join(stable).exists());
    directory
}

#[test]
fn closed_rollouts_keep_their_outcomes() {
    use_default_cluster();
    for version in RELEASES {
        let (node, _target) = start_nodes(version, "closed");
        let released = json_fixture(&format!("{version}/rollouts/list.json"));
        for (index, key, value) in [(1, "app/failed", "old"), (2, "app/committed", "new")] {
            let released = &released["rollouts"][index];
            let current = rollout(&node, key);
            for field in ["id", "service", "state", "started_us", "ended_us", "soak_ms", "deadline_ms"] {
                assert_eq!(current[field], released[field], "{field} of {key}");
            }
            assert_eq!(current["failure"]["cause"], released["failure"]["cause"], "{key}");
            assert_eq!(node.request(&["get", key])["value"], value);
        }
    }
}

#[test]
fn running_rollout_ends_without_a_commit() {
    use_default_cluster();
    for version in RELEASES {
        let (node, _target) = start_nodes(version, "running");
        let ended = until("the rollout to end", || {
            Some(rollout(&node, "app/running")).filter(|rollout| rollout["state"] != "running")
        });
        assert_ne!(ended["state"], "committed");
        assert_eq!(node.request(&["get", "app/running"])["value"], "old");
    }
}

fn rollout(node: &Process, key: &str) -> Value {
    let list = node.request(&["rollout", "list"]);
    let mut rollouts = list["rollouts"].as_array().expect("a list").iter();
    rollouts.find(|rollout| rollout["key"] == key).expect("the key has a rollout").clone()
}

#[test]
fn registered_checks_run_again() {
    use_default_cluster();
    for version in RELEASES {
        let (node, target) = start_nodes(version, "checks");
        let wait_for_health = |health: &str| {
            until(health, || {
                (node.request(&["service", "list", "api"])["services"][0]["health"] == health).then_some(())
            });
        };
        wait_for_health("up");
        drop(target);
        wait_for_health("down");
    }
}

#[test]
#[cfg(unix)]
fn render_restores_its_stable_file() {
    use_default_cluster();
    for version in RELEASES {
        let directory =
            restore(version, &["render", "app.j2", "app.conf"], "app.conf", "cat app.conf >>applied");
        assert_eq!(fs::read_to_string(directory.join("applied")).expect("the command ran"), "new old old\n");
    }
}

#[test]
#[cfg(unix)]
fn watch_restores_its_stable_entry() {
    use_default_cluster();
    for version in RELEASES {
        let directory =
            restore(version, &["watch", "app/", "--state", "watch-state"], "watch-state", "cat >>applied");
        let applied = fs::read_to_string(directory.join("applied")).expect("the command ran");
        let entry: Value = serde_json::from_str(&applied).expect("the command received one entry");
        assert_eq!(entry["key"], "app/running");
        assert_eq!(entry["value"], "old");
    }
}
