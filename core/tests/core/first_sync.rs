//! The first sync of a node that starts without data, over a link that carries a few batches a second.

use crate::net::{Net, config};
use rumormill_core::config::LimiterConfig;
use rumormill_core::config::SeedPolicy;
use rumormill_core::engine::{Notice, Readiness, SyncState};
use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::{Address, Duration, EngineConfig, Generation, Store, Strategy, Tuning, Writer};

const KEYS: usize = 200;
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns a tuning whose rate limiter paces the batches.
fn paced() -> Tuning {
    let limiter = LimiterConfig::Bucket { capacity: 8, refill_per_s: 8, reserve: 2 };
    Tuning { limiter, ..Tuning::default() }
}

/// Returns limits under which each batch holds one key.
fn small_batches() -> Limits {
    Limits { page_bytes: 1, ..Limits::default() }
}

fn write(net: &mut Net, name: &str, key: &str) {
    let key = Key::new(key).expect("a valid key");
    let value = Value::text("value").expect("a short value");
    net.command(name, |engine, now| engine.set(&key, value, None, now)).expect("the key is a register");
}

fn filled(names: &[&str], tuning: Tuning, keys: usize) -> Net {
    let mut net = Net::joined_with(names, tuning, small_batches());
    (0..keys).for_each(|number| write(&mut net, names[0], &format!("k{number:04}")));
    net.run_until("all nodes have the keys", Net::agree);
    net
}

/// Starts `name`, and returns when its transfer is in progress.
fn join(net: &mut Net, name: &str, seed: &str, tuning: Tuning) {
    net.start(config(name, &[seed], tuning), 1);
    net.run_until("the transfer has begun", |net| net.engine(name).state().len() >= 10);
    assert_eq!(state(net, name), SyncState::Syncing);
}

fn state(net: &Net, name: &str) -> SyncState {
    net.engine(name).sync_status().state
}

fn is_ready(net: &Net, name: &str) -> bool {
    Readiness::default().check(net.engine(name), Duration::ZERO).is_ok()
}

fn run_until_synced(net: &mut Net, name: &str) {
    net.run_until("the node is synced", |net| state(net, name) == SyncState::Synced);
}

#[test]
fn paused_transfer_is_not_ready_until_the_timeout_and_then_resumes() {
    for strategy in [Strategy::Hybrid, Strategy::Tree] {
        let tuning = Tuning { strategy, ..paced() };
        let mut net = filled(&["a"], tuning, KEYS);
        join(&mut net, "b", "a", tuning);
        net.cut(&["a"], &["b"]);
        net.run(Duration::from_secs(119));
        assert!(Readiness::default().check(net.engine("b"), Duration::from_secs(119)).is_err());
        net.run(Duration::from_secs(2));
        assert_eq!((state(&net, "b"), is_ready(&net, "b")), (SyncState::Incomplete, true));
        let progress = net.engine("b").sync_status().progress.expect("the transfer is unfinished");
        assert_eq!((progress.here, progress.there), (net.engine("b").state().len() as u64, KEYS as u64));
        net.cuts.clear();
        net.run(Duration::from_secs(30));
        run_until_synced(&mut net, "b");
        assert_eq!(net.engine("b").state().len(), KEYS);
        let notices = net.take_notices("b");
        let states = [SyncState::Syncing, SyncState::Incomplete, SyncState::Syncing, SyncState::Synced];
        assert_eq!(notices, states.map(Notice::Sync));
    }
}

#[test]
fn node_is_not_ready_while_a_long_transfer_makes_progress() {
    let mut net = filled(&["a"], paced(), 1_500);
    let timeout = Duration::from_secs(3);
    let mut joining = config("b", &["a"], paced());
    joining.sync_timeout = timeout;
    net.start(joining, 1);
    net.run_until("the transfer has begun", |net| net.engine("b").state().len() >= 10);
    let started = net.now;
    while net.engine("b").state().len() < 1_500 {
        assert!(!is_ready(&net, "b"));
        net.run(Duration::from_millis(100));
    }
    assert!(net.now.since(started) > timeout * 4);
    assert_eq!(state(&net, "b"), SyncState::Synced);
}

#[test]
fn another_peer_completes_the_transfer_of_a_crashed_source() {
    let mut net = filled(&["a", "b"], paced(), KEYS);
    join(&mut net, "c", "a", paced());
    net.kill("a");
    net.run_until("the node is ready", |net| is_ready(net, "c"));
    assert_eq!((state(&net, "c"), net.engine("c").state().len()), (SyncState::Synced, KEYS));
}

