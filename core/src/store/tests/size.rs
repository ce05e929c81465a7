//! Tests of properties that must hold for large stores, after many restarts and in long-running clusters.
//! Many of the tests set low limits, so that a few writes are enough to reach those limits.

extern crate std;

use super::{answer, assert_same, deliver, key, newest, number, repair, second, store, travel, writer};
use crate::state::StateExtras;
use crate::state::{Comparison, State};
use crate::store::entry_key::EntryKey;
use crate::store::write::Dot;
use crate::store::{Kind, Limits, Store, SyncRequest, Value};
use crate::time::{Duration, Instant};
use alloc::format;
use alloc::vec::Vec;

const NOW: Instant = Instant::from_micros(1_000_000);

fn small_pages(name: &str) -> Store {
    Store::with_limits(writer(name, 1), Limits { page_bytes: 500, looked_at: 40, ..Limits::default() })
}

#[test]
fn new_replica_receives_all_keys_despite_overwrites() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    let mut c = small_pages("c");
    for n in 0..2_000 {
        a.set(&key(&format!("k{n}")), number(n), None, NOW).expect("unused key");
    }
    repair(&mut b, &mut a, NOW);
    for n in (0..2_000).step_by(2) {
        b.set(&key(&format!("k{n}")), number(-n), None, NOW).expect("a register");
    }
    let pages = repair(&mut c, &mut b, NOW);
    assert_same(&b, &c);
    assert!(pages.iter().all(|bytes| *bytes < 700), "batches respect the size limit");
    repair(&mut a, &mut c, NOW);
    assert_same(&a, &c);
}

/// A local write invalidates the outstanding sync request, so its response is discarded. The store must then
/// ask for more data. Treating the repair as finished would leave the store almost empty.
#[test]
fn local_write_does_not_abort_repair() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    for n in 0..100 {
        a.set(&key(&format!("k{n}")), number(n), None, NOW).expect("unused key");
    }
    let page = answer(&a, &b.create_sync_request(None));
    b.set(&key("own"), number(1), None, NOW).expect("unused key");
    assert!(b.merge(page, None, NOW).expect("a valid delta").more.is_some());
    repair(&mut b, &mut a, NOW);
    assert_eq!(b.len(), 101);
}

#[test]
fn repair_terminates_under_concurrent_overwrites() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    for n in 0..1_000 {
        a.set(&key(&format!("k{n}")), number(n), None, NOW).expect("unused key");
    }
    let mut pages = 0;
    loop {
        let request = b.create_sync_request(None);
        let page = answer(&a, &request);
        for n in 0..10 {
            a.set(&key(&format!("k{}", (pages * 37 + n * 101) % 1_000)), number(-n), None, NOW)
                .expect("a register");
        }
        pages += 1;
        if b.merge(page, None, NOW).expect("a valid delta").more.is_none() {
            break;
        }
    }
    assert_eq!(b.len(), 1_000);
    assert!(pages < 200, "{pages} batches for data that fits in 100");
    repair(&mut b, &mut a, NOW);
    assert_same(&a, &b);
}

/// If a batch is lost or the peer fails, the repair resumes from the same position with another peer.
#[test]
fn repair_resumes_with_another_peer() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    let mut c = small_pages("c");
    for n in 0..1_000 {
        a.set(&key(&format!("k{n:03}")), number(n), None, NOW).expect("unused key");
    }
    repair(&mut b, &mut a, NOW);
    for _ in 0..20 {
        let request = c.create_sync_request(None);
        c.merge(answer(&a, &request), None, NOW).expect("a valid delta");
    }
    let had = c.len();
    assert!(had > 100);
    assert!(had < 900);
    let rest = repair(&mut c, &mut b, NOW).len();
    assert!(rest < 100, "{rest} batches: received entries were sent again");
    assert_same(&b, &c);
}

