//! Two clusters that both have data refuse each other until an operator merges them. The parts of one cluster never do.

use crate::product::cluster::{Cluster, Options, RestoreRun, Stop};
use crate::product::support::{address, key, node_id, text};
use rumormill_agent::keys::write::{Condition, ValidatedChange};
use rumormill_agent::request::{AcceptDataLoss, WriteKey};
use rumormill_core::{Duration, Engine, EngineConfig};

fn machines(count: usize, seed: u64) -> Cluster {
    Cluster::new(count, &[], Options { seed, ..Options::default() })
}

fn start(cluster: &mut Cluster, node: usize, seeds: &[usize]) {
    cluster.start_with_seeds(node, seeds);
}

fn restart(cluster: &mut Cluster, node: usize, stop: Stop, seeds: &[usize]) {
    cluster.stop(node, stop);
    start(cluster, node, seeds);
}

fn write(cluster: &mut Cluster, node: usize, name: &str) {
    cluster.write(node, &key(name), Some(text(name)));
}

fn run(cluster: &mut Cluster, seconds: u64) {
    cluster.run(Duration::from_secs(seconds));
}

/// Returns the clusters `[0, 1]` with the key `a` and `[2, 3]` with the key `b`, and two machines that are switched off.
fn two_clusters(seed: u64) -> Cluster {
    let mut cluster = machines(6, seed);
    cluster.has_several_clusters = true;
    for (first, name) in [(0, "a"), (2, "b")] {
        start(&mut cluster, first, &[]);
        start(&mut cluster, first + 1, &[first]);
        run(&mut cluster, 2);
        write(&mut cluster, first, name);
    }
    run(&mut cluster, 2);
    cluster
}

fn join(cluster: &mut Cluster, node: usize, seed: usize, is_merge: bool) {
    let now = cluster.engine_time(node);
    cluster.process_mut(node).agent.join(vec![address(seed)], is_merge, now);
    run(cluster, 3);
}

/// Stops a node, and leaves the disk that 0.7.0 would.
fn stop_as_0_7(cluster: &mut Cluster, node: usize) {
    let store = cluster.store(node).clone();
    let config = EngineConfig::new("test", node_id(node));
    let mut engine = Engine::new(config, store, 0, cluster.engine_time(node)).expect("a valid configuration");
    engine.set_cluster_record(Vec::new());
    engine.forget_saved();
    cluster.stop(node, Stop::Shutdown);
    let records = engine.save().into_iter().filter_map(|record| Some((record.key, record.value?)));
    cluster.hosts[node].disk.records = records.collect();
}

#[track_caller]
fn assert_keys(cluster: &Cluster, nodes: &[usize], expected: &[&str]) {
    for node in nodes {
        let backup = cluster.back_up(*node);
        let names: Vec<&str> = backup.keys.iter().map(|key| key.name()).collect();
        assert_eq!(names, expected, "the keys of n{node}");
    }
}

#[track_caller]
fn assert_separate(cluster: &Cluster) {
    assert_keys(cluster, &[0, 1], &["a"]);
    assert_keys(cluster, &[2, 3], &["b"]);
    for (node, other) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
        assert_eq!(cluster.agent(node).engine().members().status(&node_id(other)), None);
        assert_eq!(cluster.agent(other).engine().members().status(&node_id(node)), None);
    }
}

fn is_refusing(cluster: &mut Cluster, node: usize) -> bool {
    cluster.has_open_incident(node, node, "refused")
}

#[test]
fn wrong_seed_is_reported_on_both_sides_until_it_is_corrected() {
    let mut cluster = two_clusters(0);
    restart(&mut cluster, 3, Stop::Kill, &[2, 1]);
    run(&mut cluster, 5);
    assert_separate(&cluster);
    assert!(is_refusing(&mut cluster, 1));
    assert!(is_refusing(&mut cluster, 3));

    restart(&mut cluster, 3, Stop::Shutdown, &[2]);
    run(&mut cluster, 125);
    assert!(!is_refusing(&mut cluster, 1));
}

