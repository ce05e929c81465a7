//! A randomised, model-based test of the store.
//!
//! Rumors are lost, coalesced, forwarded and reordered. Sync requests and repair batches are delayed,
//! duplicated and reordered, come from several peers, and arrive after crashes. Tombstones are purged at
//! arbitrary times and values expire. Nodes restart with no data or an old disk, and writes become
//! unconfirmed. The limits are chosen at random, mostly from small values.
//!
//! After every step, each replica must read exactly the values implied by the writes that it has seen, and
//! its write count must not decrease. At the end, all replicas must converge.

extern crate std;

use super::{assert_sound, newest};
use crate::id::{Generation, NodeId, Writer};
use crate::rng::Rng;
use crate::state::State;
use crate::state::StateExtras;
use crate::state::key::{Key, Kind};
use crate::store::delta::{Delta, Rumor, SyncRequest};
use crate::store::entry_key::EntryKey;
use crate::store::value::Value;
use crate::store::write::{Content, Dot, WireWrite};
use crate::store::{Limits, Merged, Saved, Store, counter};
use crate::time::{Duration, Instant};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use std::env;

/// A cluster-wide write identifier: the writer and the sequence number.
type Name = (Writer, u32);

/// The model's record of one write.
struct ModelWrite {
    entry_key: EntryKey,
    name: Name,
    /// The written content, or `None` for a delete.
    value: Option<Content>,
    replaced: Vec<Name>,
    has_ttl: bool,
    /// The amount of the increment, if this is a write to a counter.
    by: i64,
    /// The earlier writes to the same entry that the writing node had seen and that were not deleted.
    past: BTreeSet<Name>,
}

/// A message in flight between the replicas with the indexes `from` and `to`.
struct Envelope {
    from: usize,
    to: usize,
    message: Message,
}

enum Message {
    Rumor(Delta),
    SyncRequest(SyncRequest),
    Page(Delta),
}

struct Attack {
    rng: Rng,
    now: Instant,
    /// Maximum simulated duration of a step, in milliseconds. It varies by seed, so that either few or many
    /// steps fit in the ten-second timeout for unconfirmed writes.
    step_ms: u64,
    limits: Limits,
    stores: Vec<Store>,
    /// The most recent `Version::writes` of each store, used to check that it never decreases. A restart
    /// resets it to 0.
    write_counts: Vec<u64>,
    /// For each store, the records returned by each call to `save`. Truncating the list simulates an old copy
    /// of the disk.
    disks: Vec<Vec<Vec<Saved>>>,
    lives: u64,
    keys: Vec<Key>,
    /// If set, all writes use this kind of value, which produces more operations per key. Half of the seeds
    /// set it.
    only: Option<Kind>,
    is_slow: bool,
    /// Whether sync requests omit idle writers.
    leaves_out: bool,
    written: Vec<ModelWrite>,
    in_flight: Vec<Envelope>,
}

fn writer(node: usize, life: u64) -> Writer {
    Writer { node: NodeId::new(&format!("n{node}")).expect("a valid name"), generation: Generation(life) }
}

fn name(store: &Store, dot: Dot) -> Name {
    (store.context.writer(dot.writer).clone(), dot.sequence)
}

fn has_seen(store: &Store, (writer, sequence): &Name, entry_key: &EntryKey) -> bool {
    store.has_seen(writer, *sequence, entry_key)
}

