#[cfg(unix)]
use super::terminate;
use super::{Process, data_directory, fails, free_ports, rumormill, succeeds, until};
use serde_json::Value;

fn outbound_only(name: &str, hub: &Process, further: &[&str]) -> Process {
    let arguments = [&["--outbound-only", "--join", &hub.url], further].concat();
    Process::start(name, "127.0.0.1:0", &arguments)
}

/// Waits until `members` on `node` shows exactly these hubs for the member `name`.
#[track_caller]
fn shows_hubs(node: &Process, name: &str, hubs: &[&str]) {
    until(&format!("{name} to have the hubs {hubs:?}"), || {
        let table = succeeds(&["members", "--url", &node.url]);
        let row = table.lines().find(|row| row.starts_with(name))?;
        let (_, rest) = row.split_once("outbound-only via ")?;
        let mut shown: Vec<&str> = rest.split("  ").next()?.split(", ").collect();
        shown.sort_unstable();
        (shown == hubs).then_some(())
    });
}

fn instances(node: &Process) -> Vec<Value> {
    node.request(&["service", "list"])["services"].as_array().expect("a list").clone()
}

#[test]
#[cfg(unix)]
fn node_finds_a_second_hub_replaces_a_lost_one_and_rejoins_from_its_disk() {
    let mut first = Process::start("hub-a", &free_ports(1), &[]);
    let second = Process::start("hub-b", &free_ports(1), &["--join", &first.url]);
    let data = data_directory("outbound-only").display().to_string();
    let mut edge = outbound_only("edge", &first, &["--data-dir", &data, "--drain-ms", "0"]);
    shows_hubs(&second, "edge", &["hub-a", "hub-b"]);

    let third = Process::start("hub-c", &free_ports(1), &["--join", &second.url]);
    edge.holds("hub-c", "alive");
    first.running.kill();
    edge.request(&["set", "colour", "blue"]);
    shows_hubs(&third, "edge", &["hub-b", "hub-c"]);
    until("the write", || succeeds(&["keys", "--url", &third.url]).contains("colour").then_some(()));

    terminate(&edge.running.0);
    edge.running.0.wait().expect("wait for exit");
    third.holds("edge", "left");
    let edge = Process::start("edge", "127.0.0.1:0", &["--outbound-only", "--data-dir", &data]);
    shows_hubs(&third, "edge", &["hub-b", "hub-c"]);
    assert!(succeeds(&["history", "colour", "--url", &edge.url]).contains("blue"));
}

#[test]
fn instances_are_replicated_in_both_directions_and_go_down_with_their_node() {
    let hub = Process::start("hub", "127.0.0.1:0", &[]);
    let mut owner = outbound_only("owner", &hub, &[]);
    hub.request(&["service", "add", "db", "--id", "db-1", "--port", "5432", "--label", "main"]);
    owner.request(&["service", "add", "shop", "--id", "shop-1", "--port", "81", "--address", "192.0.2.7"]);
    owner.request(&["service", "add", "shop", "--id", "shop-2", "--port", "82"]);
    let reader = outbound_only("reader", &hub, &[]);
    for node in [&hub, &owner, &reader] {
        until("all instances", || {
            instances(node)
                .iter()
                .map(|instance| &instance["id"])
                .eq(["db-1", "shop-1", "shop-2"])
                .then_some(())
        });
        assert_eq!(instances(node)[2]["address"], Value::Null, "the API's address is not the instance's");
    }
    owner.running.kill();
    reader.holds("owner", "down");
    assert_eq!(instances(&reader)[1]["health"], "down");
}

#[test]
fn node_is_no_owner_and_its_keys_are_reported_as_unknown() {
    let hub = Process::start("hub", "127.0.0.1:0", &[]);
    let _edge = outbound_only("edge", &hub, &[]);
    shows_hubs(&hub, "edge", &["hub"]);
    for key in ["a", "b", "c", "d", "e", "f"] {
        let owners = succeeds(&["owners", key, "--url", &hub.url]);
        assert!(!owners.contains("edge"), "{owners}");
    }
    assert_eq!(hub.request(&["keyring"])["unknown"][0], "edge");
}

#[test]
fn full_hub_refers_the_node_to_another_member() {
    let mut command = rumormill(&[]);
    command.env("RUMORMILL_OUTBOUND_PEERS_MAX", "0");
    let full = Process::start_by(command, "full", "127.0.0.1:0", &[]);
    let _other = Process::start("other", "127.0.0.1:0", &["--join", &full.url]);
    full.holds("other", "alive");
    let edge = outbound_only("edge", &full, &[]);
    shows_hubs(&full, "edge", &["other"]);
    until("the warning", || edge.logged("raise outbound_peers_max"));
    until("the first sync", || (edge.request(&["status"])["sync"]["state"] == "synced").then_some(()));
    assert_eq!(full.times_logged("outbound_peers_max"), 0, "a limit of 0 is deliberate");
}

