//! Tests of unconfirmed writes and expiry times, after loading from disk or losing all links.

use super::{answer, assert_sound, deliver, key, newest, number, repair, store, writer};
use crate::state::State;
use crate::state::StateExtras;
use crate::store::{Limits, Store, Value};
use crate::time::{Duration, Instant};
use alloc::format;

const HOUR: Duration = Duration::from_secs(3_600);
const START: Instant = Instant::from_micros(1_000_000_000_000);

/// Returns node `a`, and node `b` after a restart from disk. Both have the key `lock`, which expires half an
/// hour after `START`.
fn with_lock() -> (Store, Store) {
    let mut a = store("a");
    let mut b = store("b");
    deliver(&a.set(&key("lock"), number(1), Some(HOUR / 2), START).expect("unused key"), &mut b, START);
    deliver(&b.set(&key("k"), number(1), None, START).expect("unused key"), &mut a, START);
    let back = Store::load(newest(&b.save()), writer("b", 2), Limits::default()).expect("the records load");
    (a, back)
}

/// Asserts that the stores have the same `Version` (state hash and write count) and number of values. Expiry
/// times are not compared, because the stores' clocks differ.
#[track_caller]
fn assert_agree(a: &Store, b: &Store) {
    [a, b].into_iter().for_each(assert_sound);
    assert_eq!((a.version(), a.len()), (b.version(), b.len()));
}

fn has_lock(store: &Store) -> bool {
    store.register(&key("lock")).is_some()
}

/// A node restarts with its wall clock an hour ahead or behind, which would make the key `lock` expire
/// immediately or too late. The node must use the remaining TTL that a peer reports instead.
#[test]
fn peer_ttl_overrides_wrong_clock_at_startup() {
    for now in [START + HOUR, START - HOUR] {
        let (mut a, mut b) = with_lock();
        b.defer_expiry(now);
        assert_sound(&b);
        b.expire(now + Duration::from_secs(9));
        assert!(has_lock(&b), "the version differs until the expiry is confirmed");
        assert!(b.version() != a.version(), "the version differs until the expiry is confirmed");
        assert_eq!(b.version().writes, a.version().writes);
        a.expire(START + Duration::from_secs(60));
        repair(&mut b, &mut a, now + Duration::from_secs(9));
        assert_agree(&a, &b);
        assert_eq!(b.deadline(), Some(now + Duration::from_secs(9 + 1_800 - 60)));
        b.set_wall_clock(START, now + Duration::from_secs(9));
        assert_eq!(
            b.deadline(),
            Some(now + Duration::from_secs(9 + 1_800 - 60)),
            "a confirmed TTL ignores the wall clock"
        );
    }
}

/// The value expired on the peer, or was overwritten there, while this node was down.
#[test]
fn value_expired_or_replaced_on_peer_is_removed_after_restart() {
    for is_written in [false, true] {
        let (mut a, mut b) = with_lock();
        if is_written {
            a.set(&key("lock"), number(2), Some(HOUR), START + HOUR / 4).expect("a register");
        }
        a.expire(START + HOUR);
        b.defer_expiry(START - HOUR);
        assert!(has_lock(&b));
        repair(&mut b, &mut a, START - HOUR);
        assert_agree(&a, &b);
        assert_eq!(has_lock(&b), is_written);
    }
}

#[test]
fn value_unknown_to_peers_expires_by_wall_clock() {
    let (_, mut alone) = with_lock();
    let now = START + HOUR;
    alone.defer_expiry(now);
    assert_eq!(alone.deadline(), Some(now + Duration::from_secs(10)));
    assert_eq!(alone.expire(now + Duration::from_secs(10)).len(), 1);
    let (_, mut b) = with_lock();
    b.defer_expiry(now);
    repair(&mut b, &mut store("empty"), now);
    assert_eq!(b.expire(now).len(), 1);
    assert_sound(&b);
}

/// A machine without a real-time clock starts in the past, and its clock is corrected later. Values written
/// before the correction must also have the right expiry time after the next restart.
#[test]
fn wall_clock_expiry_follows_clock_correction() {
    let (_, mut b) = with_lock();
    let now = START - HOUR;
    assert_eq!(b.deadline(), Some(START + HOUR / 2));
    b.set(&key("new"), number(1), Some(HOUR), now).expect("unused key");
    b.forget_saved();
    let mut disk = b.save();
    b.set_wall_clock(START, now);
    assert_eq!(b.deadline(), Some(now + HOUR / 2));
    disk.extend(b.save());
    let back = Store::load(newest(&disk), writer("b", 3), Limits::default()).expect("the records load");
    assert_eq!(back.deadline(), Some(START + HOUR / 2));
    assert_eq!(b.expire(now + HOUR / 2).len(), 1);
    assert_eq!(b.deadline(), Some(now + HOUR));
}

/// A restarted node must use a higher generation than any on its disk, regardless of the wall clock.
#[test]
fn restart_with_earlier_clock_uses_later_generation() {
    let mut a = Store::with_limits(writer("a", 7), Limits::default());
    a.set(&key("k"), number(1), None, START).expect("unused key");
    for generation in [6, 7] {
        let back = Store::decode(&a.encode(), writer("a", generation), Limits::default())
            .expect("the store decodes");
        assert!(*back.writer() > writer("a", 7 + (1 << 20)), "the upper bits grow too");
        assert_eq!(back.seen_up_to(&writer("a", 7)), 1);
    }
}