#[test]
fn store_restored_from_old_copy_converges_without_loss() {
    let mut a = store("a");
    let mut b = store("b");
    deliver(&a.set(&key("k"), number(1), None, NOW).expect("unused key"), &mut b, NOW);
    let copy = a.encode();
    deliver(&a.set(&key("lost here"), number(2), None, NOW).expect("unused key"), &mut b, NOW);
    let mut a = Store::decode(&copy, writer("a", 2), Limits::default()).expect("the store decodes");
    deliver(&a.set(&key("new"), number(3), None, NOW).expect("unused key"), &mut b, NOW);
    assert_ne!(a.version(), b.version(), "the contexts differ");
    repair(&mut a, &mut b, NOW);
    repair(&mut b, &mut a, NOW);
    assert_same(&a, &b);
    assert_eq!(a.len(), 3);
}

#[test]
#[ignore = "second tier"]
fn rumor_stays_small_after_a_thousand_restarts() {
    let mut a = store("a");
    let mut other = store("other");
    let mut bytes = 0;
    for life in 2..1_002 {
        bytes = deliver(&a.set(&key("k"), number(1), None, NOW).expect("a register"), &mut other, NOW);
        a = Store::decode(&a.encode(), writer("a", life), Limits::default()).expect("the store decodes");
    }
    assert!(bytes < 60, "{bytes} bytes");
    assert_same(&a, &other);
}

#[test]
fn shared_old_generations_add_little_to_repair() {
    let mut a = store("a");
    let mut b = store("b");
    for life in 2..3_000 {
        let mut past = Store::with_limits(writer(&format!("n{}", life % 20), life), Limits::default());
        let written = past.set(&key(&format!("k{}", life % 20)), number(1), None, NOW).expect("unused key");
        deliver(&written, &mut a, NOW);
        deliver(&written, &mut b, NOW);
    }
    a.set(&key("new"), number(1), None, NOW).expect("unused key");
    let request = b.create_sync_request(None);
    let bytes = postcard::to_vec(&request).expect("encoding to memory does not fail").len();
    let (answer, page) = travel(&answer(&a, &request));
    assert!(bytes < 3_000, "request: {bytes} bytes, response: {answer} bytes");
    assert!(answer < 200, "request: {bytes} bytes, response: {answer} bytes");
    b.merge(page, None, NOW).expect("a valid delta");
    assert_same(&a, &b);
}

#[test]
fn tombstone_is_purged_without_the_original_writer() {
    let mut a = store("a");
    let mut b = store("b");
    let mut dead = store("dead");
    deliver(&dead.set(&key("k"), number(1), None, NOW).expect("unused key"), &mut a, NOW);
    deliver(&a.delete(&key("k"), NOW).1, &mut b, NOW);
    for store in [&mut a, &mut b] {
        assert!(store.expire(NOW + Limits::default().deletes_us).is_empty());
        assert_eq!((store.tombstone_count(), store.entries.len(), store.deadline()), (0, 0, None));
    }
}