#[test]
fn pass_that_began_with_a_leaving_peer_is_repeated() {
    let mut net = filled(&["a", "b"], paced(), KEYS);
    net.cut(&["a"], &["b", "c"]);
    write(&mut net, "a", "before-all-other-keys");
    // The rate limiter does not pace the exchanges with a leaving node.
    net.latency = Duration::from_millis(50);
    net.command("b", |engine, now| engine.leave(now)).expect("the node runs");
    net.start(config("c", &["b"], paced()), 1);
    net.run_until("the leaving node has stopped", |net| net.engine("b").is_stopped());
    let copied = net.engine("c").state().len();
    assert!((1..KEYS).contains(&copied), "{copied}");
    net.cuts.clear();
    run_until_synced(&mut net, "c");
    assert_eq!(net.engine("c").state().len(), KEYS + 1);
}

#[test]
fn node_that_copies_a_partial_peer_inherits_its_deficit() {
    let mut net = filled(&["a"], paced(), KEYS);
    join(&mut net, "b", "a", paced());
    net.kill("a");
    net.start(config("c", &["b"], paced()), 1);
    net.run_until("the partial nodes agree", Net::agree);
    net.run(Duration::from_secs(60));
    assert!(!is_ready(&net, "b"));
    assert!(!is_ready(&net, "c"));
    net.run(STALL_TIMEOUT);
    assert_eq!([state(&net, "b"), state(&net, "c")], [SyncState::Incomplete; 2]);
    assert_eq!(net.engine("c").sync_status().progress, None, "the size of the partial store is no total");
}

#[test]
fn new_writes_are_not_progress() {
    let mut net = filled(&["a"], paced(), KEYS);
    join(&mut net, "b", "a", paced());
    net.kill("a");
    let tuning = Tuning { strategy: Strategy::Random, ..paced() };
    net.start(config("c", &["b"], tuning), 1);
    for second in 0..125 {
        write(&mut net, "c", &format!("new{second}"));
        net.run(Duration::from_secs(1));
    }
    assert!(net.engine("b").state().len() > 100, "repair has delivered the new writes");
    assert_eq!(state(&net, "b"), SyncState::Incomplete);
}

#[test]
fn continuous_writes_do_not_prolong_the_sync() {
    let tuning = Tuning { strategy: Strategy::Random, ..paced() };
    let mut net = filled(&["a"], tuning, KEYS);
    join(&mut net, "b", "a", tuning);
    for tick in 0..600 {
        // These keys sort first and arrive faster than the batches, so the two stores never match.
        write(&mut net, "a", &format!("early{tick}"));
        net.run(Duration::from_millis(100));
    }
    assert!(!net.agree());
    assert_eq!(state(&net, "b"), SyncState::Synced);
}

/// Restarts a node from its saved records, without a join address.
fn restart_from_disk(net: &mut Net, name: &str, generation: u64) {
    let mut config = config(name, &[], paced());
    config.generation = Generation(generation);
    let writer = Writer { node: config.id.clone(), generation: config.generation };
    let store = Store::decode(&net.engine(name).state().encode(), writer, small_batches());
    net.kill(name);
    net.add(config, store.expect("the records are valid"));
    net.run(Duration::from_secs(2));
}

#[test]
fn deficit_survives_a_restart_until_the_loss_is_accepted() {
    let mut net = filled(&["a"], paced(), KEYS);
    join(&mut net, "b", "a", paced());
    assert!(!net.command("b", |engine, now| engine.accept_data_loss(now)), "the node is still syncing");
    net.kill("a");
    restart_from_disk(&mut net, "b", 2);
    assert_eq!(state(&net, "b"), SyncState::Incomplete);
    assert!(net.command("b", |engine, now| engine.accept_data_loss(now)));
    assert_eq!(state(&net, "b"), SyncState::Synced);
    restart_from_disk(&mut net, "b", 3);
    assert_eq!(state(&net, "b"), SyncState::Synced);
    net.start(config("c", &["b"], paced()), 1);
    run_until_synced(&mut net, "c");
}

#[test]
fn cold_start_from_differing_stores_ends_synced() {
    let mut net = Net::<Store>::empty();
    let names = ["a", "b", "c"];
    for name in names {
        let mut earlier = filled(&[name], paced(), 0);
        (0..30).for_each(|number| write(&mut earlier, name, &format!("k{number}-{name}")));
        let mut config = config(name, &names, paced());
        config.generation = Generation(2);
        let writer = Writer { node: config.id.clone(), generation: config.generation };
        let store = Store::decode(&earlier.engine(name).state().encode(), writer, small_batches());
        net.add(config, store.expect("the records are valid"));
    }
    for name in names {
        run_until_synced(&mut net, name);
        assert!(net.engine(name).state().len() >= 60, "{name} has merged the store of a peer");
    }
}

