//! Tests of malformed and malicious deltas. Each must be rejected with an error or leave the store
//! consistent.

use super::{answer, assert_sound, key, newest, number, readings, repair, second, store, writer};
use crate::state::State;
use crate::state::hlc::Hlc;
use crate::store::context::SeenSequences;
use crate::store::delta::{Delta, Rumor};
use crate::store::entry_key::EntryKey;
use crate::store::repair_items::{BatchEntry, BatchWrite, WriterContext};
use crate::store::write::{Content, Dot, WireWrite};
use crate::store::{Kind, Limits, SEQUENCE_MAX, Saved, Store, Value, WriteError};
use crate::time::Duration;
use alloc::vec::Vec;
use alloc::{format, vec};
use proptest::prelude::*;

fn forged(entry_key: EntryKey, dot: Dot, content: Content) -> Delta {
    let sent = WireWrite {
        dot,
        stamp: Hlc::default(),
        remaining_ttl: None,
        content,
        confidence: Default::default(),
    };
    let rumor = Rumor {
        entry_key,
        writes: vec![sent],
        superseded_skippable: Vec::new(),
        superseded_prerequisites: Vec::new(),
        is_history_unordered: false,
    };
    Delta { writers: vec![writer("a", 1)], rumors: vec![rumor], repair_batch: None }
}

fn value(n: i64) -> Content {
    Content::Value(number(n))
}

/// Runs all kinds of operations on `store` and checks its invariants.
fn exercise(store: &mut Store) {
    assert_sound(store);
    for name in ["k", "other"] {
        let k = key(name);
        let now = second(5);
        let _ = (store.set(&k, number(1), None, now), store.increment(&k, 1, None, now));
        let _ = (store.add(&k, &number(1), None, now), store.remove(&k, &number(1), now));
        store.delete(&k, now);
        let _ = store.increment(&k, i64::MIN, None, now);
        assert_sound(store);
    }
    store.expire(second(10_000_000));
    assert_sound(store);
    let mut other = super::store("other");
    repair(&mut other, store, second(5));
    assert_eq!(readings(&other), readings(store));
    let back =
        Store::decode(&store.encode(), writer("back", 1), Limits::default()).expect("the store decodes");
    assert_eq!(readings(&back), readings(store));
}

#[test]
fn invalid_delta_is_rejected_without_changes() {
    let mut store = store("b");
    let entry_key = |kind| EntryKey::new(&key("k"), kind, "");
    let dot = |writer, sequence| Dot { writer, sequence };
    for delta in [
        forged(entry_key(Kind::Register), dot(1, 1), value(1)),
        forged(entry_key(Kind::Register), dot(0, 0), value(1)),
        forged(entry_key(Kind::Register), dot(0, u32::MAX), value(1)),
        forged(entry_key(Kind::Counter), dot(0, 1), value(1)),
        forged(entry_key(Kind::Set), dot(0, 1), Content::Total { start: 1, total: 1 }),
    ] {
        assert!(store.merge(delta.clone(), None, second(1)).is_err(), "{delta:?}");
    }
    assert!(store.is_empty());
    assert!(store.version() == super::store("b").version());
}

/// A forged write uses this node's own writer ID and the highest sequence number. The node must switch to a
/// new writer ID, so that it can still write.
#[test]
fn forged_own_write_does_not_block_local_writes() {
    let mut a = store("a");
    a.increment(&key("c"), 5, None, second(1)).expect("unused key");
    let last = Dot { writer: 0, sequence: SEQUENCE_MAX };
    a.merge(forged(EntryKey::new(&key("x"), Kind::Register, ""), last, value(1)), None, second(1))
        .expect("well-formed");
    assert_eq!(a.increment(&key("c"), 2, None, second(1)).expect("a counter").0, 7);
    assert_ne!(a.writer(), &writer("a", 1));
    exercise(&mut a);
}

#[test]
fn duplicate_dot_keeps_store_consistent() {
    let mut a = store("b");
    let dot = Dot { writer: 0, sequence: 1 };
    let mut twice = forged(EntryKey::new(&key("k"), Kind::Register, ""), dot, value(1));
    twice
        .rumors
        .push(forged(EntryKey::new(&key("other"), Kind::Register, ""), dot, value(2)).rumors.remove(0));
    a.merge(twice, None, second(1)).expect("well-formed");
    assert_eq!(a.len(), 1, "the second write is ignored");
    exercise(&mut a);
}