#[test]
fn outbound_only_node_of_another_cluster_is_refused() {
    let mut cluster = two_clusters(0);
    cluster.hosts[4].is_outbound_only = true;
    start(&mut cluster, 4, &[2]);
    run(&mut cluster, 3);
    restart(&mut cluster, 4, Stop::Shutdown, &[0]);
    run(&mut cluster, 5);
    assert_separate(&cluster);
    assert_keys(&cluster, &[4], &["b"]);
    assert!(is_refusing(&mut cluster, 0));
    assert!(is_refusing(&mut cluster, 4));
}

#[test]
fn empty_nodes_do_not_connect_two_clusters() {
    for seed in 0..12 {
        let mut cluster = two_clusters(seed);
        if seed % 3 == 0 {
            cluster.restore(2, &cluster.back_up(2), RestoreRun::default()).expect("the node is ready");
        }
        if seed % 2 == 0 {
            start(&mut cluster, 4, &[0, 1, 2, 3]);
        } else {
            start(&mut cluster, 4, &[0, 5]);
            start(&mut cluster, 5, &[2, 4]);
        }
        run(&mut cluster, 5);
        assert_separate(&cluster);
        assert_eq!(cluster.back_up(4).keys.len(), 1, "seed {seed}");
    }
}

#[test]
fn founder_that_has_moved_to_another_cluster_does_not_connect_them() {
    let mut cluster = two_clusters(0);
    cluster.isolate(&[3]);
    restart(&mut cluster, 2, Stop::Wipe, &[0]);
    run(&mut cluster, 3);
    cluster.isolate(&[]);
    run(&mut cluster, 20);
    assert_keys(&cluster, &[0, 1, 2], &["a"]);
    assert_keys(&cluster, &[3], &["b"]);
    assert!(is_refusing(&mut cluster, 3));
}

#[test]
fn retired_seed_does_not_disable_the_protection() {
    let mut cluster = two_clusters(0);
    cluster.stop(0, Stop::Wipe);
    cluster.stop(1, Stop::Wipe);
    start(&mut cluster, 0, &[]);
    start(&mut cluster, 1, &[0, 5]);
    run(&mut cluster, 2);
    write(&mut cluster, 1, "a");
    run(&mut cluster, 3);
    join(&mut cluster, 3, 1, false);
    assert_separate(&cluster);
}

#[test]
fn accepted_loss_protects_a_cluster_from_all_but_its_missing_seed() {
    let mut cluster = two_clusters(0);
    cluster.stop(0, Stop::Wipe);
    cluster.stop(1, Stop::Wipe);
    start(&mut cluster, 0, &[0, 1, 5]);
    start(&mut cluster, 1, &[0, 1, 5]);
    run(&mut cluster, 2);
    assert!(matches!(cluster.request(0, AcceptDataLoss), Some(Ok(true))));
    write(&mut cluster, 0, "a");
    run(&mut cluster, 10);
    join(&mut cluster, 2, 0, false);
    join(&mut cluster, 3, 1, false);
    assert_separate(&cluster);

    start(&mut cluster, 5, &[]);
    write(&mut cluster, 5, "c");
    run(&mut cluster, 60);
    assert_keys(&cluster, &[0, 1, 5], &["a", "c"]);
}

#[test]
fn merge_applies_to_nodes_that_were_down_and_survives_restarts() {
    let mut cluster = two_clusters(0);
    join(&mut cluster, 2, 0, false);
    assert_separate(&cluster);
    cluster.stop(1, Stop::Shutdown);
    cluster.stop(3, Stop::Shutdown);
    join(&mut cluster, 2, 0, true);
    assert_keys(&cluster, &[0, 2], &["a", "b"]);
    assert!(!is_refusing(&mut cluster, 0));

    cluster.has_several_clusters = false;
    cluster.stop(0, Stop::Kill);
    restart(&mut cluster, 2, Stop::Kill, &[]);
    start(&mut cluster, 1, &[2]);
    run(&mut cluster, 3);
    cluster.stop(2, Stop::Kill);
    start(&mut cluster, 3, &[1]);
    run(&mut cluster, 5);
    assert_keys(&cluster, &[1, 3], &["a", "b"]);
}

