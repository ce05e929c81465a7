//! The record of what really happened: each node's reads and clock, and when each write reached it.
//!
//! It is taken from the stores, and uses nothing from the history.

use super::support::shifted;
use rumormill_core::store::{EntryKey, Key, Kind, RESERVED_PREFIX, Reading};
use rumormill_core::{Instant, State, Store, Writer};
use std::ops::Range;

pub(crate) const FOREVER: Instant = Instant::from_micros(u64::MAX);

/// The result of reading one key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Read {
    /// The JSON text of a register without a TTL.
    pub(crate) value: Option<String>,
    /// The key's other values, each as the reason for which a rollback skips it.
    pub(crate) others: Vec<&'static str>,
}

impl Read {
    fn of(store: &Store, key: &Key) -> Self {
        let mut read = Self::default();
        for reading in store.get(key) {
            match reading {
                Reading::Register { value, expires: None, .. } => {
                    read.value = Some(value.to_raw().get().to_owned())
                }
                other => read.others.push(match other.kind() {
                    Kind::Register => "ttl",
                    Kind::Counter => "counter",
                    Kind::Set => "set",
                    Kind::MultiValue => "multi-value",
                }),
            }
        }
        read
    }
}

/// The reads of all keys on one node, and the time from which they held.
#[derive(Debug)]
struct Observation {
    since: Instant,
    reads: Vec<Read>,
}

/// A time in which a node ran and its clock was not stepped.
#[derive(Debug)]
pub(crate) struct Period {
    pub(crate) times: Range<Instant>,
    pub(crate) wall_offset_us: i64,
    /// The time from which a crash may have removed all traces of this period from the node's disk.
    pub(crate) forgotten_since: Instant,
    pub(crate) synced_since: Instant,
}

/// A write of any kind to a key that is not reserved.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) key: Key,
    place: EntryKey,
    /// The JSON text of a register without a TTL.
    pub(crate) value: Option<String>,
    pub(crate) writer: Writer,
    sequence: u32,
    pub(crate) made: Instant,
}

#[derive(Debug)]
pub(crate) struct Purge {
    /// A key, or a prefix that ends with a slash.
    name: String,
    pub(crate) made: Instant,
    /// The writer and the latest sequence number of the purging node.
    writer: Writer,
    sequence: u32,
}

impl Purge {
    pub(crate) fn covers(&self, key: &Key) -> bool {
        key.as_str() == self.name || (self.name.ends_with('/') && key.as_str().starts_with(&self.name))
    }

    pub(crate) fn has_reached(&self, store: &Store) -> bool {
        store.received_up_to(&self.writer) >= self.sequence
    }
}

#[derive(Debug, Default)]
pub(crate) struct NodeTruth {
    pub(crate) periods: Vec<Period>,
    reads: Vec<Observation>,
    /// For each write, the time at which the store received it or a successor. A crash can undo that.
    pub(crate) arrivals: Vec<Option<Instant>>,
    /// The hash of the store when `arrivals` was last updated, or `None` after a start.
    store_hash: Option<u64>,
    /// The sequence number of the last recorded write of the node.
    sequence: u32,
}

impl NodeTruth {
    pub(crate) fn reads_at(&self, time: Instant) -> &[Read] {
        let next = self.reads.partition_point(|observation| observation.since <= time);
        &self.reads[next.saturating_sub(1)].reads
    }

    /// Returns the last value of a key that differs from the current one, and the time at which reads began to
    /// return it.
    pub(crate) fn previous_value(&self, key_index: usize) -> Option<(Instant, &Option<String>)> {
        let mut values: Vec<_> =
            self.reads.iter().map(|Observation { since, reads }| (*since, &reads[key_index].value)).collect();
        values.dedup_by_key(|(_, value)| *value);
        values.into_iter().nth_back(1)
    }

    pub(crate) fn period_at(&self, time: Instant) -> Option<&Period> {
        self.periods.iter().find(|period| period.times.contains(&time))
    }

    pub(crate) fn has_had_wrong_clock(&self) -> bool {
        self.periods.iter().any(|period| period.wall_offset_us != 0)
    }

    fn current_period(&mut self) -> &mut Period {
        self.periods.last_mut().expect("the node has started")
    }
}

#[derive(Debug)]
pub(crate) struct Truth {
    pub(crate) keys: Vec<Key>,
    pub(crate) nodes: Vec<NodeTruth>,
    pub(crate) writes: Vec<Write>,
    pub(crate) purges: Vec<Purge>,
}