/// Returns a write to the register `name` that expires after `seconds`. All returned writes have the same
/// write ID, which no correct node would produce.
fn short(name: &str, seconds: u64) -> (EntryKey, WireWrite) {
    let stamp = Hlc::default();
    let left = Some(Duration::from_secs(seconds));
    let sent = WireWrite {
        dot: Dot { writer: 0, sequence: 1 },
        stamp,
        remaining_ttl: left,
        content: value(1),
        confidence: Default::default(),
    };
    (EntryKey::new(&key(name), Kind::Register, ""), sent)
}

/// Merges a forged repair batch that contains `writes` as writes of node `m`.
fn take_page(store: &mut Store, writes: &[(EntryKey, WireWrite)]) {
    let mut delta = answer(&super::store("b"), &store.create_sync_request(None));
    let m = delta.writers.len() as u32;
    delta.writers.push(writer("m", 1));
    let page = delta.repair_batch.as_mut().expect("the response has a batch");
    let mut seen = SeenSequences::default();
    seen.add_one(1);
    page.sender_context.push(WriterContext { writer_index: m, seen, tombstones_purged_up_to: 0 });
    for (entry_key, sent) in writes {
        let sent = WireWrite { dot: Dot { writer: m, sequence: 1 }, ..sent.clone() };
        let writes = vec![BatchWrite::Missed(sent.clone()), BatchWrite::Missed(sent)];
        page.entries.push(BatchEntry { entry_key: entry_key.clone(), writes });
    }
    store.merge(delta, None, second(1)).expect("well-formed");
    assert_sound(store);
}

fn take_rumor(store: &mut Store, (entry_key, sent): (EntryKey, WireWrite)) {
    let mut delta = forged(entry_key, sent.dot, sent.content.clone());
    delta.writers = vec![writer("m", 1)];
    delta.rumors[0].writes = vec![sent.clone(), sent];
    store.merge(delta, None, second(1)).expect("well-formed");
    assert_sound(store);
}

/// Asserts that, of two keys that received the same write ID, only the smaller key `a` has kept the write.
/// Also asserts that the write expires.
fn assert_at_lesser(mut store: Store) {
    assert_eq!(store.iter().map(|item| item.key).collect::<Vec<_>>(), [key("a")]);
    (0..10).for_each(|_| drop(store.expire(second(5))));
    assert!(store.is_empty());
    assert!(store.deadline().is_none_or(|at| at > second(5)));
    exercise(&mut store);
}

#[test]
fn smaller_entry_key_wins_duplicate_dot_on_every_path() {
    let a = short("a", 1);
    let b = short("b", 2);
    for told in [[a.clone(), b.clone()], [b.clone(), a.clone()]] {
        let mut by_page = store("x");
        take_page(&mut by_page, &told);
        assert_at_lesser(by_page);
        let [mut by_pages, mut by_rumors, mut by_both] = ["x", "x", "x"].map(store);
        for one in &told {
            take_page(&mut by_pages, core::slice::from_ref(one));
            take_rumor(&mut by_rumors, one.clone());
        }
        take_rumor(&mut by_both, told[0].clone());
        take_page(&mut by_both, &told[1..]);
        [by_pages, by_rumors, by_both].into_iter().for_each(assert_at_lesser);
    }
}

/// The saved records use the same write ID under two keys. Loading must drop the write under the larger key,
/// and remove it from disk too. Otherwise it would reappear after the smaller key is overwritten.
#[test]
fn saved_store_with_duplicate_dot_loads() {
    let mut x = store("x");
    take_rumor(&mut x, short("a", 1));
    let mut disk = x.save();
    let twin = EntryKey::new(&key("b"), Kind::Register, "");
    let of_a = disk.last().cloned().expect("the record of the only entry");
    disk.push(Saved { key: [&of_a.key[..1], twin.as_str().as_bytes()].concat(), ..of_a });
    let both = disk.clone();
    let open = |disk: &[Saved], life| Store::load(newest(disk), writer("x", life), Limits::default());
    let mut back = open(&disk, 2).expect("the records load");
    assert_sound(&back);
    disk.extend(back.save());
    back.delete(&key("a"), second(1));
    disk.extend(back.save());
    assert!(open(&disk, 3).expect("the records load").is_empty());
    assert_at_lesser(open(&both, 3).expect("the records load"));
}

