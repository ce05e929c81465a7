//! Values with a TTL on a node whose wall clock changes between two starts, while no peer is reachable.

use crate::net::{Net, config, id};
use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::wire::Codec;
use rumormill_core::{Duration, Generation, Instant, Store, Tuning, Writer};

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);
const MINUTE: Duration = Duration::from_secs(60);

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn set(net: &mut Net, name: &str, ttl: Duration) {
    let value = Value::text("x").expect("short");
    net.command("hub", |engine, now| engine.set(&key(name), value, Some(ttl), now)).expect("a register");
}

fn has(net: &Net, node: &str, name: &str) -> bool {
    net.engine(node).state().register(&key(name)).is_some()
}

/// Starts `hub`, and `board` with its clock `behind`. Both have the key `lease`.
fn cluster(behind: Duration, ttl: Duration) -> Net {
    let mut net = Net::empty();
    net.now = Instant::ZERO + DAY * 1_000;
    net.start(config("hub", &[], Tuning::default()), 1);
    net.start(config("board", &["hub"], Tuning::default()), 1);
    net.command("board", |engine, now| engine.set_unix(now - behind, now));
    set(&mut net, "lease", ttl);
    net.run_until("the board has the lease", |net| has(net, "board", "lease"));
    net
}

/// Restarts a node with its data and the correct clock.
fn restart(net: &mut Net, node: &str) {
    let saved = net.engine(node).state().encode();
    let generation = Generation(net.engine(node).state().writer().generation.0 + 1);
    net.kill(node);
    let writer = Writer { node: id(node), generation };
    let mut store = Store::decode(&saved, writer, Limits::default()).expect("the store decodes");
    store.defer_expiry(net.now);
    let mut config = config(node, &[if node == "hub" { "board" } else { "hub" }], Tuning::default());
    config.generation = generation;
    net.add(config, store);
    net.run(Duration::from_secs(15));
}

fn restart_board_without_hub(net: &mut Net) {
    net.cut(&["hub"], &["board", "joiner"]);
    restart(net, "board");
}

fn join_through_board(net: &mut Net) {
    net.start(config("joiner", &["board"], Tuning::default()), 1);
    net.run(Duration::from_secs(15));
}

fn reconnect(net: &mut Net) {
    net.cuts.clear();
    net.run(MINUTE * 2);
    assert!(net.agree());
}

#[track_caller]
fn assert_lease(net: &Net, expected: bool) {
    for node in net.engines.keys() {
        assert_eq!(has(net, node.as_str(), "lease"), expected, "on {node}");
    }
}

#[test]
#[ignore = "second tier"]
fn value_returns_after_repeated_restarts_and_reaches_a_joined_node() {
    for codec in Codec::ALL {
        let mut net = cluster(DAY, HOUR);
        net.codec = codec;
        for _ in 0..3 {
            restart_board_without_hub(&mut net);
        }
        join_through_board(&mut net);
        assert!(!has(&net, "board", "lease"), "the clock decides while no peer knows better");
        reconnect(&mut net);
        assert_lease(&net, true);
        net.run(HOUR);
        assert_lease(&net, false);
    }
}

#[test]
fn shortened_ttl_is_corrected_before_it_ends() {
    let mut net = cluster(MINUTE * 50, HOUR);
    restart_board_without_hub(&mut net);
    join_through_board(&mut net);
    reconnect(&mut net);
    net.cut(&["hub"], &["board", "joiner"]);
    net.run(MINUTE * 20);
    assert_lease(&net, true);
}

#[test]
fn extended_ttl_is_corrected() {
    let mut net = cluster(Duration::ZERO, MINUTE);
    restart_board_without_hub(&mut net);
    net.command("board", |engine, now| engine.set_unix(now - DAY, now));
    net.run(MINUTE);
    reconnect(&mut net);
    assert_lease(&net, false);
}

#[test]
fn value_returns_from_a_peer_that_has_also_restarted() {
    for is_hub_cut_off in [true, false] {
        let mut net = cluster(DAY, HOUR);
        restart_board_without_hub(&mut net);
        if !is_hub_cut_off {
            net.cuts.clear();
        }
        restart(&mut net, "hub");
        reconnect(&mut net);
        assert_lease(&net, true);
    }
}

#[test]
fn peer_with_a_slow_clock_does_not_revive_an_expired_value() {
    let mut net = cluster(Duration::ZERO, MINUTE);
    restart_board_without_hub(&mut net);
    restart(&mut net, "hub");
    net.command("hub", |engine, now| engine.set_unix(now - DAY, now));
    net.run(MINUTE);
    reconnect(&mut net);
    assert_lease(&net, false);
}

#[test]
fn value_that_is_deleted_in_the_meantime_stays_deleted() {
    for node in ["hub", "board"] {
        let mut net = cluster(DAY, HOUR);
        restart_board_without_hub(&mut net);
        net.command(node, |engine, now| engine.delete(&key("lease"), now));
        reconnect(&mut net);
        assert_lease(&net, false);
    }
}

/// Ordinary tombstones are purged early if they outnumber the values.
#[test]
fn thousands_of_values_return() {
    let mut net = cluster(DAY, HOUR);
    for n in 0..3_000 {
        set(&mut net, &format!("k{n}"), HOUR);
    }
    net.run_until("the board has all values", Net::agree);
    restart_board_without_hub(&mut net);
    reconnect(&mut net);
    assert_eq!(net.engine("board").state().len(), 3_001);
}
