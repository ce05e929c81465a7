//! Acknowledgements of deletes and removals whose data another writer had already removed.

use crate::net::Net;
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Limits, Reading};
use rumormill_core::{Duration, Kind, Tuning, Value};
use std::collections::{BTreeMap, BTreeSet};

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn key() -> Key {
    Key::new("k").expect("a valid key")
}

fn value(number: u64) -> Value {
    Value::json(&number.into()).expect("a valid value")
}

fn add(net: &mut Net, at: &str, element: u64) {
    net.command(at, |engine, now| engine.add(&key(), &value(element), None, now)).expect("the key is a set");
}

fn remove(net: &mut Net, at: &str, element: u64) -> bool {
    net.command(at, |engine, now| engine.remove(&key(), &value(element), now)).expect("the key is a set")
}

fn delete(net: &mut Net, at: &str) -> bool {
    net.command(at, |engine, now| engine.delete(&key(), now))
}

/// Requests `count` acknowledgements and returns the result.
fn acks(net: &mut Net, at: &str, count: u32) -> u32 {
    net.command(at, |engine, now| engine.request_acks(count, now));
    for _ in 0..300 {
        if let Some((_, acks)) = net.take_acks(at).pop() {
            return acks;
        }
        net.run(Duration::from_millis(10));
    }
    panic!("the wait outlasts its timeout");
}

/// Returns limits with which tombstones are collected almost immediately.
fn short_retention() -> Limits {
    Limits { deletes_us: Duration::from_millis(20), ..Limits::default() }
}

/// Returns a cluster with the set `{1, 2}`, which `b` wrote. `a` and `b` are then cut off from the others.
fn partitioned(limits: Limits) -> Net {
    let mut net = Net::joined_with(&NAMES, Tuning::default(), limits);
    add(&mut net, "b", 1);
    add(&mut net, "b", 2);
    assert_eq!(acks(&mut net, "b", 4), 4);
    net.cut(&NAMES[..2], &NAMES[2..]);
    net
}

/// Returns the numbers that a node reads under the key. For a counter, these are the bits of its sum.
fn read(net: &Net, at: &str) -> BTreeSet<u64> {
    let number = |value: &Value| value.to_json().as_u64().expect("a number");
    let mut numbers = BTreeSet::new();
    for entry in net.engine(at).state().iter() {
        match entry.reading {
            Reading::Register { value, .. } => numbers.extend([number(value)]),
            Reading::MultiValue { values } => numbers.extend(values.iter().map(|(value, _)| number(value))),
            Reading::Set { elements } => numbers.extend(elements.iter().map(number)),
            Reading::Counter { sum } => numbers.extend((0..63).filter(|bit| sum & (1 << bit) != 0)),
        }
    }
    numbers
}

#[test]
fn repeated_delete_waits_for_the_first_one() {
    for limits in [Limits::default(), short_retention()] {
        let mut net = partitioned(limits);
        assert!(delete(&mut net, "a"));
        net.run(Duration::from_millis(50));
        assert!(!delete(&mut net, "b"));
        assert_eq!(acks(&mut net, "b", 4), 1);

        net.cuts.clear();
        assert_eq!(acks(&mut net, "b", 4), 4);
        for name in NAMES {
            assert!(read(&net, name).is_empty(), "{name}");
        }
    }
}

#[test]
fn removal_of_an_absent_element_waits_for_the_first_removal() {
    let mut net = partitioned(Limits::default());
    assert!(remove(&mut net, "a", 1));
    assert!(!remove(&mut net, "b", 1));
    assert_eq!(acks(&mut net, "b", 4), 1);
}

#[test]
fn delete_of_a_set_waits_for_earlier_removals_of_its_elements() {
    let mut net = partitioned(Limits::default());
    assert!(remove(&mut net, "a", 1));
    net.cuts.clear();
    assert!(delete(&mut net, "b"));
    assert_eq!(acks(&mut net, "b", 4), 4);
    for name in NAMES {
        assert!(read(&net, name).is_empty(), "{name}");
    }
}