/// Unique keys are created continuously, and are deleted by their writer, by another node or by a TTL. The
/// remaining metadata must add very little to the sync of a joining node.
#[test]
fn short_lived_keys_leave_bounded_metadata() {
    let limits = Limits { deletes: 10, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let mut b = Store::with_limits(writer("b", 1), limits);
    let sync_bytes = |a: &mut Store| repair(&mut store("newcomer"), a, NOW).iter().sum::<usize>();
    let little = sync_bytes(&mut a);
    for n in 0..2_000 {
        let name = key(&format!("c{n}"));
        let ttl = (n % 4 == 0).then_some(Duration::from_secs(1));
        let written = match n % 8 {
            0..4 => a.increment(&name, 5, ttl, NOW).expect("unused key").1,
            _ => a.set(&name, number(5), ttl, NOW).expect("unused key"),
        };
        deliver(&written, &mut b, NOW);
        let (one, other) = if n % 2 == 0 { (&mut a, &mut b) } else { (&mut b, &mut a) };
        if ttl.is_none() {
            let (is_deleted, merged) = one.delete(&name, NOW);
            assert!(is_deleted);
            // If `other` made the increment, merging the delete produces an acknowledgement, which turns the
            // counter tombstone into an ordinary tombstone.
            let confirmed =
                other.merge(merged.news.expect("an update").delta, None, NOW).expect("a valid delta");
            if n % 8 < 4 && n % 2 == 1 {
                deliver(&confirmed, one, NOW);
            }
        }
    }
    let soon = NOW + Duration::from_secs(1);
    for store in [&mut a, &mut b] {
        while store.deadline().is_some_and(|at| at <= soon) {
            store.expire(soon);
        }
        assert_eq!(
            (
                store.len(),
                store.tombstone_count(),
                store.set_and_counter_totals.len(),
                store.entries.write_count()
            ),
            (0, 10, 0, 10)
        );
        assert_eq!(store.bytes(), 0, "tombstones do not count towards the size");
        assert!(sync_bytes(store) < little + 400, "{} and {little}", sync_bytes(store));
    }
}

/// A counter is deleted, and the node that incremented it never acknowledges the delete. The tombstone with
/// the removed amount must be kept for longer than any partition, because a concurrent increment may still
/// arrive.
#[test]
fn unconfirmed_counter_delete_is_kept_for_thirty_days() {
    let mut a = store("a");
    let mut b = store("b");
    let mut c = store("c");
    let counter = key("c");
    let first = a.increment(&counter, 5, None, NOW).expect("unused key").1;
    deliver(&first, &mut b, NOW);
    deliver(&first, &mut c, NOW);
    deliver(&a.increment(&counter, 2, None, NOW).expect("a counter").1, &mut c, NOW);
    assert!(b.delete(&counter, NOW).0);
    let days = |days: u64| NOW + Duration::from_secs(days * 86_400);
    b.expire(days(29));
    assert_eq!(b.tombstone_count(), 1);
    repair(&mut b, &mut c, days(29));
    assert_eq!(b.counter(&counter), Some(2));
    assert!(b.delete(&counter, days(29)).0);
    b.expire(days(59));
    assert_eq!((b.tombstone_count(), b.entries.write_count()), (0, 0));
}

/// Keys that were deleted and purged while a node was offline are also removed from that node, with little
/// traffic.
#[test]
fn offline_replica_learns_of_purged_deletes() {
    let mut a = store("a");
    let mut b = store("b");
    for n in 0..10_000 {
        a.set(&key(&format!("k{n:05}")), number(n), None, NOW).expect("unused key");
    }
    repair(&mut b, &mut a, NOW);
    for n in (0..10_000).step_by(100) {
        a.delete(&key(&format!("k{n:05}")), NOW);
    }
    a.expire(second(1_000_000));
    assert_eq!(a.tombstone_count(), 0);
    b.set(&key("written while away"), number(1), None, NOW).expect("unused key");
    let pages = repair(&mut b, &mut a, NOW);
    assert_eq!(b.len(), 9_901);
    assert!(pages.iter().sum::<usize>() < 1_000, "{pages:?}");
}

/// A repair that was interrupted near its end must wrap around to the first keys, even if the peer has
/// nothing new after the cursor.
#[test]
fn interrupted_repair_wraps_around_to_first_keys() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    for n in 0..100 {
        a.set(&key(&format!("k{n:02}")), number(n), None, NOW).expect("unused key");
    }
    while b.repair.next_start_key.is_empty() || b.len() < 80 {
        let request = b.create_sync_request(None);
        b.merge(answer(&a, &request), None, NOW).expect("a valid delta");
    }
    deliver(&a.set(&key("k00"), number(-1), None, NOW).expect("a register"), &mut store("c"), NOW);
    for _ in 0..10 {
        let request = b.digest(None);
        if a.compare(&request) != Comparison::Equal {
            b.merge(answer(&a, &request), None, NOW).expect("a valid delta");
        }
    }
    assert_same(&a, &b);
}