impl Attack {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut pick = |from: &[u32]| from[rng.below(from.len() as u64) as usize];
        let limits = Limits {
            page_bytes: pick(&[1, 60, 200, 65_536]),
            looked_at: pick(&[1, 2, 5, 50]),
            heard: pick(&[0, 3, 50]),
            told_again: pick(&[0, 1, 3]),
            waiting: pick(&[0, 1, 4, 50]),
            questions: pick(&[1, 3]),
            named: pick(&[0, 100]),
            groups: pick(&[1, 4, 256]),
            ended_at_once: pick(&[1, 10]),
            deletes: pick(&[0, 3, 1_000_000]),
            ..Limits::default()
        };
        let nodes = pick(&[2, 3, 4]);
        let keys = pick(&[1, 3, 8]);
        let only = [Some(Kind::Counter), Some(Kind::MultiValue), None, None][pick(&[0, 1, 2, 3]) as usize];
        let stores = (0..nodes as usize).map(|node| Store::with_limits(writer(node, 0), limits)).collect();
        let keys = (0..keys).map(|n| Key::new(&format!("k{n}")).expect("a valid key")).collect();
        let disks = (0..nodes).map(|_| Vec::new()).collect();
        let write_counts = (0..nodes).map(|_| 0).collect();
        let is_slow = pick(&[0, 1]) == 1;
        let leaves_out = pick(&[0, 1]) == 1;
        let now = Instant::from_micros(1_000_000);
        let step_ms = pick(&[100, 9_000]).into();
        Self {
            rng,
            now,
            step_ms,
            limits,
            stores,
            write_counts,
            disks,
            lives: 0,
            keys,
            only,
            is_slow,
            leaves_out,
            written: Vec::new(),
            in_flight: Vec::new(),
        }
    }

    fn pick(&mut self, count: usize) -> usize {
        self.rng.below(count as u64) as usize
    }

    fn other(&mut self, node: usize) -> usize {
        (node + 1 + self.pick(self.stores.len() - 1)) % self.stores.len()
    }

    fn send(&mut self, from: usize, merged: Merged, loss: u32) {
        let Some(news) = merged.news else { return };
        for to in (0..self.stores.len()).filter(|to| *to != from) {
            if self.rng.chance(loss) {
                continue;
            }
            // On a slow link, queued rumors are coalesced.
            let waits = |envelope: &&mut Envelope| envelope.from == from && envelope.to == to;
            let waiting = self.in_flight.iter_mut().rev().find(waits);
            match waiting {
                Some(Envelope { message: Message::Rumor(waiting), .. }) if self.is_slow => {
                    waiting.join(news.delta.clone())
                }
                _ => self.in_flight.push(Envelope { from, to, message: Message::Rumor(news.delta.clone()) }),
            }
        }
    }

    fn write(&mut self, node: usize, loss: u32) {
        let key = self.pick(self.keys.len());
        let key = self.keys[key].clone();
        let kinds = [Kind::MultiValue, Kind::Set, Kind::Counter];
        let any = self.pick(3);
        let kind = self.only.unwrap_or(kinds[any]);
        let ttl = self.rng.chance(200_000).then_some(Duration::from_secs(1_000_000));
        let is_delete = self.rng.chance(300_000);
        let number = self.rng.below(9) as i64 - 3;
        let key = Key::new(&format!("{key}{kind:?}")).expect("a valid key");
        let element = Value::text(&format!("{}", number % 2)).expect("short");
        let store = &mut self.stores[node];
        let standing = |store: &Store| -> BTreeMap<EntryKey, Vec<Name>> {
            let entries = store.entries.iter().filter(|(entry_key, _)| entry_key.key() == key.as_str());
            entries
                .map(|(entry_key, entry)| {
                    (entry_key.clone(), entry.iter().map(|w| name(store, w.dot)).collect())
                })
                .collect()
        };
        let mut before = standing(store);
        let is_conflict = kind == Kind::MultiValue && !is_delete && self.rng.chance(200_000);
        let merged = match (kind, is_delete) {
            _ if is_conflict => {
                let other = Value::text("beside").expect("short");
                store
                    .set_concurrent_values(&key, Vec::from([element, other]), self.now)
                    .expect("the right kind")
            }
            (Kind::Set, true) => store.remove(&key, &element, self.now).expect("the right kind").1,
            (_, true) => store.delete(&key, self.now).1,
            (Kind::Set, _) => store.add(&key, &element, ttl, self.now).expect("the right kind").1,
            (Kind::Counter, _) => store.increment(&key, number, None, self.now).expect("the right kind").1,
            _ => store.set_multi_value(&key, element, ttl, self.now).expect("the right kind"),
        };
        let rumors = merged.news.iter().flat_map(|news| &news.delta.rumors).cloned().collect::<Vec<Rumor>>();
        for Rumor { entry_key, writes, .. } in rumors {
            let [WireWrite { dot, content, .. }] = &writes[..] else {
                panic!("a local rumor has exactly one write")
            };
            let replaced = before.remove(&entry_key).unwrap_or_default();
            let seen = |wrote: &&ModelWrite| {
                wrote.entry_key == entry_key && has_seen(store, &wrote.name, &entry_key)
            };
            let seen: Vec<&ModelWrite> = self.written.iter().filter(seen).collect();
            let counts = |wrote: &&ModelWrite| {
                let mut deletes = seen.iter().filter(|wrote| wrote.value.is_none());
                !deletes.any(|delete| delete.past.contains(&wrote.name))
            };
            let past = seen.iter().copied().filter(counts).map(|wrote| wrote.name.clone()).collect();
            self.written.push(ModelWrite {
                name: (store.writer().clone(), dot.sequence),
                value: (!content.is_delete()).then(|| content.clone()),
                replaced: if kind == Kind::Counter { Vec::new() } else { replaced },
                has_ttl: ttl.is_some() && !is_delete && !is_conflict && kind != Kind::Counter,
                by: number,
                past,
                entry_key,
            });
        }
        if self.stores[node].may_tell() {
            self.send(node, merged, loss);
        }
    }

    /// Returns `true` if counters must be exact after every step, which requires limits under which
    /// tombstones are not purged early.
    ///
    /// If a counter's tombstone is purged early, a replica can receive a later increment before it learns of
    /// the delete. The counter is then exact only after convergence.
    fn are_counters_exact(&self) -> bool {
        self.limits.deletes > 1_000
    }

    /// Checks each replica's values against the writes that it has seen.
    fn check(&mut self, is_settled: bool) {
        for (node, (store, write_count)) in self.stores.iter().zip(&mut self.write_counts).enumerate() {
            assert_sound(store);
            let before = core::mem::replace(write_count, store.version().writes);
            assert!(before <= *write_count, "n{node} counted {before} writes, and now {write_count}");
        }
        let entry_keys: BTreeSet<&EntryKey> = self.written.iter().map(|wrote| &wrote.entry_key).collect();
        for (node, store) in self.stores.iter().enumerate() {
            for entry_key in &entry_keys {
                let at_entry_key = self.written.iter().filter(|wrote| wrote.entry_key == **entry_key);
                let seen: Vec<&ModelWrite> =
                    at_entry_key.filter(|wrote| has_seen(store, &wrote.name, entry_key)).collect();
                if entry_key.kind() == Kind::Counter {
                    if !is_settled && !self.are_counters_exact() {
                        continue;
                    }
                    let deletes: Vec<&ModelWrite> =
                        seen.iter().filter(|wrote| wrote.value.is_none()).copied().collect();
                    let counts = |wrote: &&&ModelWrite| {
                        wrote.value.is_some()
                            && !deletes.iter().any(|delete| delete.past.contains(&wrote.name))
                    };
                    let expected: i64 = seen.iter().filter(counts).map(|wrote| wrote.by).sum();
                    let read = counter::counter_subtotal(store.entry(entry_key)).unwrap_or(0);
                    if read != expected && env::var("ATTACK").is_ok() {
                        for w in &seen {
                            std::eprintln!("{:?} {:?} by {} past {:?}", w.name, w.value, w.by, w.past);
                        }
                        std::eprintln!("{:?}", store.entry(entry_key));
                    }
                    assert_eq!(read, expected, "counter of n{node} at {entry_key:?}");
                    continue;
                }
                let replaced: BTreeSet<&Name> = seen.iter().flat_map(|wrote| &wrote.replaced).collect();
                let standing =
                    seen.iter().filter(|wrote| wrote.value.is_some() && !replaced.contains(&wrote.name));
                let mut expected: BTreeMap<&Name, &Content> = standing
                    .clone()
                    .map(|wrote| (&wrote.name, wrote.value.as_ref().expect("no delete")))
                    .collect();
                let values = store.entry(entry_key).iter().filter(|write| !write.content.is_delete());
                let read: BTreeMap<Name, Content> =
                    values.map(|write| (name(store, write.dot), write.content.clone())).collect();
                for over in standing.filter(|wrote| wrote.has_ttl && !read.contains_key(&wrote.name)) {
                    expected.remove(&over.name);
                }
                let read: BTreeMap<&Name, &Content> = read.iter().collect();
                assert_eq!(read, expected, "values of n{node} at {entry_key:?}");
            }
        }
    }

    fn step(&mut self, (loss, purging, crashes): (u32, u32, u32)) {
        let node = self.pick(self.stores.len());
        let other = self.other(node);
        self.now = self.now + Duration::from_millis(self.rng.below(self.step_ms));
        if self.rng.chance(crashes) {
            // Restart the node from an arbitrarily old copy of its disk, with a new generation.
            self.lives += 1;
            let pieces = self.pick(self.disks[node].len() + 1);
            self.disks[node].truncate(pieces);
            let writer = writer(node, self.lives);
            self.write_counts[node] = 0;
            self.stores[node] = Store::load(newest(&self.disks[node].concat()), writer, self.limits)
                .expect("saved records load");
            if self.rng.chance(500_000) {
                self.stores[node].defer_expiry(self.now);
            }
            return;
        }
        if self.rng.chance(crashes) {
            // The node reconnects after all of its links have broken.
            self.stores[node].on_heard(true, self.now);
        }
        match self.rng.below(100) {
            0..28 => self.write(node, loss),
            28..60 if !self.in_flight.is_empty() => {
                let at = self.pick(self.in_flight.len());
                let again = self.rng.chance(200_000);
                self.deliver(at, again, loss);
            }
            60..80 => {
                let request = self.stores[node].create_sync_request_with(None, self.leaves_out);
                self.in_flight.push(Envelope {
                    from: node,
                    to: other,
                    message: Message::SyncRequest(request),
                });
                let peer = self.stores[other].writer().node.clone();
                if let Some(query) = self.stores[node].expiry_query(&peer, self.now) {
                    self.in_flight.push(Envelope {
                        from: node,
                        to: other,
                        message: Message::SyncRequest(query),
                    });
                }
            }
            80..84 => {
                let expiring: Vec<&ModelWrite> = self.written.iter().filter(|wrote| wrote.has_ttl).collect();
                if !expiring.is_empty() {
                    let (writer, sequence) =
                        expiring[self.rng.below(expiring.len() as u64) as usize].name.clone();
                    self.end(node, &writer, sequence);
                }
            }
            84..88 => {
                let piece = self.stores[node].save();
                self.disks[node].push(piece);
            }
            88..92 => {
                // Purges excess tombstones, if there are any.
                self.stores[node].expire(self.now);
            }
            _ if self.rng.chance(purging) => {
                let store = &self.stores[node];
                let is_free = |dot: &Dot| {
                    store.entries.entry_key_of(*dot).expect("stored").kind() != Kind::Counter
                        || !self.are_counters_exact()
                };
                let deletes: Vec<Dot> =
                    store.tombstones.iter().map(|(_, dot)| *dot).filter(is_free).collect();
                if !deletes.is_empty() {
                    let dot = deletes[self.rng.below(deletes.len() as u64) as usize];
                    self.stores[node].purge_tombstone(dot);
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, node: usize, writer: &Writer, sequence: u32) {
        let store = &mut self.stores[node];
        let Some(writer) = store.context.index_of(writer) else { return };
        let dot = Dot { writer, sequence };
        if store.entries.entry_key_of(dot).is_some_and(|entry_key| {
            store.entry(entry_key).iter().any(|w| w.dot == dot && !w.content.is_delete())
        }) {
            store.expire_write(dot);
        }
    }

    fn deliver(&mut self, at: usize, again: bool, loss: u32) {
        let Envelope { from, to, message } = self.in_flight.swap_remove(at);
        let copy = match &message {
            Message::Rumor(delta) => Message::Rumor(delta.clone()),
            Message::SyncRequest(request) => Message::SyncRequest(request.clone()),
            Message::Page(delta) => Message::Page(delta.clone()),
        };
        if again {
            self.in_flight.push(Envelope { from, to, message: copy });
        }
        match message {
            Message::Rumor(delta) => {
                self.stores[to].on_heard(false, self.now);
                let merged =
                    self.stores[to].merge(round_trip(&delta), None, self.now).expect("a valid delta");
                self.send(to, merged, loss.max(500_000));
            }
            Message::SyncRequest(request) => {
                self.stores[to].on_heard(false, self.now);
                self.stores[to].on_compared(Some(&request));
                if self.rng.chance(500_000) {
                    let answer = self.stores[to].create_sync_request_with(Some(&request), self.leaves_out);
                    self.in_flight.push(Envelope {
                        from: to,
                        to: from,
                        message: Message::SyncRequest(answer),
                    });
                }
                // `delta` returns `None` if the request's hashes do not show which writes are missing.
                if let Some(page) = self.stores[to].delta(&request, self.now) {
                    self.in_flight.push(Envelope { from: to, to: from, message: Message::Page(page.delta) });
                }
            }
            Message::Page(delta) => {
                let delta = round_trip(&delta);
                let peer = self.stores[from].writer().node.clone();
                let response = self.stores[to].on_expiry_response(&peer, &delta, self.now);
                if response.expect("a valid delta").is_none() {
                    self.stores[to].merge(delta, None, self.now).expect("a valid delta");
                }
            }
        }
    }

    /// Repairs every store from every other store, and checks that they converge.
    ///
    /// Several passes are needed. The first pass may only finish a repair that was already in progress, and a
    /// repair can unblock a buffered rumor, whose write must then be replicated too.
    fn settle_after_batch(&mut self) {
        for _ in 0..4 {
            for node in 0..self.stores.len() {
                for peer in (0..self.stores.len()).filter(|peer| *peer != node) {
                    let mut pages = 0;
                    loop {
                        let theirs = self.stores[peer].create_sync_request_with(None, self.leaves_out);
                        let request =
                            self.stores[node].create_sync_request_with(Some(&theirs), self.leaves_out);
                        let page = self.stores[peer]
                            .delta(&request, self.now)
                            .expect("the request is unambiguous")
                            .delta;
                        let merged = self.stores[node].merge(round_trip(&page), None, self.now);
                        if merged.expect("a valid delta").more.is_none() {
                            break;
                        }
                        pages += 1;
                        assert!(pages < 1_000, "repair does not terminate");
                    }
                }
            }
            self.check(true);
        }
        let expiring: Vec<Name> = self.written.iter().filter(|w| w.has_ttl).map(|w| w.name.clone()).collect();
        for node in 0..self.stores.len() {
            expiring.iter().for_each(|(writer, sequence)| self.end(node, writer, *sequence));
        }
        let first = &self.stores[0];
        let read = |store: &Store| -> Vec<_> {
            store.iter().map(|item| (item.key.clone(), format!("{:?}", item.reading))).collect()
        };
        for (node, store) in self.stores.iter().enumerate() {
            assert_eq!(store.context.hash(), first.context.hash(), "n{node} and n0 have different contexts");
            assert_eq!(
                store.permanent_values_hash, first.permanent_values_hash,
                "n{node} and n0 have different content hashes"
            );
            assert_eq!(read(store), read(first), "n{node} and n0 have different values");
        }
    }
}

/// Encodes and decodes a delta, so that only serialized data reaches the receiver.
fn round_trip(delta: &Delta) -> Delta {
    let bytes = postcard::to_vec(delta).expect("encoding to memory does not fail");
    postcard::from_bytes(&bytes).expect("the encoded delta decodes")
}

fn attack(seed: u64) {
    let mut attack = Attack::new(seed);
    let mut pick = |from: &[u32]| from[attack.rng.below(from.len() as u64) as usize];
    let odds = (pick(&[0, 500_000, 1_000_000]), pick(&[0, 300_000, 1_000_000]), pick(&[0, 20_000, 50_000]));
    for _ in 0..150 {
        attack.step(odds);
        attack.check(false);
    }
    attack.settle_after_batch();
}

/// Each run asserts that the stores match the model.
#[test]
fn a_few_runs_match_the_model_and_converge() {
    (0..5).for_each(attack);
}

/// Set `ATTACK=n` to run only seed `n`. To run more seeds, use `ATTACKS=200000 cargo test --release -p
/// rumormill-core random_runs_match_the_model -- --ignored`.
#[test]
#[ignore = "second tier"]
fn random_runs_match_the_model_and_converge() {
    let number = |name: &str| env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("ATTACK") {
        Some(seed) => seed..seed + 1,
        None => 0..number("ATTACKS").unwrap_or(300),
    };
    for seed in seeds {
        if let Err(broken) = std::panic::catch_unwind(|| attack(seed)) {
            std::eprintln!("failed; reproduce with ATTACK={seed}");
            std::panic::resume_unwind(broken);
        }
    }
}