#[test]
fn add_of_a_present_element_and_increment_by_zero_need_new_acknowledgements() {
    let mut net = partitioned(Limits::default());
    add(&mut net, "a", 3);
    add(&mut net, "b", 3);
    assert_eq!(acks(&mut net, "b", 4), 1);

    let mut net = partitioned(Limits::default());
    let counter = Key::new("counter").expect("a valid key");
    net.command("b", |engine, now| engine.increment(&counter, 0, None, now)).expect("the write succeeds");
    assert_eq!(acks(&mut net, "b", 4), 1);
}

#[test]
fn write_that_was_lost_with_its_node_does_not_block_acknowledgements() {
    let mut net = Net::joined(&NAMES[..3], Tuning::default());
    net.break_links("c");
    add(&mut net, "b", 1);
    net.run(Duration::from_secs(5));
    net.cut(&["a"], &["b", "c"]);
    add(&mut net, "a", 2);
    net.cuts.clear();
    assert!(remove(&mut net, "a", 1));
    net.kill("a");
    assert!(!delete(&mut net, "b"));
    assert_eq!(acks(&mut net, "b", 1), 1);
}

/// Every write has a number of its own. After a node has removed data, an acknowledging peer must not return any
/// part of it that the node has ever returned.
#[test]
#[ignore = "second tier"]
fn acknowledging_peers_never_return_removed_data_under_random_faults() {
    let mut acknowledged_without_change = 0;
    for seed in 0..400 {
        let mut rng = Rng::new(seed);
        let limits = if rng.below(2) == 0 { Limits::default() } else { short_retention() };
        let mut net = Net::joined_with(&NAMES, Tuning::default(), limits);
        let kind = Kind::ALL[rng.below(4) as usize];
        let mut returned: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
        for step in 0..60 {
            let at = NAMES[rng.below(5) as usize];
            for name in NAMES {
                returned.entry(name).or_default().extend(read(&net, name));
            }
            match rng.below(12) {
                0..=2 => net.cut(&[at], &[NAMES[rng.below(5) as usize]]),
                3 => net.cuts.clear(),
                4 => net.break_links(at),
                5..=7 => write(&mut net, at, kind, step),
                _ => {
                    let mut removed = returned[at].clone();
                    let changed = match removed.last().copied() {
                        Some(element) if kind == Kind::Set && rng.below(2) == 0 => {
                            removed = BTreeSet::from([element]);
                            remove(&mut net, at, element)
                        }
                        _ => delete(&mut net, at),
                    };
                    let acks = acks(&mut net, at, rng.below(5) as u32);
                    let peers = NAMES.into_iter().filter(|name| *name != at);
                    let copies = peers.filter(|name| read(&net, name).is_disjoint(&removed)).count();
                    assert!(
                        acks as usize <= copies,
                        "seed {seed}, step {step}: {acks} acks, {copies} copies"
                    );
                    if !changed {
                        acknowledged_without_change += acks;
                    }
                }
            }
            net.run(Duration::from_millis(rng.below(40)));
        }
    }
    assert!(acknowledged_without_change > 5_000, "{acknowledged_without_change}");
}

/// Makes a write that [`read`] returns as `number`.
fn write(net: &mut Net, at: &str, kind: Kind, number: u64) {
    let written = net.command(at, |engine, now| match kind {
        Kind::Register => engine.set(&key(), value(number), None, now),
        Kind::MultiValue => engine.set_multi_value(&key(), value(number), None, now),
        Kind::Set => engine.add(&key(), &value(number), None, now).map(drop),
        Kind::Counter => engine.increment(&key(), 1 << number, None, now).map(drop),
    });
    written.expect("the write succeeds");
}

#[test]
fn repeated_removal_of_an_unsorted_element_waits_for_the_first_one() {
    let unsorted = Value::Json(r#"{"b":1,"a":2}"#.into());
    let sorted = Value::Json(r#"{"a":2,"b":1}"#.into());
    let mut net = Net::joined(&NAMES, Tuning::default());
    net.command("b", |engine, now| engine.add(&key(), &unsorted, None, now)).expect("the key is a set");
    assert_eq!(acks(&mut net, "b", 4), 4);
    net.cut(&NAMES[..2], &NAMES[2..]);
    assert_eq!(net.command("a", |engine, now| engine.remove(&key(), &sorted, now)), Ok(true));
    net.run(Duration::from_millis(50));
    assert_eq!(net.command("b", |engine, now| engine.remove(&key(), &sorted, now)), Ok(false));
    assert_eq!(acks(&mut net, "b", 4), 1);
}
