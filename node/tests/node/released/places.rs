//! The places of three deployments that each started with one, and the health that a leaf has reported.

use super::data::{data_directory, fixture};
use super::empty_directory;
use crate::commands::{Process, rumormill, succeeds, until};
use rumormill_testkit::cluster::use_default_cluster;
use rumormill_testkit::fixture::Group;
use rumormill_testkit::http;
use serde_json::{Value, json};
use std::process::Command;

/// The releases that have places.
const RELEASES: [&str; 3] = ["0.6.0", "0.7.0", "0.8.0"];

/// Starts the hub without its leaf and its consumers.
fn start_hub(version: &str, test: &str) -> Process {
    // A machine with an unhealthy service needs a spare place.
    start_node(&format!("{version}/places"), test, "up")
}

/// Starts the node whose files are in `directory`, and waits until its three services have this health.
pub(super) fn start_node(directory: &str, test: &str, health: &str) -> Process {
    let data = data_directory(directory, test);
    let config = fixture(&format!("{directory}/node.yaml"));
    let node = Process::start_with_data("keeper", "127.0.0.1:0", &data, &["--config", &config]);
    until(&format!("the services to be {health}"), || {
        let list = node.request(&["service", "list"]);
        let services = list["services"].as_array().expect("a list");
        (services.iter().filter(|service| service["health"] == health).count() == 3).then_some(())
    });
    node
}

/// Starts `sync` for the bundle `shop/NAME` in a copy of the released directory `NAME`.
pub(super) fn start_sync(node: &Process, directory: &str, name: &str) -> Group {
    let copy = empty_directory(&format!("sync-{directory}"));
    let archive = fixture(&format!("{directory}/directories.tar.gz"));
    let status = Command::new("tar").args(["-xpzf", &archive]).current_dir(&copy).status();
    assert!(status.expect("failed to run `tar`").success());
    let mut sync = rumormill(&["sync", &format!("shop/{name}"), name, "--service", name, "--url", &node.url]);
    Group::spawn(sync.current_dir(&copy)).expect("failed to start `sync`")
}

/// Reports a machine that needs a place for the bundle `shop/NAME`, and returns the deployment's `admission`. Unlike `sync`,
/// this machine never claims the place, so the result shows only the released places.
pub(super) fn admission_with_waiting_machine(hub: &Process, name: &str) -> Value {
    let key = format!("shop/{name}");
    let report = json!({
        "service": name,
        "path": "/waiting",
        "keys": [{ "key": key, "version": "earlier" }],
        "state": "pending",
        "has_fallback": true,
        "needs_ack": false,
        "knows_admission": true,
        "knows_spare_places": true,
    });
    let token = succeeds(&["token", "--role", "admin"]);
    let body = json!({ "report": report }).to_string();
    let response = http::send(hub.listen(), "PUT", "/api/v1/inventory", Some(&token), &body);
    let response = response.expect("the hub responds");
    assert_eq!(response.status, 200, "{}", response.body);
    hub.request(&["deploy", "status", &key])["admission"].take()
}

pub(super) fn detail(admission: &Value) -> &str {
    admission["detail"].as_str().unwrap_or_else(|| panic!("no machine waits: {admission}"))
}

#[test]
fn offline_leaf_keeps_its_place() {
    use_default_cluster();
    for version in RELEASES {
        let hub = start_hub(version, "place-of-leaf");
        let admission = admission_with_waiting_machine(&hub, "stalled");
        assert_eq!(admission["is_stalled"], true, "{version}: {admission}");
        assert!(detail(&admission).ends_with(": till has not finished its trial"), "{version}: {admission}");
    }
}

#[test]
fn freed_place_stays_free() {
    use_default_cluster();
    for version in RELEASES {
        let hub = start_hub(version, "freed-place");
        let admission = admission_with_waiting_machine(&hub, "resumed");
        // The stopped consumer has the only initial place, so the deployment would be stalled without the freed one.
        assert_eq!(admission["is_stalled"], false, "{version}: {admission}");
        assert!(detail(&admission).ends_with("0 on trial and 0 passed"), "{version}: {admission}");
    }
}

#[test]
fn passed_place_still_counts() {
    use_default_cluster();
    for version in RELEASES {
        let hub = start_hub(version, "passed-place");
        let admission = admission_with_waiting_machine(&hub, "passed");
        assert_eq!(admission["is_stalled"], false, "{version}: {admission}");
        assert!(detail(&admission).ends_with("0 on trial and 1 passed"), "{version}: {admission}");
    }
}

#[test]
fn sync_reports_the_place_in_its_journal() {
    use_default_cluster();
    for version in RELEASES {
        let hub = start_hub(version, "place-in-journal");
        hub.request(&["deploy", "forget", "shop/passed", "keeper"]);
        let admission = admission_with_waiting_machine(&hub, "passed");
        assert!(detail(&admission).ends_with(" 0 passed"), "{version}: {admission}");

        let _sync = start_sync(&hub, &format!("{version}/places"), "passed");
        until("`sync` to report its place", || {
            detail(&admission_with_waiting_machine(&hub, "passed")).ends_with(" 1 passed").then_some(())
        });
    }
}

#[test]
fn offline_leaf_keeps_the_health_of_each_service() {
    use_default_cluster();
    for version in RELEASES {
        let hub = start_hub(version, "health-of-leaf");
        // The format of 0.5.0 would show the degraded service as down.
        for (key, health) in [("shop/unit", "degraded"), ("shop/stalled", "up")] {
            let status = hub.request(&["deploy", "status", key]);
            let machines = status["machines"].as_array().expect("a list");
            let leaf = machines.iter().find(|machine| machine["node"] == "till").expect("the leaf is listed");
            assert_eq!(leaf["is_online"], false, "{version}: {leaf}");
            assert_eq!(leaf["health"], health, "{version}: {leaf}");
        }
    }
}
