//! Purge marks: the reserved keys through which a purge reaches all nodes.
//!
//! A mark names a key or a prefix, and contains a time that grows with each purge. Every write carries the latest
//! mark that its node knew. A later mark covers the write, whatever the two clocks show and in whichever order the
//! two arrive. No node keeps a covered version once it has been replaced or has lost a conflict.
//!
//! Marks never expire, because a node can return after any length of time. They identify a key by its hash, which
//! keeps them within the key length limit.

use super::table::KeyHash;
use crate::keys::reserved::Family;
use rumormill_core::store::{Key, RegisterWrite, Value};
use rumormill_core::{Engine, Instant, Store};
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeSet, HashMap};

/// Maximum number of keys for the marks of one subject. Further purges replace a mark.
const MARKS_PER_SUBJECT_MAX: usize = 32;

/// The error of a clock that a purge allows for if the record of a write is lost. One day covers any time zone.
const CLOCK_ERROR_MAX_US: u64 = 24 * 3_600 * 1_000_000;

#[derive(Deserialize)]
struct PrefixPurgeMark {
    prefix: String,
    until_us: u64,
}

/// The keys that a mark covers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PurgeSubject {
    Key(KeyHash),
    Prefix(String),
}

impl PurgeSubject {
    /// Returns the key and the value of the mark that purges this subject up to `until_us`.
    ///
    /// A repeated purge adds a mark, because a replaced one would not raise the [combined time](PurgeMarkSummary::purged_until_us)
    /// above a concurrent mark. Its key has more leading zeros in the hash, which all releases ignore.
    pub(super) fn encode_mark(&self, until_us: u64, store: &Store) -> (Key, Value) {
        let (start, hash, value) = match self {
            Self::Key(hash) => (Family::KeyPurgeMark.prefix(), *hash, json!(until_us)),
            Self::Prefix(prefix) => (
                Family::PrefixPurgeMark.prefix(),
                KeyHash::of(prefix),
                json!({ "prefix": prefix, "until_us": until_us }),
            ),
        };
        let key_with_zeros = |count| {
            Key::new(&format!("{start}{}{:032x}", "0".repeat(count), hash.0)).expect("the key is short")
        };
        let vacant = (0..MARKS_PER_SUBJECT_MAX).map(key_with_zeros).find(|key| store.register(key).is_none());
        let key = vacant.unwrap_or_else(|| key_with_zeros(0));
        (key, Value::json(&value).expect("a prefix is no longer than a key"))
    }
}

/// A summary of some marks.
#[derive(Debug, Clone, Copy, Default)]
struct PurgeMarkSummary {
    /// The latest of their times, in microseconds since the Unix epoch.
    latest_us: u64,
    /// Number of marks in the store. A subject can have several.
    count: u64,
}

impl PurgeMarkSummary {
    fn merge(self, other: Self) -> Self {
        Self { latest_us: self.latest_us.max(other.latest_us), count: self.count + other.count }
    }

    /// Returns the combined time. Every mark raises it, even if a concurrent mark came from a clock that is ahead.
    fn purged_until_us(self) -> u64 {
        self.latest_us.saturating_add(self.count.saturating_sub(1))
    }
}

/// The marks in a store.
#[derive(Debug, Default)]
pub(super) struct PurgeMarks {
    by_key_hash: HashMap<KeyHash, PurgeMarkSummary>,
    by_prefix: HashMap<String, PurgeMarkSummary>,
    /// The lengths of the keys of `by_prefix`.
    prefix_lengths: BTreeSet<usize>,
    overall: PurgeMarkSummary,
}

impl PurgeMarks {
    /// Reads the marks in a store.
    pub(super) fn from_store(store: &Store) -> Self {
        let mut marks = Self::default();
        for (key, write) in mark_writes(store) {
            marks.add(key, &write);
        }
        marks
    }

    /// Adds a write to `key` if it is a mark, and returns its subject.
    pub(super) fn add(&mut self, key: &str, write: &RegisterWrite<'_>) -> Option<PurgeSubject> {
        let (subject, latest_us) = parse_purge_mark(key, write)?;
        let mark = PurgeMarkSummary { latest_us, count: 1 };
        self.update(&subject, |combined| *combined = combined.merge(mark));
        Some(subject)
    }