#[test]
fn member_that_wrote_before_it_reached_its_seed_joins_after_a_restart() {
    let mut cluster = machines(3, 0);
    start(&mut cluster, 0, &[]);
    write(&mut cluster, 0, "a");
    // The first seed was a mistake.
    start(&mut cluster, 1, &[2]);
    write(&mut cluster, 1, "b");
    run(&mut cluster, 130);
    restart(&mut cluster, 1, Stop::Shutdown, &[0]);
    run(&mut cluster, 5);
    assert_keys(&cluster, &[0, 1], &["a", "b"]);
    assert!(!cluster.has_open_incident(0, 0, "merged"));
    assert!(!cluster.has_open_incident(0, 1, "merged"));
}

#[test]
fn chain_of_seeds_that_starts_from_its_end_forms_one_cluster() {
    let mut cluster = machines(4, 0);
    for (node, name) in [(3, "d"), (2, "c"), (1, "b")] {
        start(&mut cluster, node, &[node - 1]);
        write(&mut cluster, node, name);
        run(&mut cluster, 10);
    }
    start(&mut cluster, 0, &[]);
    write(&mut cluster, 0, "a");
    run(&mut cluster, 30);
    assert_keys(&cluster, &[0, 1, 2, 3], &["a", "b", "c", "d"]);
}

#[test]
fn chain_of_seeds_waits_for_its_first_node() {
    let mut cluster = machines(5, 0);
    for node in 1..5 {
        start(&mut cluster, node, &[node - 1]);
    }
    run(&mut cluster, 30);
    assert!((1..5).all(|node| !cluster.accepts_requests(node)));
    start(&mut cluster, 0, &[]);
    run(&mut cluster, 10);
    assert!((0..5).all(|node| cluster.accepts_requests(node)));
}

#[test]
fn older_cluster_in_the_place_of_a_member_is_refused() {
    let mut cluster = machines(2, 0);
    cluster.has_several_clusters = true;
    start(&mut cluster, 0, &[]);
    write(&mut cluster, 0, "b");
    cluster.stop(0, Stop::Shutdown);
    let other_project = std::mem::take(&mut cluster.hosts[0].disk);
    start(&mut cluster, 0, &[]);
    start(&mut cluster, 1, &[0]);
    write(&mut cluster, 0, "a");
    run(&mut cluster, 2);
    cluster.replace_disk(0, other_project);
    start(&mut cluster, 0, &[]);
    run(&mut cluster, 5);
    assert_keys(&cluster, &[0], &["b"]);
    assert_keys(&cluster, &[1], &["a"]);
    assert!(is_refusing(&mut cluster, 0));
}

#[test]
fn refused_node_without_a_peer_is_not_ready_until_the_refusals_stop() {
    let mut cluster = two_clusters(0);
    for node in 0..4 {
        cluster.stop(node, Stop::Shutdown);
    }
    start(&mut cluster, 3, &[0]);
    run(&mut cluster, 15);
    assert!(cluster.accepts_requests(3), "a node that has synchronised starts without a network");

    start(&mut cluster, 0, &[]);
    run(&mut cluster, 40);
    assert!(cluster.agent(3).check_ready().is_err());
    assert_eq!(cluster.request(3, AcceptDataLoss), Some(Ok(false)));
    let change = ValidatedChange::Set(text("c"), None);
    let response = cluster.request(3, WriteKey { key: "c".into(), change, condition: Condition::Always });
    let error = response.expect("the node runs").expect_err("the node is refused").to_string();
    assert!(
        error.contains("ws://n0/gossip belongs to another cluster") && !error.contains("accept-loss"),
        "{error}"
    );

    cluster.stop(0, Stop::Shutdown);
    run(&mut cluster, 25);
    assert!(cluster.accepts_requests(3));
}

