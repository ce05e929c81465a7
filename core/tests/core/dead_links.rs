//! Links that die without an error, and the frames whose loss a driver should reveal.

use crate::net::Net;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Tuning, Value};

const ABCDE: [&str; 5] = ["a", "b", "c", "d", "e"];

fn write(net: &mut Net, name: &str) {
    let key = Key::new("key").expect("a valid key");
    net.command(name, |engine, now| engine.set(&key, Value::text("value").expect("valid"), None, now))
        .expect("the write is valid");
}

/// Writes on a node, and returns `true` if all other nodes acknowledge that within 100 ms.
fn is_acknowledged_by_all(net: &mut Net, name: &str) -> bool {
    let others = net.engines.len() as u32 - 1;
    write(net, name);
    let wait = net.command(name, |engine, now| engine.request_acks(others, now));
    net.run(Duration::from_millis(100));
    net.take_acks(name).contains(&(wait, others))
}

#[test]
fn acknowledgements_work_again_although_a_relay_answers_the_probes() {
    for (writer, other) in [("a", "b"), ("b", "a")] {
        let mut net = Net::joined(&ABCDE[..3], Tuning::default());
        assert!(is_acknowledged_by_all(&mut net, writer));
        net.forget_links(writer, other);
        assert!(!is_acknowledged_by_all(&mut net, writer));
        net.run(Duration::from_secs(5));
        assert!(is_acknowledged_by_all(&mut net, writer), "{writer}");
        assert!(is_acknowledged_by_all(&mut net, other), "{other}");
    }
}

#[test]
fn new_links_outrank_those_from_before_a_partition() {
    for seconds in [3, 8, 30] {
        let mut net = Net::joined(&ABCDE, Tuning::default());
        let (left, right) = ABCDE.split_at(3);
        net.cut(left, right);
        for a in left {
            right.iter().for_each(|b| net.forget_links(a, b));
        }
        net.run(Duration::from_secs(seconds));
        net.cuts.clear();
        net.run(Duration::from_secs(9));
        for name in ABCDE {
            assert!(is_acknowledged_by_all(&mut net, name), "{name} after a partition of {seconds} s");
        }
    }
}

#[test]
fn every_node_closes_its_links_to_a_member_that_is_down() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.cut_power("e");
    net.silent_addresses.insert(crate::net::address("e"));
    net.run_until("e is down", |net| {
        ABCDE[..4].iter().all(|at| net.engine(at).members().active_count() == 4)
    });
    for name in &ABCDE[..4] {
        assert_eq!(net.engine(name).linked_peers().len(), 3, "{name}");
    }
}

#[test]
fn only_broadcasts_and_acknowledgements_between_members_are_urgent() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    net.start_site("site", "a");
    net.run(Duration::from_secs(10));
    net.urgent_frame_count = 0;
    net.run(Duration::from_secs(60));
    assert_eq!(net.urgent_frame_count, 0);
    for name in ["b", "site"] {
        write(&mut net, name);
        assert!(net.agree());
        assert_eq!(std::mem::take(&mut net.urgent_frame_count), 4, "{name}");
    }
    net.command("b", |engine, now| engine.request_acks(1, now));
    assert_eq!(net.urgent_frame_count, 2);
}
