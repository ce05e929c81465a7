//! Tests of the store as a whole, and their shared helpers.
//!
//! - `model`: randomised tests that check every replica against a reference model.
//! - `unconfirmed`: unconfirmed writes and expiry times.
//! - `estimates`: expiry times that depend on a wall clock, also in random histories.
//! - `expiry`: TTLs.
//! - `forged`: malformed and malicious deltas.
//! - `kinds`: the merge semantics of each kind of value.
//! - `size`: large stores, many restarts and long-running clusters.

mod model;
mod unconfirmed;
mod estimates;
mod expiry;
mod forged;
mod kinds;
mod size;

use super::write::{Content, Dot, NEVER, Write};
use super::{
    Delta, EntryKey, Key, Kind, Limits, Merged, Saved, SetOrCounterTotals, Store, SyncRequest, Value, read,
};
use crate::hash::part;
use crate::id::{Generation, NodeId, Writer};
use crate::state::State;
use crate::time::Instant;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

fn writer(name: &str, generation: u64) -> Writer {
    Writer { node: NodeId::new(name).expect("a valid name"), generation: Generation(generation) }
}

fn store(name: &str) -> Store {
    Store::with_limits(writer(name, 1), Limits::default())
}

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn number(n: i64) -> Value {
    Value::json(&n.into()).expect("short")
}

fn second(n: u64) -> Instant {
    Instant::from_micros(n * 1_000_000)
}

/// Encodes and decodes a delta. Returns its encoded size and the decoded copy.
fn travel(delta: &Delta) -> (usize, Delta) {
    let bytes = postcard::to_vec(delta).expect("encoding to memory does not fail");
    (bytes.len(), postcard::from_bytes(&bytes).expect("the encoded delta decodes"))
}

fn deliver(merged: &Merged, to: &mut Store, now: Instant) -> usize {
    let (bytes, delta) = travel(&merged.news.as_ref().expect("an update").delta);
    to.merge(delta, None, now).expect("a valid delta");
    bytes
}

/// Runs anti-entropy repair to completion, copying missing writes from `from` to `to`. Returns the encoded
/// size of each batch.
fn repair(to: &mut Store, from: &mut Store, now: Instant) -> Vec<usize> {
    let mut sizes = vec![];
    let mut theirs = from.create_sync_request(None);
    loop {
        let request = to.create_sync_request(Some(&theirs));
        let (bytes, page) = travel(&answer(from, &request));
        sizes.push(bytes);
        if to.merge(page, None, now).expect("a valid delta").more.is_none() {
            return sizes;
        }
        theirs = from.create_sync_request(None);
    }
}

fn answer(store: &Store, request: &SyncRequest) -> Delta {
    store.delta(request, store.now).expect("the request is unambiguous").delta
}

/// Returns the contents of a disk after `records` have been applied in order.
fn newest(records: &[Saved]) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut disk = BTreeMap::new();
    for Saved { key, value } in records {
        match value {
            Some(value) => disk.insert(key.clone(), value.clone()),
            None => disk.remove(key),
        };
    }
    disk
}

fn readings(store: &Store) -> Vec<(Key, String)> {
    store.iter().map(|item| (item.key, format!("{:?}", item.reading))).collect()
}

