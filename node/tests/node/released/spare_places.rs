//! The spare places of two deployments to an unhealthy machine, and a deployment with `--repair`.

use super::data::data_directory;
use super::empty_directory;
use super::places::{admission_with_waiting_machine, detail, start_node, start_sync};
use crate::commands::{Process, succeeds, until};
use crate::support::plain_node;
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::Value;
use std::fs;
use std::time::Duration;

/// The directories of the releases that have spare places.
const DIRECTORIES: [&str; 2] = ["0.7.0/spare-places", "0.8.0/spare-places"];

/// Starts the node without its consumers. Its services are down.
fn start_unhealthy(directory: &str, test: &str) -> Process {
    start_node(directory, test, "down")
}

#[test]
fn stopped_consumer_keeps_its_spare_place() {
    use_default_cluster();
    for directory in DIRECTORIES {
        let node = start_unhealthy(directory, "spare-taken");
        let admission = admission_with_waiting_machine(&node, "taken");
        assert_eq!(admission["is_stalled"], true, "{directory}: {admission}");
        assert!(detail(&admission).contains("no spare place is free: keeper"), "{directory}: {admission}");
    }
}

#[test]
fn freed_spare_place_stays_free() {
    use_default_cluster();
    for directory in DIRECTORIES {
        let node = start_unhealthy(directory, "spare-freed");
        let admission = admission_with_waiting_machine(&node, "freed");
        // The stopped consumer has the only initial spare place, so the deployment would be stalled without the freed one.
        assert_eq!(admission["obstacle"], "unhealthy", "{directory}: {admission}");
        assert_eq!(admission["is_stalled"], false, "{directory}: {admission}");
    }
}

#[test]
fn sync_reports_the_spare_place_in_its_journal() {
    use_default_cluster();
    for directory in DIRECTORIES {
        let node = start_unhealthy(directory, "spare-journal");
        node.request(&["deploy", "forget", "shop/taken", "keeper"]);
        let is_stalled = || admission_with_waiting_machine(&node, "taken")["is_stalled"] == true;
        assert!(!is_stalled(), "{directory}");
        let _sync = start_sync(&node, directory, "taken");
        until("`sync` to report its spare place", || is_stalled().then_some(()));
    }
}

#[test]
fn repair_needs_no_spare_place() {
    use_default_cluster();
    for directory in DIRECTORIES {
        let node = start_unhealthy(directory, "spare-repair");
        assert_eq!(node.request(&["get", "shop/repaired"])["value"]["repair"], true, "{directory}");
        assert_eq!(admission_with_waiting_machine(&node, "repaired"), Value::Null, "{directory}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_finds_the_revision_before_a_repair() {
    use_default_cluster();
    for directory in DIRECTORIES {
        // Unlike the binary, the library accepts a retention period that the fixture never outlives.
        let century = Duration::from_secs(100 * 365 * 24 * 3_600);
        let builder = plain_node().name("keeper").insecure().history_retention(century);
        let data = data_directory(directory, "spare-rollback");
        let node = builder.data_dir(data).start().await.expect("the node starts");
        let url = node.url();
        let run = |arguments: &[&str]| succeeds(&[arguments, &["--insecure", "--url", &url]].concat());
        run(&["deploy", "rollback", "shop/repaired", "--to", "one", "--yes"]);
        let live = empty_directory(&format!("rollback-{directory}")).join("live");
        run(&["sync", "shop/repaired", &live.display().to_string(), "--once"]);
        assert_eq!(fs::read_to_string(live.join("state")).expect("the file exists"), "one\n");
    }
}