/// A sync request covers an earlier generation of a node only by a hash. A write from that generation then
/// arrives before the response does. The response does not list the write, but the store must not treat it as
/// deleted.
#[test]
fn late_response_does_not_delete_newer_writes() {
    let limits = Limits { named: 0, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let mut b = Store::with_limits(writer("b", 1), limits);
    let mut past = store("past");
    let first = past.set(&key("k1"), number(1), None, NOW).expect("unused key");
    let new_life = Store::with_limits(writer("past", 2), limits).set(&key("k2"), number(2), None, NOW);
    let new_life = new_life.expect("unused key");
    for store in [&mut a, &mut b] {
        deliver(&first, store, NOW);
        deliver(&new_life, store, NOW);
    }
    // Purge a tombstone that `b` has not seen, so that the repair batch lists all of `a`'s stored writes.
    a.set(&key("gone"), number(3), None, NOW).expect("unused key");
    a.delete(&key("gone"), NOW);
    a.expire(NOW + limits.deletes_us);
    let page = answer(&a, &b.create_sync_request(None));
    deliver(&past.set(&key("late"), number(4), None, NOW).expect("unused key"), &mut b, NOW);
    b.merge(page, None, NOW).expect("a valid delta");
    assert_eq!(b.register(&key("late")), Some(&number(4)));
}

/// A coalesced rumor does not record the order of the writes that it superseded. A later rumor must not mark
/// only some of those writes as seen, or a delayed older write could bring its value back.
#[test]
fn write_after_coalesced_rumors_does_not_resurrect_old_values() {
    let limits = Limits { told_again: 2, ..Limits::default() };
    let mut a = store("a");
    let mut b = Store::with_limits(writer("b", 1), limits);
    let mut c = store("c");
    let written: Vec<_> = (1..=4)
        .map(|n| a.set_multi_value(&key("m"), number(n), None, NOW).expect("a multi-value register"))
        .collect();
    let mut joined = written[0].news.clone().expect("an update").delta;
    written[1..].iter().for_each(|more| joined.join(more.news.clone().expect("an update").delta));
    b.merge(joined, None, NOW).expect("a valid delta");
    deliver(&written[1], &mut c, NOW);
    deliver(
        &b.set_multi_value(&key("m"), number(5), None, NOW).expect("a multi-value register"),
        &mut c,
        NOW,
    );
    deliver(&written[2], &mut c, NOW);
    deliver(&written[3], &mut c, NOW);
    assert_eq!(c.values(&key("m")), [&number(5)]);
}

/// An entry that is too large for any repair batch is skipped and is not marked as seen. The repair continues
/// with the next key. A later repair delivers the entry once it is small enough.
#[test]
fn oversized_entry_does_not_block_repair() {
    let limits = Limits { page_bytes: 500, entry_bytes: 1_000, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let mut b = store("b");
    for n in 0..100 {
        a.set(&key(&format!("k{n:02}")), number(n), None, NOW).expect("unused key");
    }
    let large = Value::bytes(&[7; 2_000]).expect("short");
    a.set(&key("k50"), large, None, NOW).expect("a register");
    repair(&mut b, &mut a, NOW);
    assert_eq!((b.len(), b.register(&key("k50"))), (99, None));
    assert_ne!(a.version(), b.version());
    a.set(&key("k50"), number(50), None, NOW).expect("a register");
    repair(&mut b, &mut a, NOW);
    assert_same(&a, &b);
}

/// Two stores have seen the same writes, but each has lost a different value. Neither store may treat the
/// loss as a delete, and the store that still has a value must write it again.
#[test]
fn value_lost_through_corruption_is_restored() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    for n in 0..200 {
        a.set(&key(&format!("k{n:03}")), number(n), None, NOW).expect("unused key");
    }
    repair(&mut b, &mut a, NOW);
    for (store, name) in [(&mut b, "k150"), (&mut a, "k007")] {
        let entry_key = EntryKey::new(&key(name), Kind::Register, "");
        let dots: Vec<Dot> = store.entry(&entry_key).iter().map(|write| write.dot).collect();
        store.change_entry(&entry_key, &dots, Vec::new());
    }
    assert_ne!(a.version(), b.version());
    for _ in 0..3 {
        repair(&mut a, &mut b, NOW);
        repair(&mut b, &mut a, NOW);
    }
    assert_same(&a, &b);
    assert_eq!((a.len(), a.restored_value_count(), b.restored_value_count()), (200, 1, 1));
}

/// Different contents indicate corruption only if both stores have seen the same writes. Here the responder
/// has seen nothing from node `c`, so the value that has expired on the responder must not be restored.
#[test]
fn value_expired_on_peer_is_not_treated_as_corruption() {
    let limits = Limits { deletes_us: Duration::from_secs(1), ..Limits::default() };
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|name| Store::with_limits(writer(name, 1), limits));
    a.set(&key("short"), number(1), Some(Duration::from_secs(60)), NOW).expect("unused key");
    repair(&mut b, &mut a, NOW);
    for at in [100, 200] {
        b.expire(second(at));
    }
    assert_eq!((b.len(), b.tombstone_count()), (0, 0), "its clock is ahead");
    c.set(&key("other"), number(2), None, NOW).expect("unused key");
    repair(&mut a, &mut c, NOW);
    repair(&mut a, &mut b, NOW);
    assert_eq!((a.restored_value_count(), a.sequence(), a.len()), (0, 1, 2));
}