#[test]
fn node_behind_a_one_way_partition_is_ready_in_bounded_time() {
    let a = crate::net::id("a");
    let b = crate::net::id("b");
    for cut in [(a.clone(), b.clone()), (b, a)] {
        let mut net = filled(&["a"], paced(), KEYS);
        join(&mut net, "b", "a", paced());
        net.cuts.insert(cut);
        net.run(STALL_TIMEOUT + Duration::from_secs(2));
        assert_eq!((state(&net, "b"), is_ready(&net, "b")), (SyncState::Incomplete, true));
    }
}

fn config_with(policy: SeedPolicy, name: &str, seeds: &[&str]) -> EngineConfig {
    let mut config = config(name, seeds, paced());
    config.seed_policy = policy;
    config
}

fn start_requiring_seed(net: &mut Net, name: &str, seeds: &[&str]) {
    net.start(config_with(SeedPolicy::Required, name, seeds), 1);
}

#[test]
fn node_that_requires_a_seed_is_ready_only_with_the_data_of_that_seed() {
    let mut net = filled(&["a"], paced(), KEYS);
    net.cut(&["a"], &["b", "c"]);
    start_requiring_seed(&mut net, "b", &["a"]);
    write(&mut net, "b", "local");
    // This peer is not a seed, and has none of the cluster's data.
    start_with_other_seeds(&mut net, "c", &["b"]);
    write(&mut net, "c", "local");
    net.run(STALL_TIMEOUT * 2);
    for name in ["b", "c"] {
        assert_eq!(state(&net, name), SyncState::Starting);
        assert!(!is_ready(&net, name));
    }
    assert_eq!(net.engine("b").awaited_seeds(), [crate::net::address("a")]);

    net.cuts.clear();
    net.command("b", |engine, now| engine.join(crate::net::address("a"), now));
    net.run_until("b is ready", |net| is_ready(net, "b"));
    assert_eq!(state(&net, "b"), SyncState::Synced);
    assert_eq!(net.engine("b").state().len(), KEYS + 1);
    net.run_until("c is ready", |net| is_ready(net, "c"));
    assert_eq!(net.engine("c").state().len(), KEYS + 1);
}

#[test]
fn new_cluster_forms_under_the_default_seed_policy() {
    let clusters: [&[(&str, &[&str])]; 4] = [
        &[("a", &[])],
        &[("a", &["a"])],
        &[("a", &["a", "b", "c"]), ("b", &["a", "b", "c"]), ("c", &["a", "b", "c"])],
        &[("c", &["b"]), ("b", &["a", "retired"]), ("a", &[])],
    ];
    for cluster in clusters {
        let mut net = Net::empty();
        for (name, seeds) in cluster {
            start_with_other_seeds(&mut net, name, seeds);
        }
        net.run(Duration::from_secs(11));
        for (name, _) in cluster {
            assert_eq!(state(&net, name), SyncState::Synced, "{name} of {cluster:?}");
        }
    }
}

/// Starts a node again from its saved records, as the only node of a network. Its seed is `a`.
fn restart_alone(mut net: Net, name: &str) -> Net {
    net.command(name, |engine, _| engine.update_sync_record());
    let store = net.engine(name).state();
    let store =
        Store::decode(&store.encode(), store.writer().clone(), Default::default()).expect("the store loads");
    let mut net = Net::empty();
    net.add(config_with(SeedPolicy::OtherSeeds, name, &["a"]), store);
    net.command(name, |engine, _| engine.resume_from_sync_record());
    net.run(Duration::from_secs(11));
    net
}

#[test]
fn wait_for_a_seed_survives_own_writes_and_restarts_until_the_loss_is_accepted() {
    let mut net = Net::empty();
    start_with_other_seeds(&mut net, "b", &["a"]);
    write(&mut net, "b", "local");
    let mut net = restart_alone(net, "b");
    assert!(net.engine("b").awaits_seed());

    assert!(net.command("b", |engine, now| engine.accept_data_loss(now)));
    assert_eq!(state(&net, "b"), SyncState::Synced);
    assert_eq!(state(&restart_alone(net, "b"), "b"), SyncState::Synced);
}

