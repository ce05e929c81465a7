//! A node that has dismissed a restore, and the restored node that would hold it back.

use super::data::data_directory;
use crate::commands::{Process, until};
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::Value;

/// The releases that have `held dismiss`.
const RELEASES: [&str; 3] = ["0.6.0", "0.7.0", "0.8.0"];

fn start_node(version: &str, name: &str, flags: &[&str]) -> Process {
    let data = data_directory(&format!("{version}/dismissal/{name}"), "dismissal");
    Process::start_with_data(name, "127.0.0.1:0", &data, flags)
}

#[test]
fn dismissed_hold_does_not_return() {
    use_default_cluster();
    for version in RELEASES {
        let restored = start_node(version, "restored", &[]);
        let keeper = start_node(version, "keeper", &["--join", &restored.url]);
        let held = until("the restored node to refuse the other", || {
            let held = keeper.request(&["held"]);
            let is_refused = held["held_by"].is_string() || held["dismissed_peer"].is_string();
            is_refused.then_some(held)
        });
        assert_eq!(held["dismissed_peer"], "restored", "{version}");
        assert_eq!(held["held_by"], Value::Null, "{version}");
        until("the restored node to list the dismissal", || {
            (restored.request(&["held"])["nodes"][0]["has_dismissed"] == true).then_some(())
        });
        assert_eq!(keeper.request(&["get", "color"])["value"], "green", "{version}");
        assert_eq!(restored.request(&["get", "color"])["value"], "blue", "{version}");
    }
}
