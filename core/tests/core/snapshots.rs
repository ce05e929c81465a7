//! Tests of a node whose machine is restored from a snapshot. It reuses sequence numbers under which its
//! peers have already seen different writes.

use crate::faulty_peer::FaultyPeer;
use crate::net::Net;
use rumormill_core::state::StateExtras;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Input, MessageKind, Tuning, Value};
use serde_json::json;

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn set(net: &mut Net, node: &str, name: &str, value: &str) {
    let value = Value::text(value).expect("short");
    net.command(node, |engine, now| engine.set(&key(name), value, None, now)).expect("a register");
}

fn add(net: &mut Net, node: &str, by: i64) {
    net.command(node, |engine, now| engine.increment(&key("sum"), by, None, now)).expect("a counter");
}

/// Takes a snapshot of node `c`, runs `first`, restores the snapshot and runs `then`. If `at_once` is set,
/// `then` runs before the restored node notices that its links have broken.
fn replay(at_once: bool, first: impl Fn(&mut Net), then: impl Fn(&mut Net)) -> Net {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    set(&mut net, "c", "common", "kept");
    add(&mut net, "c", 5);
    net.run(Duration::from_secs(2));
    let (copy, links) = net.copy("c");
    first(&mut net);
    net.run(Duration::from_secs(1));
    net.restore_snapshot("c", copy);
    if at_once {
        then(&mut net);
    }
    for link in links {
        net.hand("c", Input::LinkDown { link, reason: "reset by the peer".into() });
    }
    if !at_once {
        then(&mut net);
    }
    net.run(Duration::from_secs(10));
    assert!(net.agree());
    net
}

fn values(net: &Net, name: &str) -> Vec<Option<Value>> {
    net.engines.values().map(|engine| engine.state().register(&key(name)).cloned()).collect()
}

#[test]
fn both_writes_with_a_reused_sequence_number_survive() {
    for at_once in [true, false] {
        for names in [["one", "two"], ["two", "one"]] {
            let write = |name: &'static str| move |net: &mut Net| set(net, "c", name, name);
            let net = replay(at_once, write(names[0]), write(names[1]));
            for name in names {
                assert_eq!(values(&net, name), vec![Some(Value::text(name).expect("short")); 3], "{at_once}");
            }
        }
    }
}

#[test]
fn reused_sequence_number_on_one_key_converges() {
    for at_once in [true, false] {
        let write = |value: &'static str| move |net: &mut Net| set(net, "c", "k", value);
        let net = replay(at_once, write("one"), write("two"));
        assert_eq!(values(&net, "k"), vec![Some(Value::text("two").expect("short")); 3], "{at_once}");
    }
}

/// Increments from before the snapshot exist in both histories of the node, and must be counted only once.
#[test]
fn increments_before_snapshot_count_once() {
    for at_once in [true, false] {
        let net = replay(at_once, |net| add(net, "c", 2), |net| add(net, "c", 3));
        let sums: Vec<_> = net.engines.values().map(|engine| engine.state().counter(&key("sum"))).collect();
        for sum in &sums {
            assert_eq!(*sum, sums[0], "{sums:?}");
            assert!((Some(8)..=Some(10)).contains(sum), "{sums:?}");
        }
    }
}

#[test]
fn ordinary_partition_does_not_change_the_writer() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    set(&mut net, "c", "k", "before");
    net.run(Duration::from_secs(2));
    let writer = net.engine("c").state().writer().clone();
    let sent =
        |net: &Net, kind| net.engines.values().map(|engine| engine.stats().sent(kind).messages).sum::<u64>();
    for writes in [false, true] {
        let before = sent(&net, MessageKind::Digest);
        net.cut(&["c"], &["a", "b"]);
        net.break_links("c");
        if writes {
            set(&mut net, "c", "k", "meanwhile");
        }
        net.run(Duration::from_millis(300));
        net.cuts.clear();
        net.run(Duration::from_secs(5));
        assert!(net.agree());
        let digests = sent(&net, MessageKind::Digest) - before;
        eprintln!("writes: {writes}, sync requests: {digests}");
        assert_eq!(*net.engine("c").state().writer(), writer);
    }
    assert_eq!(values(&net, "k"), vec![Some(Value::text("meanwhile").expect("short")); 3]);
}

/// A restored node loses all of its links. A node that still has a working link cannot have been restored,
/// and continues to broadcast its writes.
#[test]
fn losing_one_of_several_links_needs_no_confirmation() {
    for others in [&["b"][..], &["b", "c"]] {
        let mut net = Net::joined(&[&["a"], others].concat(), Tuning::default());
        net.kill("b");
        set(&mut net, "a", "k", "meanwhile");
        let end = net.socket("a");
        let mut new = FaultyPeer::handshake(&mut net, end, "new", None);
        new.send(&mut net, json!({"summary": {"store": 0, "members": 0, "mode": "push-pull"}}));
        assert_eq!(net.engine("a").state().may_tell(), others.len() == 2);
    }
}