/// Restarts a node from its saved records, of which the disk has lost some if `has_lost_writes` is set.
fn restart_with(net: &mut Net, name: &str, seeds: &[&str], has_lost_writes: bool) {
    net.command(name, |engine, _| engine.update_sync_record());
    let mut config = config_with(SeedPolicy::OtherSeeds, name, seeds);
    config.generation = Generation(2);
    config.has_lost_writes = has_lost_writes;
    let writer = Writer { node: config.id.clone(), generation: config.generation };
    let store = Store::decode(&net.engine(name).state().encode(), writer, small_batches());
    net.kill(name);
    net.add(config, store.expect("the records are valid"));
    net.command(name, |engine, _| engine.resume_from_sync_record());
}

#[test]
fn new_nodes_inherit_a_loss_of_writes_until_it_is_accepted() {
    for keys in [0, 5] {
        let mut net = filled(&["a"], paced(), keys);
        restart_with(&mut net, "a", &[], true);
        net.run(Duration::from_secs(2));
        start_with_other_seeds(&mut net, "b", &["a"]);
        write(&mut net, "b", "early");
        start_with_other_seeds(&mut net, "c", &["b"]);
        for _ in 0..3 {
            net.run(STALL_TIMEOUT);
            for name in ["a", "b", "c"] {
                assert_eq!(state(&net, name), SyncState::Incomplete, "{name} with {keys} keys");
            }
        }
        assert!(net.command("a", |engine, now| engine.accept_data_loss(now)));
        run_until_synced(&mut net, "b");
        run_until_synced(&mut net, "c");
    }
}

#[test]
fn empty_node_that_has_started_alone_does_not_end_a_loss_of_writes() {
    for (keys, joining, joined) in [(0, "a", "b"), (0, "b", "a"), (5, "a", "b"), (5, "b", "a")] {
        let mut net = filled(&["a"], paced(), keys);
        restart_with(&mut net, "a", &[], true);
        start_with_other_seeds(&mut net, "b", &[]);
        run_until_synced(&mut net, "b");
        net.command(joining, |engine, now| engine.join(crate::net::address(joined), now));
        net.run(STALL_TIMEOUT * 3);
        for name in ["a", "b"] {
            assert_eq!(
                state(&net, name),
                SyncState::Incomplete,
                "{name} with {keys} keys, joined by {joining}"
            );
        }
    }
}

#[test]
fn peer_that_has_kept_its_data_ends_a_loss_of_writes() {
    for does_peer_restart in [false, true] {
        let mut net = filled(&["a", "b"], paced(), 5);
        net.run(Duration::from_secs(11));
        restart_with(&mut net, "a", &["b"], true);
        if does_peer_restart {
            restart_with(&mut net, "b", &["a"], false);
        }
        net.run(Duration::from_secs(5));
        assert_eq!(state(&net, "a"), SyncState::Synced);
        assert_eq!(state(&net, "b"), SyncState::Synced);
    }
}

#[test]
fn source_that_restarts_with_its_data_does_not_wait_for_itself() {
    let mut net = filled(&["a"], paced(), 5);
    run_until_synced(&mut net, "a");
    net.latency = Duration::from_millis(150);
    start_with_other_seeds(&mut net, "b", &["a"]);
    net.run_until("b has greeted a", |net| state(net, "b") == SyncState::Syncing);
    assert!(net.engine("b").state().is_empty());
    restart_with(&mut net, "a", &[], false);
    net.run(Duration::from_secs(11));
    assert_eq!(state(&net, "a"), SyncState::Synced);
    assert_eq!(state(&net, "b"), SyncState::Synced);
    assert_eq!(net.engine("b").state().len(), 5);
}

#[test]
fn empty_node_starts_without_its_seed_only_if_it_has_synchronised() {
    let mut joined = Net::joined(&["a"], paced());
    start_with_other_seeds(&mut joined, "b", &["a"]);
    run_until_synced(&mut joined, "b");
    assert_eq!(state(&restart_alone(joined, "b"), "b"), SyncState::Synced);

    let mut alone = Net::empty();
    start_with_other_seeds(&mut alone, "b", &[]);
    run_until_synced(&mut alone, "b");
    assert_eq!(state(&restart_alone(alone, "b"), "b"), SyncState::Starting);
}

#[test]
fn own_name_on_loopback_is_not_an_awaited_seed() {
    for (number, expected) in [("127.0.1.1", SyncState::Synced), ("192.0.2.1", SyncState::Starting)] {
        let mut net = Net::empty();
        let mut config = config("a", &[], paced());
        config.seed_policy = SeedPolicy::OtherSeeds;
        let own = config.address.as_ref().expect("an address");
        let seed = Address::new(&format!("{own}#{number}")).expect("a valid address");
        net.silent_addresses.extend([seed.clone()]);
        config.join.push(seed);
        net.start(config, 1);
        net.run(Duration::from_secs(11));
        assert_eq!(state(&net, "a"), expected, "{number}");
    }
}