#[test]
fn new_node_accepts_an_unknown_caller_only_from_an_operator() {
    let mut cluster = two_clusters(0);
    start(&mut cluster, 4, &[5]);
    restart(&mut cluster, 1, Stop::Shutdown, &[0, 4]);
    run(&mut cluster, 30);
    assert_keys(&cluster, &[4], &[]);
    join(&mut cluster, 2, 4, false);
    assert_keys(&cluster, &[4], &["b"]);
    assert_separate(&cluster);
}

#[test]
fn restored_cluster_merges_with_an_unrelated_one_only_on_request() {
    let mut cluster = two_clusters(0);
    let backup = cluster.back_up(2);
    cluster.stop(2, Stop::Wipe);
    cluster.stop(3, Stop::Wipe);
    start(&mut cluster, 4, &[]);
    run(&mut cluster, 2);
    cluster.restore(4, &backup, RestoreRun::default()).expect("the node is ready");
    join(&mut cluster, 4, 0, false);
    assert_keys(&cluster, &[0, 1], &["a"]);

    join(&mut cluster, 4, 0, true);
    run(&mut cluster, 5);
    assert_keys(&cluster, &[0, 1, 4], &["a", "b"]);
    assert!(cluster.has_open_incident(4, 0, "merged"));
    assert!(cluster.agent(4).held_view().nodes.is_empty());
}

#[test]
fn node_that_gives_up_on_other_seeds_replaces_no_member() {
    let mut cluster = two_clusters(0);
    restart(&mut cluster, 1, Stop::Wipe, &[5]);
    write(&mut cluster, 1, "c");
    cluster.await_first_start(1);
    run(&mut cluster, 10);
    assert_keys(&cluster, &[0], &["a"]);
    assert!(is_refusing(&mut cluster, 0));
}

#[test]
fn first_node_that_restarts_empty_and_writes_is_accepted_by_its_former_peers() {
    for do_peers_restart in [false, true] {
        let mut cluster = machines(2, 0);
        cluster.hosts[0].is_diskless = true;
        cluster.start_first(2);
        write(&mut cluster, 0, "a");
        run(&mut cluster, 2);
        cluster.isolate(&[0]);
        restart(&mut cluster, 0, Stop::Kill, &[]);
        write(&mut cluster, 0, "b");
        if do_peers_restart {
            restart(&mut cluster, 1, Stop::Shutdown, &[0]);
        }
        run(&mut cluster, 5);
        cluster.isolate(&[]);
        run(&mut cluster, 30);
        assert_keys(&cluster, &[0, 1], &["a", "b"]);
    }
}

#[test]
fn early_write_of_a_restarted_first_node_opens_no_incident() {
    let mut cluster = machines(2, 0);
    cluster.start_first(2);
    write(&mut cluster, 0, "a");
    run(&mut cluster, 2);
    restart(&mut cluster, 0, Stop::Wipe, &[]);
    write(&mut cluster, 0, "b");
    run(&mut cluster, 5);
    assert_keys(&cluster, &[0, 1], &["a", "b"]);
    assert!(!cluster.has_open_incident(1, 1, "merged"));
}

#[test]
fn cluster_of_0_7_stays_together_even_without_a_common_write() {
    for has_common_write in [false, true] {
        let mut cluster = machines(2, 0);
        cluster.start_first(2);
        if !has_common_write {
            cluster.isolate(&[0]);
        }
        write(&mut cluster, 0, "a");
        write(&mut cluster, 1, "b");
        run(&mut cluster, 2);
        for node in 0..2 {
            stop_as_0_7(&mut cluster, node);
        }
        cluster.isolate(&[]);
        cluster.start_first(2);
        write(&mut cluster, 0, "c");
        run(&mut cluster, 5);
        assert_keys(&cluster, &[0, 1], &["a", "b", "c"]);
    }
}

#[test]
fn directory_of_0_7_does_not_merge_into_another_cluster() {
    let mut cluster = two_clusters(0);
    stop_as_0_7(&mut cluster, 3);
    start(&mut cluster, 3, &[0]);
    run(&mut cluster, 5);
    assert_separate(&cluster);
}