#[test]
fn full_hub_logs_the_node_that_it_rejects() {
    let mut command = rumormill(&[]);
    command.env("RUMORMILL_OUTBOUND_PEERS_MAX", "1");
    let hub = Process::start_by(command, "hub", "127.0.0.1:0", &[]);
    let _first = outbound_only("first", &hub, &[]);
    shows_hubs(&hub, "first", &["hub"]);
    let _second = outbound_only("second", &hub, &[]);
    until("the warning", || hub.logged("rejected an outbound-only node"));
}

#[test]
fn node_accepts_no_link() {
    let hub = Process::start("hub", "127.0.0.1:0", &[]);
    let edge = outbound_only("edge", &hub, &[]);
    let stray = Process::start("stray", "127.0.0.1:0", &["--join", &edge.url]);
    until("the explanation", || stray.logged("this node is outbound-only"));
    assert_eq!(edge.member("stray"), None);
}

#[test]
fn second_node_with_the_same_name_exits() {
    let hub = Process::start("hub", "127.0.0.1:0", &[]);
    let mut first = outbound_only("edge", &hub, &[]);
    shows_hubs(&hub, "edge", &["hub"]);
    let mut second = outbound_only("edge", &hub, &[]);
    let status = until("the exit", || second.running.0.try_wait().expect("poll the process"));
    assert_eq!(status.code(), Some(1));
    assert_eq!(first.running.0.try_wait().expect("poll the process"), None);
}

#[test]
fn contradictory_settings_are_usage_errors() {
    let run = ["run", "--outbound-only", "--listen", "127.0.0.1:0"];
    fails(&run, 2, &["needs the address of a hub", "--join"]);
    fails(&[&run[..], &["--advertise", "http://127.0.0.1:1"]].concat(), 2, &["remove --advertise"]);
}

#[test]
fn node_without_data_serves_no_keys_until_it_has_reached_a_hub() {
    let hub_address = free_ports(1);
    let arguments = ["--outbound-only", "--join", &format!("http://{hub_address}")];
    let edge = Process::start("edge", "127.0.0.1:0", &arguments);
    let status = succeeds(&["status", "--url", &edge.url]);
    assert!(status.starts_with("incident  unknown"), "{status}");
    assert!(status.contains("\ncondition waiting ("), "{status}");
    // The command waits for longer than an ordinary node takes to conclude that it is alone.
    fails(&["backup", "--url", &edge.url], 1, &["the node is waiting"]);

    let hub = Process::start("hub", &hub_address, &[]);
    hub.request(&["set", "colour", "blue"]);
    shows_hubs(&hub, "edge", &["hub"]);
    until("the key", || succeeds(&["backup", "--url", &edge.url]).contains("blue").then_some(()));

    // A hub that has left is not down, but the node receives no writes without it.
    hub.request(&["leave", "--force"]);
    until("the node to be cut off", || {
        succeeds(&["status", "--url", &edge.url]).contains("\ncondition cut off (").then_some(())
    });
}

#[test]
fn node_with_the_only_copy_of_a_key_stays_unless_its_leave_is_forced() {
    let mut command = rumormill(&[]);
    command.env("RUMORMILL_REQUIRE_SEED", "false");
    let arguments = ["--outbound-only", "--join", &format!("http://{}", free_ports(1))];
    let edge = Process::start_by(command, "edge", "127.0.0.1:0", &arguments);
    edge.request(&["set", "colour", "blue"]);

    fails(&["leave", "--url", &edge.url], 1, &["edge stays", "1 of its keys", "leave --force"]);
    edge.request(&["set", "colour", "green"]);

    let output =
        rumormill(&["leave", "--force", "--json", "--url", &edge.url]).output().expect("run the command");
    assert!(output.status.success(), "{output:?}");
    let status: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(status["unreplicated_keys"], 1);
    let warning = String::from_utf8_lossy(&output.stderr);
    assert!(warning.contains("1 of its keys, which may be lost"), "{warning}");
}

#[test]
fn node_reports_no_unreplicated_keys_after_a_handoff() {
    let hub = Process::start("hub", "127.0.0.1:0", &[]);
    let edge = outbound_only("edge", &hub, &[]);
    edge.request(&["set", "colour", "blue"]);
    assert_eq!(edge.request(&["leave"])["unreplicated_keys"], 0);
}