#[test]
fn expire_processes_a_bounded_number_of_values() {
    let mut a = Store::with_limits(writer("a", 1), Limits { ended_at_once: 10, ..Limits::default() });
    for n in 0..95 {
        a.set(&key(&format!("k{n}")), number(n), Some(Duration::from_secs(1)), NOW).expect("unused key");
    }
    let mut slices = 0;
    while !a.is_empty() {
        assert!(a.deadline().is_some_and(|at| at <= second(2)));
        assert!(a.expire(second(2)).len() <= 10);
        slices += 1;
    }
    assert_eq!(slices, 10);
}

#[test]
fn incremental_saves_reproduce_the_store() {
    let mut a = store("a");
    let mut disk = a.save();
    for n in 0..100 {
        a.set(&key(&format!("k{}", n % 7)), number(n), None, NOW).expect("a register");
        if n % 5 == 0 {
            a.delete(&key("k3"), NOW);
        }
        let piece = a.save();
        assert!(piece.len() < 5, "only changed records are saved");
        disk.extend(piece);
        assert_eq!(a.save(), [], "nothing has changed since");
        if n == 50 {
            a = Store::load(newest(&disk), writer("a", 2), Limits::default()).expect("the records load");
        }
    }
    let back = Store::load(newest(&disk), writer("a", 3), Limits::default()).expect("the records load");
    assert_same(&back, &a);
    a.forget_saved();
    let whole = a.save();
    assert_eq!(newest(&whole), newest(&disk), "no stale records remain on disk");
}

/// A node sends further sync requests, which list different writers for different peers, before a slow
/// response arrives. That response must still be accepted.
#[test]
fn response_is_accepted_after_later_requests() {
    let limits = Limits { questions: 2, named: 0, ..Limits::default() };
    let mut a = store("a");
    let mut b = Store::with_limits(writer("b", 1), limits);
    deliver(&b.set(&key("k"), number(1), None, NOW).expect("unused key"), &mut a, NOW);
    let mut b = Store::decode(&b.encode(), writer("b", 2), limits).expect("the store decodes");
    deliver(&b.set(&key("k2"), number(1), None, NOW).expect("unused key"), &mut a, NOW);
    a.set(&key("new"), number(2), None, NOW).expect("unused key");
    let theirs = a.create_sync_request(None);
    let page = answer(&a, &b.create_sync_request(Some(&theirs)));
    for _ in 0..3 {
        b.create_sync_request(None);
        b.create_sync_request(Some(&theirs));
    }
    b.merge(page, None, NOW).expect("a valid delta");
    assert_same(&a, &b);
}

/// A sync request from an interrupted repair does not describe the keys before its cursor, where the stores
/// may differ. If `compare` reported the stores as equal, nodes that only pull would never finish the repair.
#[test]
fn mid_repair_request_never_compares_as_equal() {
    let mut a = small_pages("a");
    let mut b = small_pages("b");
    for n in 0..200 {
        a.set(&key(&format!("k{n:03}")), number(n), None, NOW).expect("unused key");
    }
    while b.repair.next_start_key.is_empty() {
        let request = b.create_sync_request(None);
        b.merge(answer(&a, &request), None, NOW).expect("a valid delta");
    }
    let mut c = b.clone();
    repair(&mut c, &mut a, NOW);
    let request = b.create_sync_request(None);
    assert_eq!(c.compare(&request), Comparison::Conflict);
    assert_eq!(a.compare(&request), Comparison::Conflict);
}