/// Two full sets merge into one that exceeds the limit, because rejecting the merge would make replicas
/// diverge. The limit applies only to local additions.
#[test]
fn merged_set_may_exceed_limit_but_rejects_additions() {
    let limits = Limits { elements: 100, ..Limits::default() };
    let mut a = Store::with_limits(writer("a", 1), limits);
    let mut b = Store::with_limits(writer("b", 1), limits);
    let s = key("s");
    for n in 0..100 {
        a.add(&s, &number(n), None, second(1)).expect("below the limit");
        b.add(&s, &number(n + 50), None, second(1)).expect("below the limit");
    }
    assert!(!a.add(&s, &number(0), None, second(1)).expect("an existing element can be added again").0);
    assert_eq!(a.add(&s, &number(-1), None, second(1)).err(), Some(WriteError::SetFull(s.clone(), 100)));
    repair(&mut a, &mut b, second(1));
    assert_eq!(a.elements(&s).len(), 150);
    assert!(a.add(&s, &number(-1), None, second(1)).is_err());
    assert!(a.remove(&s, &number(0), second(1)).expect("a set").0, "removal still works");
}

proptest! {
    /// A corrupted delta must fail to decode, be rejected or merge, but never cause a panic.
    #[test]
    fn corrupted_bytes_never_cause_a_panic(flips in proptest::collection::vec((any::<u16>(), any::<u8>()), 1..4)) {
        let mut a = store("a");
        for n in 0..5 {
            a.set(&key(&format!("k{n}")), number(n), None, second(1)).expect("unused key");
            a.increment(&key(&format!("c{n}")), n, None, second(1)).expect("unused key");
            a.add(&key("s"), &Value::bytes(&[n as u8]).expect("short"), None, second(1)).expect("a set");
        }
        a.delete(&key("k1"), second(1));
        a.delete(&key("c1"), second(1));
        let mut b = store("b");
        let request = b.create_sync_request(None);
        let mut bytes = postcard::to_vec(&answer(&a, &request)).expect("encoding to memory does not fail");
        let saved = a.encode();
        for (at, value) in flips {
            let at = usize::from(at) % bytes.len();
            bytes[at] = value;
        }
        if let Ok(delta) = postcard::from_bytes::<Delta>(&bytes) {
            let _ = b.merge(delta, None, second(1));
            b.set(&key("k"), number(1), None, second(1)).ok();
            b.expire(second(10_000_000));
            let _ = (readings(&b), b.create_sync_request(None), b.encode());
        }
        prop_assert!(Store::decode(&saved[..saved.len() - 1], writer("a", 2), Limits::default()).is_err());
    }
}

#[test]
fn context_with_unsorted_ranges_is_rejected() {
    let bytes = postcard::to_vec(&(Vec::<(u32, u32)>::new(), vec![("b", vec![(1, 0)]), ("a", vec![(1, 0)])]));
    assert!(
        postcard::from_bytes::<SeenSequences>(&bytes.expect("encoding to memory does not fail")).is_err()
    );
}

/// A forged causal context with very many key ranges must be rejected. Merging it would copy every local
/// interval of sequence numbers into each of those ranges.
#[test]
fn overly_fragmented_context_is_rejected() {
    let mut a = store("a");
    let mut take = |runs: u32, entry_keys: u32| {
        let from = (0..entry_keys).map(|n| (format!("{n:06}"), vec![(1 + n % 2, 0)])).collect::<Vec<_>>();
        let seen = postcard::to_vec(&(vec![(2, 0); runs as usize], from)).expect("it encodes");
        let request = a.create_sync_request(None);
        let mut delta = answer(&store("b"), &request);
        delta.writers.push(writer("x", 1));
        let context = &mut delta.repair_batch.as_mut().expect("the response has a batch").sender_context;
        let seen = postcard::from_bytes(&seen).expect("in order");
        context.push(WriterContext {
            writer_index: delta.writers.len() as u32 - 1,
            seen,
            tombstones_purged_up_to: 0,
        });
        a.merge(delta, None, second(1)).is_ok()
    };
    assert!(take(100_000, 0));
    assert!(take(0, 100));
    assert!(!take(0, 100_000));
}

/// A repair batch reports the highest sequence number whose tombstone was purged. A forged, huge number must
/// be clamped. Otherwise every peer that is missing any write would be sent a list of all stored writes.
#[test]
fn purge_mark_is_clamped_to_last_seen_write() {
    let mut a = store("a");
    let mut b = store("b");
    b.set(&key("k"), number(1), None, second(1)).expect("unused key");
    let mut delta = answer(&b, &a.create_sync_request(None));
    for context in &mut delta.repair_batch.as_mut().expect("the response has a batch").sender_context {
        context.tombstones_purged_up_to = u32::MAX;
    }
    a.merge(delta, None, second(1)).expect("well-formed");
    assert_eq!(a.purged(&writer("b", 1)), 1);
}
