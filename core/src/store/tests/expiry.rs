//! Tests of TTLs: values expire on all replicas regardless of clock skew, unless they are written again.

use super::{assert_same, deliver, key, number, repair, second, store, writer};
use crate::state::State;
use crate::store::{Limits, Store};
use crate::time::Duration;

const TTL: Duration = Duration::from_secs(5);

#[test]
fn value_expires_on_all_replicas_unless_renewed() {
    let mut a = store("a");
    let mut b = store("b");
    let short = key("short");
    let renewed = key("renewed");
    for key in [&short, &renewed] {
        deliver(&a.set(key, number(1), Some(TTL), second(1)).expect("unused key"), &mut b, second(1));
    }
    a.set(&renewed, number(2), Some(TTL), second(4)).expect("a register");
    assert_eq!((a.deadline(), b.deadline()), (Some(second(6)), Some(second(6))));
    assert!(a.expire(second(5)).is_empty());
    assert_eq!((a.expire(second(6)).len(), b.expire(second(6)).len()), (1, 2));
    assert_eq!((a.register(&short), a.register(&renewed)), (None, Some(&number(2))));
    repair(&mut b, &mut a, second(6));
    assert_same(&a, &b);
}

/// The remaining TTL is sent as a duration, so it is unaffected if the clock of the writer or a relay is
/// wrong by a day.
#[test]
fn clock_skew_does_not_affect_ttl() {
    let day = Duration::from_secs(86_400);
    let start = second(1_000_000);
    for (writer, relay) in
        [(start + day, start), (start - day, start), (start, start + day), (start, start - day)]
    {
        let mut a = store("a");
        let mut b = store("b");
        let mut c = store("c");
        let written = a.set_multi_value(&key("m"), number(1), Some(TTL), writer).expect("unused key");
        let passed_on = b.merge(written.news.expect("an update").delta, None, relay).expect("a valid delta");
        deliver(&passed_on, &mut c, start);
        assert_eq!(a.deadline(), Some(writer + TTL));
        assert_eq!(b.deadline(), Some(relay + TTL));
        assert_eq!(c.expire(start + TTL).len(), 1);
        assert!(c.is_empty());
    }
}

/// Time spent in a send queue or in the Plumtree cache counts against the TTL.
#[test]
fn time_in_send_queue_counts_against_ttl() {
    let mut a = store("a");
    let mut b = store("b");
    let mut news =
        a.set(&key("k"), number(1), Some(TTL), second(1)).expect("unused key").news.expect("an update").delta;
    let more =
        a.set(&key("l"), number(1), Some(TTL), second(3)).expect("unused key").news.expect("an update").delta;
    Store::join(&mut news, Duration::from_secs(2), Some(more));
    Store::join(&mut news, Duration::from_secs(1), None);
    b.merge(news, None, second(4)).expect("a valid delta");
    assert_eq!(b.expire(second(6)).len(), 1);
    assert_eq!((b.len(), b.deadline()), (1, Some(second(8))));
}

/// Time for which the receiver buffers a rumor counts against the TTL.
#[test]
fn time_in_receive_buffer_counts_against_ttl() {
    let limits = Limits { told_again: 0, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let mut b = store("b");
    let first = a.set(&key("k"), number(1), None, second(1)).expect("unused key");
    let second_one = a.set(&key("k"), number(2), Some(TTL), second(1)).expect("a register");
    deliver(&second_one, &mut b, second(1));
    assert!(b.is_empty(), "the rumor is buffered");
    deliver(&first, &mut b, second(4));
    assert_eq!((b.register(&key("k")), b.deadline()), (Some(&number(2)), Some(second(6))));
}

#[test]
fn expired_value_does_not_hide_concurrent_write() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    b.set(&k, number(2), None, second(1)).expect("unused key");
    deliver(&a.set(&k, number(1), Some(TTL), second(2)).expect("unused key"), &mut b, second(2));
    assert_eq!(b.register(&k), Some(&number(1)));
    assert_eq!(b.expire(second(7)).len(), 1);
    assert_eq!(b.register(&k), Some(&number(2)));
}

/// A peer has missed a write that has since expired, and still has the key's previous value. That previous
/// value must not come back.
#[test]
fn expired_value_acts_as_tombstone() {
    let mut a = store("a");
    let mut b = store("b");
    let k = key("k");
    deliver(&a.set(&k, number(1), None, second(1)).expect("unused key"), &mut b, second(1));
    a.set(&k, number(2), Some(TTL), second(1)).expect("a register");
    a.expire(second(6));
    repair(&mut a, &mut b, second(6));
    assert_eq!(a.register(&k), None);
    repair(&mut b, &mut a, second(6));
    assert_eq!(b.register(&k), None);
}

/// A write with a TTL replaces an older value. The older value must stay deleted even if one store expires
/// the write and purges its tombstone long before the other stores.
#[test]
fn value_expired_and_purged_on_peer_acts_as_delete() {
    let limits = Limits { deletes_us: Duration::from_secs(2), ..Limits::default() };
    let with = |name| Store::with_limits(writer(name, 1), limits);
    let mut a = with("a");
    let mut ahead = with("ahead");
    let mut late = with("late");
    let k = key("k");
    let first = a.set(&k, number(1), None, second(1)).expect("unused key");
    deliver(&first, &mut late, second(1));
    a.set(&k, number(2), Some(TTL), second(1)).expect("a register");
    repair(&mut ahead, &mut a, second(1));
    for at in [100, 200] {
        ahead.expire(second(at));
    }
    assert_eq!(ahead.tombstone_count(), 0);
    // `ahead` has purged the key, so its new write does not supersede the old value that `late` still has.
    deliver(&ahead.set(&k, number(3), None, second(200)).expect("unused key"), &mut late, second(1));
    repair(&mut a, &mut ahead, second(1));
    deliver(&a.delete(&k, second(1)).1, &mut late, second(1));
    assert_eq!(late.register(&k), Some(&number(1)), "the old value remains until repair");
    repair(&mut late, &mut a, second(1));
    assert_eq!(late.register(&k), None);
    assert_same(&late, &a);
}

#[test]
fn set_elements_and_counters_expire() {
    let mut a = store("a");
    let s = key("s");
    let c = key("c");
    a.add(&s, &number(1), Some(TTL), second(1)).expect("unused key");
    a.add(&s, &number(2), None, second(1)).expect("a set");
    a.increment(&c, 1, Some(TTL), second(1)).expect("unused key");
    // The TTL of a counter starts at its first increment.
    assert_eq!(a.increment(&c, 1, Some(TTL), second(5)).expect("a counter").0, 2);
    assert_eq!(a.expire(second(6)).len(), 2);
    assert_eq!((a.elements(&s), a.counter(&c)), ([number(2)].into(), None));
    assert_eq!(a.increment(&c, 1, Some(TTL), second(7)).expect("a counter").0, 1);
    let mut b = store("b");
    repair(&mut b, &mut a, second(7));
    assert_same(&a, &b);
}

#[test]
fn expiry_time_survives_save_and_load() {
    let mut a = store("a");
    a.set(&key("k"), number(1), Some(TTL), second(1)).expect("unused key");
    let mut back = Store::decode(&a.encode(), writer("a", 2), Limits::default()).expect("the store decodes");
    assert_eq!(back.deadline(), Some(second(6)));
    assert_eq!(back.expire(second(100)).len(), 1);
}
