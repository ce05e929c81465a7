//! Tests of how each kind of value merges concurrent writes and deletes.

use super::{assert_same, key, number, repair, second, store};
use crate::state::State;
use crate::store::{Kind, Limits, Reading, Store, WriteError};
use crate::time::Instant;

const NOW: Instant = Instant::from_micros(1);

fn merged(to: &Store, from: &Store) -> Store {
    let mut merged = to.clone();
    repair(&mut merged, &mut from.clone(), NOW);
    merged
}

#[test]
fn operations_on_the_wrong_kind_change_nothing() {
    let mut store = store("a");
    let visits = key("visits");
    store.increment(&visits, 1, None, NOW).expect("unused key");
    let before = store.version();
    let wrong = WriteError::WrongKind { key: visits.clone(), existing: Kind::Counter };
    assert_eq!(store.set(&visits, number(1), None, NOW).err(), Some(wrong.clone()));
    assert_eq!(store.set_multi_value(&visits, number(1), None, NOW).err(), Some(wrong.clone()));
    assert_eq!(store.add(&visits, &number(1), None, NOW).err(), Some(wrong.clone()));
    assert_eq!(store.remove(&visits, &number(1), NOW).err(), Some(wrong));
    assert!(store.increment(&visits, i64::MAX, None, NOW).is_err(), "would overflow");
    assert_eq!(store.version(), before);
    assert_eq!(store.counter(&visits), Some(1));
    assert!(store.delete(&visits, NOW).0);
    assert!(!store.delete(&visits, NOW).0, "already removed");
    store.add(&visits, &number(1), None, NOW).expect("the key was deleted");
    assert_eq!(store.elements(&visits), [number(1)]);
}

#[test]
fn key_created_concurrently_as_two_kinds_keeps_both() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    a.increment(&k, 3, None, NOW).expect("unused key");
    b.set(&k, number(1), None, NOW).expect("unused key");
    let both = merged(&a, &b);
    assert_same(&both, &merged(&b, &a));
    assert_eq!((both.counter(&k), both.register(&k), both.len()), (Some(3), Some(&number(1)), 2));
}

#[test]
fn multi_value_conflict_remains_until_superseded() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    a.set_multi_value(&k, number(1), None, NOW).expect("unused key");
    b.set_multi_value(&k, number(2), None, NOW).expect("unused key");
    let mut both = merged(&a, &b);
    assert_eq!(both.values(&k), [&number(1), &number(2)]);
    both.set_multi_value(&k, number(3), None, NOW).expect("the same kind");
    assert_eq!(merged(&merged(&b, &both), &a).values(&k), [&number(3)]);
    // `b` has not seen the write that resolved the conflict, so its next write creates a new conflict.
    b.set_multi_value(&k, number(4), None, NOW).expect("the same kind");
    assert_eq!(merged(&both, &b).values(&k).len(), 2);
}

#[test]
fn register_reads_latest_write_in_any_merge_order() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    a.set(&k, number(1), None, second(9)).expect("unused key");
    b.set(&k, number(2), None, second(8)).expect("unused key");
    assert_eq!(merged(&a, &b).register(&k), Some(&number(1)));
    assert_eq!(merged(&b, &a).register(&k), Some(&number(1)));
    // A causally later write wins even if its wall clock is behind.
    let mut late = merged(&store("c"), &a);
    late.set(&k, number(3), None, second(1)).expect("a register");
    assert_eq!(merged(&a, &late).register(&k), Some(&number(3)));
}

#[test]
fn far_future_timestamp_does_not_advance_clock_or_block_key() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    let set = a.set(&k, number(1), None, second(86_400)).expect("unused key");
    assert_eq!(b.merge(set.news.expect("an update").delta, None, second(5)).expect("a valid delta").ahead, 1);
    b.set(&k, number(2), None, second(6)).expect("a register");
    let is_own_time = |reading| matches!(reading, Reading::Register { stamp, .. } if stamp.0 < 10_000_000);
    assert!(b.get(&k).all(is_own_time), "stamped by its own clock");
    assert_eq!(merged(&a, &b).register(&k), Some(&number(2)));
}

#[test]
fn add_wins_over_concurrent_remove() {
    let mut a = store("a");
    let s = key("s");
    a.add(&s, &number(1), None, NOW).expect("unused key");
    let mut b = merged(&store("b"), &a);
    assert!(b.remove(&s, &number(1), NOW).expect("a set").0);
    assert!(!b.remove(&s, &number(1), NOW).expect("a set").0, "already removed");
    assert!(merged(&a, &b).elements(&s).is_empty());
    assert!(!a.add(&s, &number(1), None, NOW).expect("a set").0, "already present");
    assert_eq!(merged(&a, &b).elements(&s), [number(1)]);
    assert_eq!(merged(&b, &a).elements(&s), [number(1)]);
}

#[test]
fn concurrent_increments_survive_counter_delete() {
    let mut a = store("a");
    let c = key("c");
    a.increment(&c, 10, None, NOW).expect("unused key");
    let mut b = merged(&store("b"), &a);
    assert!(b.delete(&c, NOW).0);
    assert_eq!(b.counter(&c), None);
    a.increment(&c, 2, None, NOW).expect("a counter");
    assert_eq!(merged(&a, &b).counter(&c), Some(2));
    assert_eq!(merged(&b, &a).counter(&c), Some(2));
    assert_eq!(b.increment(&c, 5, None, NOW).expect("a counter again").0, 5);
    assert_eq!(merged(&a, &b).counter(&c), Some(7));
}

/// Two nodes delete a counter after seeing different numbers of another node's increments and decrements. The
/// delete that saw more of them determines the removed amount.
#[test]
fn counter_delete_that_saw_more_increments_wins() {
    let mut a = store("a");
    let c = key("c");
    a.increment(&c, 5, None, NOW).expect("unused key");
    let mut b = merged(&store("b"), &a);
    b.delete(&c, NOW);
    a.increment(&c, -3, None, NOW).expect("a counter");
    let mut d = merged(&store("d"), &a);
    d.delete(&c, NOW);
    a.increment(&c, 7, None, NOW).expect("a counter");
    assert_eq!(merged(&merged(&a, &b), &d).counter(&c), Some(7));
    assert_eq!(merged(&merged(&b, &d), &a).counter(&c), Some(7));
}

/// A counter tombstone must outlive its retention time while the amount that it removed must still be
/// subtracted from a concurrent increment's total.
#[test]
fn counter_tombstone_is_kept_while_it_affects_the_sum() {
    let mut a = store("a");
    let c = key("c");
    a.increment(&c, 10, None, NOW).expect("unused key");
    let mut b = merged(&store("b"), &a);
    b.delete(&c, NOW);
    a.increment(&c, 2, None, NOW).expect("a counter");
    let mut both = merged(&b, &a);
    both.expire(NOW + Limits::default().counters_us);
    assert_eq!(both.counter(&c), Some(2));
}