impl Truth {
    pub(crate) fn new(size: usize, keys: Vec<Key>) -> Self {
        let nodes = (0..size).map(|_| NodeTruth::default()).collect();
        Self { keys, nodes, writes: Vec::new(), purges: Vec::new() }
    }

    /// Returns the times at which the reads of a node changed.
    pub(crate) fn change_times(&self, node: usize) -> Vec<Instant> {
        self.nodes[node].reads.iter().map(|observation| observation.since).collect()
    }

    /// Returns what the clock of a node showed at `time`, or would have shown without the node's downtime.
    pub(crate) fn wall_us(&self, node: usize, time: Instant) -> u64 {
        let period = self.nodes[node].periods.iter().rfind(|period| period.times.start <= time);
        shifted(time, period.map_or(0, |period| period.wall_offset_us)).as_micros()
    }

    pub(crate) fn on_start(&mut self, node: usize, wall_offset_us: i64, now: Instant) {
        let period =
            Period { times: now..FOREVER, wall_offset_us, forgotten_since: FOREVER, synced_since: FOREVER };
        self.nodes[node].periods.push(period);
        self.nodes[node].store_hash = None;
        self.nodes[node].sequence = 0;
    }

    pub(crate) fn on_clock_step(&mut self, node: usize, wall_offset_us: i64, now: Instant) {
        let ended = self.nodes[node].current_period();
        ended.times.end = now;
        let next = Period { times: now..FOREVER, wall_offset_us, ..*ended };
        self.nodes[node].periods.push(next);
    }

    pub(crate) fn on_stop(&mut self, node: usize, saved_until: Instant, now: Instant) {
        self.nodes[node].current_period().times.end = now;
        for period in &mut self.nodes[node].periods {
            period.forgotten_since = period.forgotten_since.min(saved_until);
        }
    }

    /// Records the writes that `node` has just made.
    pub(crate) fn observe_writes(&mut self, node: usize, store: &Store, now: Instant) {
        let (_, last) = store.last_write().expect("a store numbers its writes");
        let recorded = std::mem::replace(&mut self.nodes[node].sequence, last);
        for sequence in recorded + 1..=last {
            let writer = store.writer().clone();
            let Some(place) = store.place(&writer, sequence).cloned() else { continue };
            if place.key().starts_with(RESERVED_PREFIX) {
                continue;
            }
            let key = Key::new(place.key()).expect("a stored key");
            let (live, _) = store.register_writes(&key);
            let write = live
                .iter()
                .find(|write| *write.writer == writer && write.sequence == sequence && !write.expires);
            let value = write.and_then(|write| write.value).map(|value| value.to_raw().get().to_owned());
            self.writes.push(Write { key, place, value, writer, sequence, made: now });
            for (other, truth) in self.nodes.iter_mut().enumerate() {
                truth.arrivals.push((other == node).then_some(now));
            }
        }
    }

    pub(crate) fn on_purge(&mut self, name: &str, store: &Store, now: Instant) {
        let (_, sequence) = store.last_write().expect("a store numbers its writes");
        self.purges.push(Purge {
            name: name.to_owned(),
            made: now,
            writer: store.writer().clone(),
            sequence,
        });
    }

    pub(crate) fn observe_reads(&mut self, node: usize, store: &Store, now: Instant) {
        let reads: Vec<Read> = self.keys.iter().map(|key| Read::of(store, key)).collect();
        let known = &mut self.nodes[node].reads;
        if known.last().is_none_or(|last| last.reads != reads) {
            known.push(Observation { since: now, reads });
        }
    }

    /// Records the end of the first sync, and the writes that have arrived.
    pub(crate) fn observe_progress(&mut self, node: usize, store: &Store, is_synced: bool, now: Instant) {
        let truth = &mut self.nodes[node];
        if is_synced {
            let period = truth.current_period();
            period.synced_since = period.synced_since.min(now);
        }
        let last_hash = truth.store_hash.replace(store.version().hash.0);
        if last_hash == truth.store_hash {
            return;
        }
        for (write, arrival) in self.writes.iter().zip(&mut truth.arrivals) {
            if arrival.is_none() || last_hash.is_none() {
                let is_seen = store.has_seen(&write.writer, write.sequence, &write.place);
                *arrival = is_seen.then_some(arrival.unwrap_or(now));
            }
        }
    }
}
