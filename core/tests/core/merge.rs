//! Every node reports a merge of two clusters that both have data, and nothing else is reported as one.

use crate::net::{Net, address, config, id};
use crate::redial::{purge, without_seed};
use rumormill_core::engine::Notice;
use rumormill_core::state::State;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Generation, Store, Tuning, Value, Writer};

fn start(net: &mut Net, name: &str, join: &[&str], generation: u64) {
    net.start(config(name, join, Tuning::default()), generation);
}

fn write(net: &mut Net, name: &str) {
    let key = Key::new(name).expect("valid");
    let value = Value::json(&1.into()).expect("valid");
    net.command(name, |engine, now| engine.set(&key, value, None, now)).expect("the write succeeds");
}

/// Adds a cluster in which the first node is the seed and the only writer.
fn add_cluster(net: &mut Net, names: &[&str]) {
    start(net, names[0], &[], 1);
    names[1..].iter().for_each(|name| start(net, name, &names[..1], 1));
    write(net, names[0]);
    net.run(Duration::from_secs(3));
}

fn two_clusters() -> Net {
    let mut net = Net::empty();
    add_cluster(&mut net, &["a1", "a2", "a3"]);
    add_cluster(&mut net, &["b1", "b2"]);
    net
}

/// Starts the next generation of `old` from its store and its contacts, as a data directory does.
pub(crate) fn start_from_disk(net: &mut Net, old: &Engine<Store>, join: &[&str]) {
    let name = old.id().as_str();
    let generation = Generation(old.config().generation.0 + 1);
    let store = Store::unmarshal(&old.state().marshal(), Writer { node: id(name), generation });
    let mut config = config(name, join, Tuning::default());
    config.generation = generation;
    let mut engine = Engine::new(config, store.expect("a valid store"), 1, net.now).expect("valid");
    engine.rejoin(old.contacts(), net.now);
    net.engines.insert(id(name), engine);
    net.command(name, |_, _| ());
}

/// Waits for convergence, then checks that every node has reported `expected` merges since the last call.
#[track_caller]
fn assert_merges(net: &mut Net, expected: usize) {
    net.run_until("all nodes have converged", Net::agree);
    net.run(Duration::from_secs(5));
    for name in Vec::from_iter(net.engines.keys().cloned()) {
        let notices = net.take_notices(name.as_str()).into_iter();
        let merges = notices.filter(|notice| matches!(notice, Notice::ClustersMerged { .. }));
        assert_eq!(merges.count(), expected, "at {name}");
    }
}

#[test]
fn empty_node_that_joins_two_clusters_is_reported_once() {
    let mut net = two_clusters();
    start(&mut net, "c", &["a1", "a2", "b1", "b2"], 1);
    assert_merges(&mut net, 1);

    start(&mut net, "d", &["a1", "b1"], 1);
    assert_merges(&mut net, 0);
}

#[test]
fn direct_join_is_reported_however_old_the_data_is() {
    for age_s in [0, 600] {
        let mut net = two_clusters();
        net.run(Duration::from_secs(age_s));
        net.command("a2", |engine, now| engine.join(address("b2"), now));
        assert_merges(&mut net, 1);
    }
}

#[test]
fn direct_join_of_two_single_nodes_names_both() {
    let mut net = Net::empty();
    add_cluster(&mut net, &["a"]);
    add_cluster(&mut net, &["b"]);
    net.command("a", |engine, now| engine.join(address("b"), now));
    let mut notices = net.take_notices("a").into_iter();
    assert!(notices.any(
        |notice| matches!(notice, Notice::ClustersMerged { via, peer, .. } if via == id("a") && peer == id("b"))
    ));
}

#[test]
fn restart_with_an_additional_wrong_seed_is_reported() {
    for (has_disk, join) in [(true, ["a1", "b1"]), (false, ["a1", "b1"]), (false, ["b1", "a1"])] {
        let mut net = two_clusters();
        let (old, _) = net.copy("a3");
        net.kill("a3");
        if has_disk {
            start_from_disk(&mut net, &old, &join);
        } else {
            start(&mut net, "a3", &join, 2);
        }
        assert_merges(&mut net, 1);
    }
}

#[test]
fn joining_an_empty_cluster_is_not_reported() {
    let mut net = Net::joined(&["a1", "a2"], Tuning::default());
    add_cluster(&mut net, &["b1", "b2"]);
    net.command("a2", |engine, now| engine.join(address("b2"), now));
    assert_merges(&mut net, 0);
}

/// The cluster is empty before the partition, so the writers of the two sides are disjoint.
#[test]
fn healed_partition_is_not_reported() {
    for is_purged in [false, true] {
        let mut net = without_seed(&["a", "b", "c", "d"]);
        net.cut(&["a", "b"], &["c", "d"]);
        write(&mut net, "a");
        write(&mut net, "c");
        net.run(Duration::from_secs(30));
        if is_purged {
            purge(&mut net, "c", &["a", "b"]);
        }
        net.cuts.clear();
        assert_merges(&mut net, 0);
    }
}

/// Each node accepts a write before it reaches the others. The first node has no seed.
#[test]
fn rolling_restart_is_not_reported() {
    for has_disk in [false, true] {
        let mut net = Net::empty();
        let names = ["a", "b", "c"];
        add_cluster(&mut net, &["c", "a", "b"]);
        for name in names {
            let (old, _) = net.copy(name);
            net.kill(name);
            net.cut(&[name], &names);
            let join: &[&str] = if name == "a" { &[] } else { &["a"] };
            if has_disk {
                start_from_disk(&mut net, &old, join);
            } else {
                start(&mut net, name, join, 2);
            }
            write(&mut net, name);
            net.run(Duration::from_secs(2));
            net.cuts.clear();
            assert_merges(&mut net, 0);
        }
    }
}

#[test]
fn cold_start_from_disks_with_disjoint_writers_is_not_reported() {
    let names = ["a", "b", "c"];
    let mut net = Net::joined(&names, Tuning::default());
    net.cut(&names, &names);
    names.iter().for_each(|name| write(&mut net, name));
    let disks = names.map(|name| net.copy(name).0);
    names.iter().for_each(|name| net.kill(name));
    net.cuts.clear();
    disks.iter().for_each(|old| start_from_disk(&mut net, old, &[]));
    assert_merges(&mut net, 0);
}

#[test]
fn cold_start_that_first_forms_two_groups_is_not_reported() {
    let mut net = Net::empty();
    let names = ["a", "b", "c", "d"];
    net.cut(&names[..2], &names[2..]);
    for name in names {
        start(&mut net, name, &names, 1);
        write(&mut net, name);
    }
    net.run(Duration::from_secs(20));
    net.cuts.clear();
    assert_merges(&mut net, 0);
}

#[test]
fn new_node_that_accepted_writes_while_joining_is_not_reported() {
    for wait_s in [1, 600] {
        let mut net = Net::empty();
        add_cluster(&mut net, &["a", "b"]);
        net.cut(&["new"], &["a", "b"]);
        start(&mut net, "new", &["a"], 1);
        write(&mut net, "new");
        net.run(Duration::from_secs(wait_s));
        net.cuts.clear();
        assert_merges(&mut net, 0);
    }
}