#[test]
fn new_cluster_that_requires_a_seed_is_ready_with_its_second_node() {
    for seeds in [&["a"][..], &["a", "b"]] {
        let mut net = Net::joined(&[], paced());
        start_requiring_seed(&mut net, "a", seeds);
        net.run(STALL_TIMEOUT * 2);
        assert!(!is_ready(&net, "a"));
        start_requiring_seed(&mut net, "b", seeds);
        net.run(Duration::from_secs(40));
        assert_eq!(state(&net, "a"), SyncState::Synced);
        assert_eq!(state(&net, "b"), SyncState::Synced);
    }
}

#[test]
fn node_with_data_does_not_wait_for_a_required_seed() {
    let store = filled(&["b"], paced(), 1).engine("b").state().clone();
    let mut net = Net::joined(&[], paced());
    net.add(config_with(SeedPolicy::Required, "b", &["a"]), store);
    run_until_synced(&mut net, "b");
}

fn start_with_other_seeds(net: &mut Net, name: &str, seeds: &[&str]) {
    net.start(config_with(SeedPolicy::OtherSeeds, name, seeds), 1);
}

#[test]
fn empty_nodes_that_require_all_seeds_do_not_confirm_each_other() {
    let mut net = filled(&["a"], paced(), KEYS);
    net.cut(&["a"], &["b", "c"]);
    for name in ["b", "c"] {
        start_with_other_seeds(&mut net, name, &["a", "b", "c", "retired"]);
    }
    net.run(STALL_TIMEOUT * 2);
    assert!(!is_ready(&net, "b"));
    assert!(!is_ready(&net, "c"));

    net.cuts.clear();
    for name in ["b", "c"] {
        net.run_until("the node is ready", |net| is_ready(net, name));
        assert_eq!(net.engine(name).state().len(), KEYS);
    }
}

#[test]
fn new_cluster_that_requires_all_seeds_is_ready_with_the_last_of_them() {
    let mut net = Net::joined(&[], paced());
    for name in ["c", "a", "b"] {
        assert!(net.engines.keys().all(|node| !is_ready(&net, node.as_str())));
        start_with_other_seeds(&mut net, name, &["a", "b", "c"]);
        net.run(Duration::from_secs(40));
    }
    // A synced peer shows that the cluster is empty, even if a seed is gone.
    start_with_other_seeds(&mut net, "d", &["a", "retired"]);
    net.run(Duration::from_secs(5));
    for name in ["a", "b", "c", "d"] {
        assert_eq!(state(&net, name), SyncState::Synced, "{name}");
    }
}

#[test]
fn new_cluster_that_requires_all_seeds_is_ready_although_the_nodes_first_failed_to_dial_themselves() {
    let mut net = Net::empty();
    let names = ["a", "b", "c"];
    for name in names {
        net.cut(&[name], &[name]);
        start_with_other_seeds(&mut net, name, &names);
    }
    net.run(Duration::from_secs(5));
    net.cuts.clear();
    for name in names {
        run_until_synced(&mut net, name);
    }
}

#[test]
fn only_an_empty_node_that_is_not_its_own_seed_may_lack_the_data_of_its_seeds() {
    let store = filled(&["with-data"], paced(), 1).engine("with-data").state().clone();
    let mut net = Net::joined(&[], paced());
    net.add(config("with-data", &["a"], paced()), store);
    net.start(config("own-seed", &["a", "own-seed"], paced()), 1);
    net.start(config("empty", &["a"], paced()), 1);
    write(&mut net, "empty", "local");
    net.run(Duration::from_secs(11));
    for name in ["with-data", "own-seed", "empty"] {
        assert!(net.engine(name).has_reached_no_seed(), "{name}");
        assert_eq!(net.engine(name).may_lack_data_of_seeds(), name == "empty", "{name}");
    }
}

#[test]
fn seed_that_starts_late_is_dialled_before_the_node_runs_alone() {
    for delay_ms in (500..=8_500).step_by(500) {
        let mut net = Net::empty();
        net.start(config("b", &["a"], Tuning::default()), 1);
        net.run(Duration::from_millis(delay_ms));
        net.start(config("a", &[], Tuning::default()), 1);
        write(&mut net, "a", "key");
        run_until_synced(&mut net, "b");
        assert_eq!(net.engine("b").state().len(), 1, "the seed has started after {delay_ms} ms");
    }
}