/// Every second write has a TTL. Those writes are excluded from the causal context after a restart, which
/// leaves it with thousands of gaps until a peer confirms their expiry times.
#[test]
#[ignore = "second tier"]
fn many_unconfirmed_values_are_confirmed_in_batches() {
    let mut a = store("a");
    let mut b = store("b");
    for n in 0..20_000 {
        let ttl = (n % 2 == 0).then_some(HOUR);
        a.set(&key(&format!("{:05}", n * 7_919 % 20_000)), Value::bytes(&[7]).expect("short"), ttl, START)
            .expect("unused key");
    }
    repair(&mut b, &mut a, START);
    b = Store::load(newest(&b.save()), writer("b", 2), Limits::default()).expect("the records load");
    b.defer_expiry(START + HOUR * 2);
    assert_eq!(b.seen_up_to(&writer("a", 1)), 20_000);
    assert!(repair(&mut b, &mut a, START + HOUR * 2).len() > 3);
    assert_agree(&a, &b);
    assert_eq!(b.deadline(), Some(START + HOUR * 3));
}

/// After an ordinary partition, the peer confirms that no sequence number was reused, so the store keeps its
/// writer ID.
#[test]
fn store_keeps_its_writer_after_partition() {
    let mut a = store("a");
    let mut b = store("b");
    deliver(&a.set(&key("k"), number(1), None, START).expect("unused key"), &mut b, START);
    a.on_heard(false, START);
    // Only the first of these writes reaches the peer.
    deliver(&a.set(&key("k"), number(2), None, START).expect("a register"), &mut b, START);
    a.set(&key("k"), number(3), None, START).expect("a register");
    a.set(&key("l"), number(4), None, START).expect("unused key");
    assert!(a.on_heard(true, START));
    assert!(!a.may_tell());
    assert_sound(&a);
    assert_eq!((a.version().writes, a.seen_up_to(&writer("a", 1))), (4, 4));
    a.on_compared(Some(&b.create_sync_request(None)));
    a.set(&key("m"), number(5), None, START).expect("unused key");
    repair(&mut a, &mut b, START);
    assert!(a.may_tell());
    repair(&mut b, &mut a, START);
    assert_agree(&a, &b);
    assert_eq!((a.writer(), b.register(&key("k"))), (&writer("a", 1), Some(&number(3))));
}

/// All nodes restart together, and one node's clock is ahead. Its own expiry times are unconfirmed, so the
/// other nodes must not adopt the TTLs that it reports.
#[test]
fn unconfirmed_peer_does_not_confirm_expiry_times() {
    let (mut a, mut ahead) = with_lock();
    let mut b = Store::load(newest(&a.save()), writer("a", 2), Limits::default()).expect("the records load");
    ahead.defer_expiry(START + HOUR);
    b.defer_expiry(START);
    ahead.set(&key("new"), number(1), None, START + HOUR).expect("unused key");
    repair(&mut b, &mut ahead, START);
    assert!(b.register(&key("new")).is_some());
    assert_sound(&b);
    b.expire(START + Duration::from_secs(10));
    assert_eq!(b.deadline(), Some(START + HOUR / 2));
    repair(&mut ahead, &mut b, START + HOUR);
    assert_agree(&ahead, &b);
    assert!(has_lock(&ahead));
    assert!(ahead.deadline() > Some(START + HOUR + HOUR / 3));
}

/// `Version::writes` must not decrease while the expiry time of the key `lock` is unconfirmed. The first
/// repair batch contains new writes but ends before `lock`. The second batch comes from a peer whose own
/// expiry times are unconfirmed.
#[test]
fn write_count_never_decreases_while_expiry_is_unconfirmed() {
    let (mut a, mut b) = with_lock();
    let limits = Limits { looked_at: 1, ..Limits::default() };
    let mut back = |name| {
        a.forget_saved();
        Store::load(newest(&a.save()), writer(name, 2), limits).expect("the records load")
    };
    let mut a = back("a");
    let mut other = back("c");
    for early in ["a", "b"] {
        a.set(&key(early), number(1), None, START).expect("unused key");
    }
    b.defer_expiry(START);
    other.defer_expiry(START);
    for from in [&mut a, &mut other] {
        let page = answer(from, &b.create_sync_request(None));
        b.merge(page, None, START).expect("a valid delta");
        assert_eq!((b.version().writes, has_lock(&b)), (4, true));
    }
}

/// The responder has overwritten `k`, and its new write is unconfirmed. The request covers that write's writer
/// only by a hash. A batch that marked the old write as seen without delivering the new one would make `k`
/// disappear from the requester, and a peer that still has the old value would then write it again.
#[test]
fn brief_request_receives_unconfirmed_write_that_superseded_another() {
    for is_restarted in [true, false] {
        let mut a = store("a");
        let mut b = store("b");
        let mut c = store("c");
        deliver(&c.set(&key("idle"), number(0), None, START).expect("unused key"), &mut b, START);
        deliver(&a.set(&key("k"), number(1), None, START).expect("unused key"), &mut b, START);
        b.set(&key("k"), number(2), is_restarted.then_some(HOUR), START).expect("a register");
        let now = START + HOUR / 4;
        if is_restarted {
            b = Store::load(newest(&b.save()), writer("b", 2), Limits::default()).expect("the records load");
            b.defer_expiry(now);
        } else {
            assert!(b.on_heard(true, now));
        }
        c.expire(now);
        let request = c.brief_digest(None);
        assert!(request.seen.is_empty(), "the request lists no writer");
        c.merge(answer(&b, &request), None, now).expect("a valid delta");
        assert_eq!(c.register(&key("k")), Some(&number(2)));
        assert_eq!(b.lacking(Some(&request), false), 1);
    }
}
