use super::fixture::Fixture;
use super::{Process, data_directory, free_ports, until};

const DEFAULTS: &str = "{\"key\":\"mode\",\"kind\":\"register\",\"value\":\"default\"}\n";

/// Starts an empty node whose seeds are, as in the guide, itself and another node. Returns it with the address of that other node.
fn start_before_its_peer(name: &str) -> (Fixture, String) {
    let mut fixture = Fixture::new(name, "");
    let peer_address = free_ports(1);
    fixture.write("node.yaml", &format!("join: {}, {peer_address}", fixture.node.listen()));
    restart_until_ready(&mut fixture);
    fixture.write("defaults.jsonl", DEFAULTS);
    (fixture, peer_address)
}

fn restart_until_ready(fixture: &mut Fixture) {
    fixture.restart_node();
    until("readiness", || (fixture.node.request(&["status"])["sync"]["ready"] == true).then_some(()));
}

#[test]
fn node_that_is_one_of_its_seeds_keeps_a_larger_backup_and_warns_of_an_import() {
    let (fixture, peer_address) = start_before_its_peer("lone-seeded");
    let import = "rumormill restore defaults.jsonl --import 2>&1";
    let printed = fixture.run(import);
    assert!(printed.starts_with("warning: the node is connected to none of its seeds"), "{printed}");
    assert!(fixture.run("rumormill restore defaults.jsonl --dry-run 2>&1").contains("begins a new cluster"));

    let larger = format!("{DEFAULTS}{}", DEFAULTS.replace("mode", "other"));
    let backup = "rumormill backup --output all.jsonl";
    for (previous, reason) in
        [(larger.as_str(), "has 2 keys instead of 1"), ("unknown", "cannot be compared")]
    {
        fixture.write("all.jsonl", previous);
        fixture.fails(backup, 1, reason);
        assert_eq!(fixture.read("all.jsonl"), previous);
    }
    fixture.run(&format!("{backup} --force; {backup}"));
    assert_eq!(fixture.read("all.jsonl").lines().count(), 1);

    let _peer = Process::start("peer", &peer_address, &["--join", &fixture.node.url]);
    fixture.node.holds("peer", "alive");
    assert_eq!(fixture.run(import), "0 keys written; 1 existing key kept; 0 expired\n");
    fixture.write("all.jsonl", &larger);
    fixture.run(backup);
}

#[test]
fn restart_does_not_let_a_lone_node_replace_a_larger_backup() {
    let (mut fixture, peer_address) = start_before_its_peer("lone-restarted");
    let directory = data_directory("lone-restarted");
    let seeds = format!("{}, {peer_address}", fixture.node.listen());
    fixture.write("node.yaml", &format!("join: {seeds}\ndata_dir: {}", directory.display()));
    restart_until_ready(&mut fixture);
    fixture.run("rumormill set own 1; rumormill leave");
    restart_until_ready(&mut fixture);
    fixture.write("all.jsonl", &format!("{DEFAULTS}{}", DEFAULTS.replace("mode", "other")));
    fixture.fails("rumormill backup --output all.jsonl", 1, "has 2 keys instead of 1");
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