    /// Removes a superseded write to `key` if it is a mark.
    pub(super) fn remove(&mut self, key: &str, write: &RegisterWrite<'_>) {
        if let Some((subject, _)) = parse_purge_mark(key, write) {
            self.update(&subject, |combined| combined.count = combined.count.saturating_sub(1));
        }
    }

    fn update(&mut self, subject: &PurgeSubject, change: impl Fn(&mut PurgeMarkSummary)) {
        change(&mut self.overall);
        match subject {
            PurgeSubject::Key(hash) => change(self.by_key_hash.entry(*hash).or_default()),
            PurgeSubject::Prefix(prefix) => {
                self.prefix_lengths.insert(prefix.len());
                change(self.by_prefix.entry(prefix.clone()).or_default());
            }
        }
    }

    /// Returns the combined time of the marks that apply to `key`, or 0 if there is none.
    pub(super) fn purged_until_us(&self, key: &str) -> u64 {
        if self.overall.latest_us == 0 {
            return 0;
        }
        let prefixes = self.prefix_lengths.iter().filter_map(|len| self.by_prefix.get(key.get(..*len)?));
        let marks = prefixes.chain(self.by_key_hash.get(&KeyHash::of(key)));
        marks.copied().fold(PurgeMarkSummary::default(), PurgeMarkSummary::merge).purged_until_us()
    }

    /// Returns an upper bound on [`purged_until_us`](Self::purged_until_us) for all keys.
    pub(super) fn purged_until_us_max(&self) -> u64 {
        self.overall.purged_until_us()
    }
}

/// Repeats the marks of a discarded store that the engine's store lacks.
pub(crate) fn carry_over_purge_marks(discarded: &Store, engine: &mut Engine<Store>, now: Instant) {
    let parse = |(key, write): (&str, RegisterWrite<'_>)| parse_purge_mark(key, &write);
    let mut known: BTreeSet<_> = mark_writes(engine.state()).filter_map(parse).collect();
    for (subject, until_us) in mark_writes(discarded).filter_map(parse) {
        if known.insert((subject.clone(), until_us)) {
            let (key, value) = subject.encode_mark(until_us, engine.state());
            // Only a key of another kind fails, and no node writes one.
            let _ = engine.set(&key, value, None, now);
        }
    }
}

fn mark_writes(store: &Store) -> impl Iterator<Item = (&str, RegisterWrite<'_>)> {
    let under = |start| store.register_writes_from(start).take_while(move |(key, _)| key.starts_with(start));
    under(Family::KeyPurgeMark.prefix()).chain(under(Family::PrefixPurgeMark.prefix()))
}

/// Returns the subject and the time of a write to `key`, if it is a mark.
fn parse_purge_mark(key: &str, write: &RegisterWrite<'_>) -> Option<(PurgeSubject, u64)> {
    let Some(Value::Json(text)) = write.value else { return None };
    if let Some(hash) = Family::KeyPurgeMark.suffix_of(key) {
        let hash = KeyHash(u128::from_str_radix(hash, 16).ok()?);
        return Some((PurgeSubject::Key(hash), text.parse().ok()?));
    }
    if !key.starts_with(Family::PrefixPurgeMark.prefix()) {
        return None;
    }
    let PrefixPurgeMark { prefix, until_us } = serde_json::from_str(text).ok()?;
    Some((PurgeSubject::Prefix(prefix), until_us))
}

/// Returns the mark that the writer is assumed to have known, for a write that carries none. `until_us` is the
/// latest mark of the key, and `at_us` the write's timestamp.
pub(super) fn assumed_known_purge_us(at_us: u64, until_us: u64) -> u64 {
    if at_us > until_us { until_us } else { 0 }
}

/// Like [`assumed_known_purge_us`], for a write of which this node or its sender has no record. Values with a TTL
/// never have one, so their timestamps are trusted.
pub(super) fn known_purge_us_of_unrecorded_write(write: &RegisterWrite<'_>, until_us: u64) -> u64 {
    let clock_error_us = if write.expires { 0 } else { CLOCK_ERROR_MAX_US };
    assumed_known_purge_us(write.stamp_us.saturating_sub(clock_error_us), until_us)
}
