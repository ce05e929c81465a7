use super::fixture::Fixture;
use super::{Process, data_directory, free_ports, probe, until};
use rumormill_testkit::cluster::in_same_cluster;

const DEFAULTS: &str = "{\"key\":\"mode\",\"kind\":\"register\",\"value\":\"default\"}\n";

/// Starts an empty node whose seeds are, as in the guide, itself and another node. Returns it with the address of that other node.
fn start_before_its_peer(name: &str, settings: &str) -> (Fixture, String) {
    let mut fixture = Fixture::new(name, "");
    let peer_address = free_ports(1);
    let seeds = format!("{}, {peer_address}", fixture.node.listen());
    let directory = data_directory(name);
    fixture.write("node.yaml", &format!("join: {seeds}\ndata_dir: {}\n{settings}", directory.display()));
    fixture.restart_node();
    fixture.write("defaults.jsonl", DEFAULTS);
    (fixture, peer_address)
}

fn wait_until_ready(fixture: &Fixture) {
    until("readiness", || (fixture.node.request(&["status"])["sync"]["ready"] == true).then_some(()));
}

#[test]
fn node_whose_seed_is_down_reports_nothing_as_absent() {
    let (mut fixture, peer_address) = start_before_its_peer("lone-waiting", "");
    fixture.run("rumormill set own 1");
    fixture.restart_node();
    fixture.write("users.j2", r#"{{ keys("users/") | length }}"#);
    fixture.write("users", "previous");
    let _render = fixture.spawn("exec rumormill render users.j2 users");

    // The second round outlasts the ten seconds after which a node with data gives up on its seeds.
    for commands in
        [["get users/ann", "keys", "service list"], ["restore defaults.jsonl", "backup", "del own"]]
    {
        std::thread::scope(|scope| {
            for command in commands {
                let script = format!("rumormill {command}");
                let fixture = &fixture;
                let seed = &peer_address;
                scope.spawn(in_same_cluster(move || fixture.fails(&script, 1, seed)));
            }
        });
    }
    assert_eq!(fixture.run("rumormill get own"), "1\n");
    fixture.run("rumormill service add shop --port 80; rumormill service remove shop");
    assert!(
        fixture.run("rumormill status").contains(&format!(
            "condition waiting (it has never synchronised, and needs ws://{peer_address}"
        ))
    );
    assert!(probe(&fixture.node, "/readyz").starts_with("HTTP/1.1 503"));
    fixture.node.logged("has never synchronised").expect("the wait is logged");
    assert_eq!(fixture.read("users"), "previous");

    let _peer = Process::start("peer", &peer_address, &[]);
    fixture.holds("users", "0");
}

#[test]
fn data_of_a_lone_experiment_does_not_end_the_wait_for_a_seed() {
    let settings = format!("data_dir: {}", data_directory("lone-experiment").display());
    let mut fixture = Fixture::new("lone-experiment", &settings);
    wait_until_ready(&fixture);
    fixture.run("rumormill set color blue");
    fixture.write("node.yaml", &format!("{settings}\njoin: {}", free_ports(1)));
    fixture.restart_node();
    assert_eq!(fixture.node.request(&["status"])["sync"]["awaits_seed"], true);
}

/// `localhost` usually has an IPv6 address too, at which the node does not listen.
#[test]
fn node_that_is_its_own_only_seed_does_not_wait() {
    let address = free_ports(1);
    let node = Process::start("own-seed", &address, &["--join", &address.replace("127.0.0.1", "localhost")]);
    until("readiness", || probe(&node, "/readyz").starts_with("HTTP/1.1 200").then_some(()));
}

#[test]
fn accept_loss_and_a_forced_restore_end_the_wait_across_restarts() {
    std::thread::scope(|scope| {
        for (name, command) in
            [("lone-accepted", "accept-loss"), ("lone-forced", "restore defaults.jsonl --force")]
        {
            scope.spawn(in_same_cluster(move || {
                let (mut fixture, _) = start_before_its_peer(name, "");
                fixture.run(&format!("rumormill {command}"));
                fixture.fails("rumormill get missing", 3, "does not exist");
                fixture.restart_node();
                assert_eq!(fixture.node.request(&["status"])["sync"].get("awaits_seed"), None);
                wait_until_ready(&fixture);
            }));
        }
    });
}

#[test]
fn node_that_does_not_require_its_seed_warns_of_a_backup_and_of_an_import() {
    let (mut fixture, peer_address) = start_before_its_peer("lone-seeded", "require_seed: false");
    wait_until_ready(&fixture);
    let import = "rumormill restore defaults.jsonl --import 2>&1";
    let printed = fixture.run(import);
    assert!(printed.starts_with("warning: the node is connected to none of its seeds"), "{printed}");
    assert!(fixture.run("rumormill restore defaults.jsonl --dry-run 2>&1").contains("begins a new cluster"));

    // A restart does not turn the node's own writes into a cluster's data.
    fixture.restart_node();
    wait_until_ready(&fixture);
    assert!(fixture.run("rumormill backup 2>&1").contains("has not met its cluster"));

    let _peer = Process::start("peer", &peer_address, &["--join", &fixture.node.url]);
    fixture.node.holds("peer", "alive");
    assert_eq!(fixture.run(import), "0 keys written; 1 existing key kept; 0 expired\n");
}

#[test]
fn node_without_seeds_advises_a_join_and_explains_an_import() {
    let fixture = Fixture::new("lone-unseeded", "");
    fixture.write("defaults.jsonl", DEFAULTS);
    let printed = fixture.run("rumormill restore defaults.jsonl --import 2>&1");
    assert!(printed.starts_with("note: the node has no peer; if it joins a cluster later"), "{printed}");
    let printed = fixture.run("rumormill restore defaults.jsonl 2>&1");
    assert!(printed.contains("let it join"), "{printed}");
    assert!(!printed.contains("--import"), "{printed}");
}