/// Node `a` has purged a tombstone, so its repair batch makes `b` drop the same tombstone. The delete must
/// still propagate from `b` to `c`, which has never seen it.
#[test]
fn delete_purged_on_one_replica_still_reaches_a_third() {
    let mut a = store("a");
    let mut b = store("b");
    let mut c = store("c");
    let mut d = store("d");
    let gone = d.set(&key("gone"), number(1), None, NOW).expect("unused key");
    let delete = d.delete(&key("gone"), NOW).1;
    for store in [&mut a, &mut b, &mut c] {
        deliver(&gone, store, NOW);
    }
    for store in [&mut a, &mut b] {
        deliver(&delete, store, NOW);
    }
    // `b` misses this write and its delete, so that its repair batch from `a` lists all of `a`'s stored
    // writes.
    deliver(&a.set(&key("own"), number(1), None, NOW).expect("unused key"), &mut c, NOW);
    deliver(&a.delete(&key("own"), NOW).1, &mut c, NOW);
    a.expire(NOW + Limits::default().deletes_us);
    repair(&mut b, &mut a, NOW);
    repair(&mut c, &mut b, NOW);
    assert_eq!(c.register(&key("gone")), None);
}

/// The memory used to record outstanding sync requests stays bounded when each request lists many writer IDs.
#[test]
fn outstanding_requests_are_bounded_by_writer_count() {
    let limits = Limits { asked_of: 500, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let asked = |a: &Store| a.sent_requests.len();
    for n in 0..100 {
        a.create_sync_request(None);
        deliver(
            &store(&format!("n{n}")).set(&key("k"), number(n), None, NOW).expect("unused key"),
            &mut a,
            NOW,
        );
        assert!(n < 30 || asked(&a) >= 4);
    }
    assert_eq!(asked(&a), 5, "each request lists about 100 writers");
}

/// Models nodes that write once and never return, such as browser tabs and containers with generated names.
#[test]
#[ignore = "second tier"]
fn idle_writers_add_little_to_brief_digest() {
    for (names, most) in [(300, 150), (10_000, 700)] {
        let mut a = store("a");
        let mut b = store("b");
        for n in 0..names {
            let written =
                store(&format!("job-{n}")).set(&key("k"), number(n), None, NOW).expect("unused key");
            deliver(&written, &mut a, NOW);
        }
        repair(&mut b, &mut a, NOW);
        let now = NOW + Duration::from_secs(60);
        [&mut a, &mut b].into_iter().for_each(|store| drop(store.expire(now)));
        let mut again = Store::with_limits(writer("job-8", 2), Limits::default());
        deliver(&again.set(&key("again"), number(8), None, now).expect("unused key"), &mut a, now);
        let size = |request: &SyncRequest| postcard::to_vec(request).expect("it encodes").len();
        let brief = b.brief_digest(None);
        let long = b.digest(None);
        std::eprintln!("{names} names: {} bytes, and {} with all of them", size(&brief), size(&long));
        assert!(size(&brief) < most);
        assert!(size(&long) > 10 * names as usize);
        let (bytes, page) = travel(&answer(&a, &brief));
        assert!(bytes < 300, "response: {bytes} bytes");
        b.merge(page, None, now).expect("a valid delta");
        assert_same(&a, &b);
    }
}

#[test]
fn rumor_overtaken_by_batch_is_marked_seen_for_all_keys() {
    let mut from = Store::with_limits(writer("a", 1), Limits { page_bytes: 1, ..Limits::default() });
    let mut to = store("b");
    let rumors = [1, 2, 3, 4, 5, 6, 7, 8]
        .map(|n| from.set(&key(&format!("{n:050}")), number(n), None, second(1)).expect("valid"));
    let request = to.create_sync_request(Some(&from.create_sync_request(None)));
    let page = answer(&from, &request);
    assert!(to.merge(page, None, second(1)).expect("valid").more.is_some(), "the first of several batches");
    for rumor in &rumors {
        deliver(rumor, &mut to, second(1));
    }
    assert_same(&from, &to);
}