/// Asserts the store's invariants. The numbers refer to the list in the `store` module documentation.
#[track_caller]
fn assert_sound(store: &Store) {
    let writes = || {
        store.entries.iter().flat_map(|(entry_key, entry)| entry.iter().map(move |write| (entry_key, write)))
    };
    let standing: BTreeMap<Dot, &EntryKey> =
        writes().map(|(entry_key, write)| (write.dot, entry_key)).collect();
    assert_eq!(standing.len(), writes().count(), "1: each write is stored exactly once");
    let all = Dot { writer: 0, sequence: 0 }..=Dot { writer: u32::MAX, sequence: u32::MAX };
    assert!(store.entries.entry_keys_of(all).eq(standing), "2: index of stored writes");
    assert!(store.entries.iter().is_sorted_by(|(a, _), (b, _)| a < b), "2: index of entry keys");
    let live = store.entries.iter().filter(|(_, entry)| entry.iter().any(|write| !write.content.is_delete()));
    let indexed = store.entries.iter_live_from("").map(|(entry_key, _)| entry_key);
    assert!(indexed.eq(live.map(|(entry_key, _)| entry_key)), "2: index of live entries");
    let ending = |is_listed: fn(&Write) -> bool| -> BTreeSet<(Instant, Dot)> {
        let listed = writes().filter(|(_, write)| is_listed(write));
        listed.map(|(_, write)| (write.expires_at, write.dot)).collect()
    };
    let is_taken = |write: &Write| matches!(write.content, Content::Taken(_));
    assert_eq!(
        *store.expiring_values,
        ending(|write| !write.content.is_delete() && write.expires_at != NEVER),
        "3: expiry index"
    );
    let estimated: BTreeSet<Dot> = store.estimates.after(None).map(|(_, dot)| *dot).collect();
    for (entry_key, dot) in store.estimates.after(None) {
        assert_eq!(store.entries.entry_key_of(*dot), Some(entry_key), "3: each estimate is stored");
    }
    let (estimated, certain): (BTreeSet<_>, BTreeSet<_>) = ending(|write| write.content == Content::Deleted)
        .into_iter()
        .partition(|(_, dot)| estimated.contains(dot));
    assert_eq!(*store.tombstones, certain, "3: tombstone index");
    assert_eq!(store.estimates.tombstones, estimated, "3: estimated tombstone index");
    assert_eq!(*store.counter_tombstones, ending(is_taken), "3: counter tombstone index");
    let is_seen = |(entry_key, write): (&EntryKey, &Write)| {
        store.context.contains(write.dot, entry_key) || store.unconfirmed.contains(write.dot)
    };
    assert_eq!(writes().find(|write| !is_seen(*write)), None, "4: each stored write is seen or unconfirmed");
    let mut len = 0;
    let mut groups = BTreeMap::<&str, (u32, i128)>::new();
    for (entry_key, entry) in store.entries.iter() {
        assert!(!entry.is_empty(), "5: no entry is empty");
        let read = read::visible_value(entry_key.kind(), entry, &store.context);
        if matches!(entry_key.kind(), Kind::Register | Kind::MultiValue) {
            len += usize::from(read.is_visible);
        } else if read.is_visible {
            let (parts, sum) = groups.entry(entry_key.key_and_kind_prefix()).or_default();
            *parts += 1;
            *sum += i128::from(read.counter_contribution);
        }
    }
    let kept = store.set_and_counter_totals.iter().map(
        |(group, SetOrCounterTotals { visible_entry_count, counter_value })| {
            (&**group, (*visible_entry_count, *counter_value))
        },
    );
    assert!(kept.eq(groups.iter().map(|(group, read)| (*group, *read))), "5: set and counter aggregates");
    assert_eq!(store.len(), len + groups.len(), "5: number of values");
    let values = || writes().filter(|(_, write)| !write.content.is_delete());
    let bytes = values()
        .map(|(entry_key, write)| entry_key.as_str().len() + write.content.value_size_bytes())
        .sum::<usize>();
    assert_eq!(store.bytes(), bytes, "5: size of values");
    let lasting = values().filter(|(_, write)| write.expires_at == NEVER);
    let hash = |(entry_key, write): (&EntryKey, &Write)| {
        part(entry_key.as_str(), &[store.context.hash_dot(write.dot)])
    };
    assert_eq!(
        store.permanent_values_hash.0,
        lasting.map(hash).fold(0, |all, one| all ^ one),
        "5: hash of values"
    );
    let seen = store.context.iter().map(|(_, known)| (known.hash(), known.seen.write_count()));
    let seen = seen.fold((0, 0), |(hash, count), (more, writes)| (hash ^ more, count + writes));
    assert_eq!((store.context.hash(), store.context.write_count()), seen, "6: context hash and count");
}

#[track_caller]
fn assert_same(a: &Store, b: &Store) {
    [a, b].into_iter().for_each(assert_sound);
    assert_eq!(readings(a), readings(b));
    assert_eq!((a.version(), a.len()), (b.version(), b.len()));
}
