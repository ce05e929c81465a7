//! Read-only queries on the store.
//!
//! Values are read from the local replica. Deleted and expired values are not visible.

use super::context::CausalContext;
use super::delta::SyncRequest;
use super::entry_key::EntryKey;
use super::runs::SequenceSet;
use super::sync_request::RequesterContext;
use super::value::Value;
use super::write::{Content, Dot, NEVER, Write};
use super::{Store, VisibleValue, counter};
use crate::id::{NodeId, Writer};
use crate::sort::sort_by;
use crate::state::hlc::Hlc;
use crate::state::key::{Key, Kind};
use crate::time::Instant;
use alloc::vec::Vec;

/// A key and its current value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<'a> {
    /// The key.
    pub key: Key,
    /// The current value.
    pub reading: Reading<'a>,
}

/// The current value of a key, with one variant for each kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reading<'a> {
    /// A last-writer-wins register.
    Register {
        /// The value of the winning write.
        value: &'a Value,
        /// The hybrid logical clock timestamp of the write.
        stamp: Hlc,
        /// The name and generation of the node that wrote the value.
        author: &'a Writer,
        /// The wall-clock time at which the value expires, or `None` if it has no TTL.
        expires: Option<Instant>,
    },
    /// A counter.
    Counter {
        /// The sum of all increments and decrements by all writers.
        sum: i64,
    },
    /// A multi-value register. It has several values if it was written concurrently.
    MultiValue {
        /// The values that have not been superseded, each with the name and generation of the node that wrote
        /// it.
        values: Vec<(&'a Value, &'a Writer)>,
    },
    /// An add-wins set.
    Set {
        /// The elements, in ascending order.
        elements: Vec<Value>,
    },
}

impl Reading<'_> {
    /// Returns the kind of the value.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Register { .. } => Kind::Register,
            Self::Counter { .. } => Kind::Counter,
            Self::MultiValue { .. } => Kind::MultiValue,
            Self::Set { .. } => Kind::Set,
        }
    }
}

/// Returns the writes in `entry` that contain a register value, each with that value.
fn register_values(entry: &[Write]) -> impl Iterator<Item = (&Write, &Value)> {
    entry.iter().filter_map(|write| {
        if let Content::Value(value) = &write.content { Some((write, value)) } else { None }
    })
}

fn has_element(entry: &[Write]) -> bool {
    entry.iter().any(|write| write.content == Content::Element)
}

/// Returns the winning write of a register, which is the write with the latest timestamp. Ties are broken by
/// writer ID and then by sequence number, so all replicas choose the same write.
fn winning_write<'a>(entry: &'a [Write], context: &CausalContext) -> Option<(&'a Write, &'a Value)> {
    register_values(entry)
        .max_by(|(a, _), (b, _)| a.stamp.cmp(&b.stamp).then_with(|| context.compare(a.dot, b.dot)))
}

/// Returns the contribution of one entry to the visible value of its key.
pub(super) fn visible_value(kind: Kind, entry: &[Write], context: &CausalContext) -> VisibleValue {
    let one = |hash: Option<u64>| VisibleValue {
        is_visible: hash.is_some(),
        hash: hash.unwrap_or(0),
        ..VisibleValue::default()
    };
    match kind {
        Kind::Register => match winning_write(entry, context) {
            Some((write, _)) => {
                VisibleValue { has_ttl: write.expires_at != NEVER, ..one(Some(context.hash_dot(write.dot))) }
            }
            None => VisibleValue::default(),
        },
        Kind::MultiValue => {
            one(register_values(entry).map(|(write, _)| context.hash_dot(write.dot)).reduce(|a, b| a ^ b))
        }
        Kind::Set => one(has_element(entry).then_some(0)),
        Kind::Counter => {
            let sum = counter::counter_subtotal(entry);
            VisibleValue {
                is_visible: sum.is_some(),
                counter_contribution: sum.unwrap_or(0),
                ..VisibleValue::default()
            }
        }
    }
}

impl Store {
    /// Returns the values of `key`, at most one of each kind.
    ///
    /// A key has several kinds only if nodes concurrently created it with different kinds.
    pub fn get(&self, key: &Key) -> impl Iterator<Item = Reading<'_>> {
        self.visible_kinds(key)
            .into_iter()
            .map(|kind| self.read(key.as_str(), kind).expect("`kinds` returns visible kinds"))
    }

    /// Returns the value of the register at `key`, if there is one.
    pub fn register(&self, key: &Key) -> Option<&Value> {
        winning_write(self.entry(&EntryKey::new(key, Kind::Register, "")), &self.context)
            .map(|(_, value)| value)
    }

    /// Returns the sum of the counter at `key`, if there is one.
    pub fn counter(&self, key: &Key) -> Option<i64> {
        match self.read(key.as_str(), Kind::Counter)? {
            Reading::Counter { sum } => Some(sum),
            _ => None,
        }
    }

    /// Returns the elements of the set at `key`, or an empty vector if there is no such set.
    pub fn elements(&self, key: &Key) -> Vec<Value> {
        match self.read(key.as_str(), Kind::Set) {
            Some(Reading::Set { elements }) => elements,
            _ => Vec::new(),
        }
    }

    /// Returns the values of the multi-value register at `key`, or an empty vector if there is no such
    /// register.
    pub fn values(&self, key: &Key) -> Vec<&Value> {
        match self.read(key.as_str(), Kind::MultiValue) {
            Some(Reading::MultiValue { values }) => values.into_iter().map(|(value, _)| value).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns an iterator over all values, in key order.
    pub fn iter(&self) -> impl Iterator<Item = Entry<'_>> {
        self.iter_from("")
    }

    /// Returns an iterator over the values whose keys are greater than or equal to `text`, in key order.
    ///
    /// Earlier keys are not scanned. `text` does not have to be a valid key.
    pub fn iter_from(&self, text: &str) -> impl Iterator<Item = Entry<'_>> {
        self.scan_from(text).filter_map(|(key, reading)| Some(Entry { reading: reading?, key }))
    }

    /// Returns the keys from `text`, including deleted ones. Each costs one seek, however many entries it has.
    #[doc(hidden)]
    pub fn keys_from(&self, text: &str) -> impl Iterator<Item = Key> {
        let first_from =
            |start: &str| Some(Key::from_validated(self.entries.iter_from(start).next()?.0.key()));
        // The entries of a key continue with a zero byte, and no key contains a control character.
        core::iter::successors(first_from(text), move |key| first_from(&[key.as_str(), "\u{1}"].concat()))
    }

    /// Like [`iter_from`](Self::iter_from), but also yields the keys of deleted counters whose totals are still stored, so that
    /// the caller can limit its work. Other deleted values cost almost nothing.
    #[doc(hidden)]
    pub fn scan_from(&self, text: &str) -> impl Iterator<Item = (Key, Option<Reading<'_>>)> {
        let mut group = "";
        let entry_keys = self.entries.iter_live_from(text);
        let firsts = entry_keys.filter(move |(entry_key, _)| {
            core::mem::replace(&mut group, entry_key.key_and_kind_prefix()) != entry_key.key_and_kind_prefix()
        });
        firsts.map(|(entry_key, entry)| {
            // This test is much cheaper than a read.
            let is_visible = self.is_visible(entry_key, entry);
            (
                Key::from_validated(entry_key.key()),
                if is_visible { self.read(entry_key.key(), entry_key.kind()) } else { None },
            )
        })
    }

    /// Returns the sequence number of the latest write under this store's current writer ID, or 0 if there is
    /// none.
    #[doc(hidden)]
    pub fn sequence(&self) -> u32 {
        self.last_own_sequence
    }

    /// Returns the entry key of a write, or `None` if the write is not stored.
    #[doc(hidden)]
    pub fn place(&self, writer: &Writer, sequence: u32) -> Option<&EntryKey> {
        let writer = self.context.index_of(writer)?;
        self.entries.entry_key_of(Dot { writer, sequence })
    }

    /// Returns `true` if the store has seen the given write to the entry `entry_key`, even if the write is
    /// unconfirmed or superseded.
    #[doc(hidden)]
    pub fn has_seen(&self, writer: &Writer, sequence: u32, entry_key: &EntryKey) -> bool {
        self.context.index_of(writer).is_some_and(|writer| {
            let dot = Dot { writer, sequence };
            self.context.contains(dot, entry_key) || self.unconfirmed.contains(dot)
        })
    }

    /// Like [`has_seen`](Self::has_seen), for a write to the register `key`.
    #[doc(hidden)]
    pub fn has_seen_register_write(&self, writer: &Writer, sequence: u32, key: &Key) -> bool {
        self.has_seen(writer, sequence, &EntryKey::new(key, Kind::Register, ""))
    }

    /// Returns the highest sequence number up to which the store has seen every write of `writer`.
    #[doc(hidden)]
    pub fn seen_up_to(&self, writer: &Writer) -> u32 {
        self.context.index_of(writer).map_or(0, |id| self.seen_including_unconfirmed(id).contiguous_up_to())
    }

    /// Returns all known writer IDs of `node`, one for each generation.
    #[doc(hidden)]
    pub fn writers_of<'a>(&'a self, node: &'a NodeId) -> impl Iterator<Item = &'a Writer> {
        self.context.iter().map(|(_, known)| &known.writer).filter(move |writer| writer.node == *node)
    }

    /// Returns the number of values that this store has rewritten because a peer had lost them even though
    /// they were never deleted.
    ///
    /// A non-zero result indicates a bug or memory corruption.
    pub fn restored_value_count(&self) -> u64 {
        self.repair.restored_value_count
    }

    /// Returns the highest sequence number of `writer` whose tombstone may have been purged from this store.
    #[doc(hidden)]
    pub fn purged(&self, writer: &Writer) -> u32 {
        self.context.index_of(writer).map_or(0, |id| self.context.get(id).tombstones_purged_up_to)
    }

    /// Counts the values for which the sender of `request` is missing a write, or all values if `request`
    /// is `None`. Tombstones count only if `with_deletes` is set.
    pub(super) fn count_missing_values(&self, request: Option<&SyncRequest>, with_deletes: bool) -> u64 {
        let theirs = request.map(|request| self.requester_context(request));
        let lacks = |entry_key: &EntryKey, write: &Write| {
            let has = |theirs: &RequesterContext<'_>| {
                let seen = theirs.seen_by_writer.get(&write.dot.writer);
                seen.is_none_or(|seen| seen.at_entry_key(entry_key.as_str()).contains(write.dot.sequence))
            };
            (with_deletes || !write.content.is_delete()) && !theirs.as_ref().is_some_and(has)
        };
        let start = request.map_or("", |request| &request.start_key);
        let entry_keys = self.entries.iter_from(start);
        let lacking =
            entry_keys.filter(|(entry_key, entry)| entry.iter().any(|write| lacks(entry_key, write)));
        // A set or counter consists of several adjacent entries. Count only the first, so that each value
        // counts once.
        let mut group = "";
        lacking
            .filter(|(entry_key, _)| {
                core::mem::replace(&mut group, entry_key.key_and_kind_prefix())
                    != entry_key.key_and_kind_prefix()
            })
            .count() as u64
    }

    /// Returns the number of visible values.
    pub fn len(&self) -> usize {
        self.visible_value_count
    }

    /// Returns `true` if the store has no visible values.
    pub fn is_empty(&self) -> bool {
        self.visible_value_count == 0
    }

    /// Returns the kinds of the visible values of `key`.
    pub(super) fn visible_kinds(&self, key: &Key) -> Vec<Kind> {
        let mut kinds = Vec::new();
        let mut next = Kind::ALL.first();
        while let Some(kind) = next {
            let group = EntryKey::format_key_and_kind_prefix(key.as_str(), *kind);
            let rest = self.entries.iter_from(&group);
            next = None;
            for (entry_key, entry) in rest.take_while(|(entry_key, _)| entry_key.key() == key.as_str()) {
                let kind = entry_key.kind();
                kinds.extend(self.is_visible(entry_key, entry).then_some(kind));
                if matches!(kind, Kind::Counter | Kind::Set) {
                    // Skip the remaining entries of this counter or set.
                    next = Kind::ALL.get(kind as usize + 1);
                    break;
                }
            }
        }
        kinds
    }

    /// Returns `true` if the value to which this entry belongs is visible.
    fn is_visible(&self, entry_key: &EntryKey, entry: &[Write]) -> bool {
        match entry_key.kind() {
            Kind::Register | Kind::MultiValue => register_values(entry).next().is_some(),
            Kind::Counter | Kind::Set => {
                self.set_and_counter_totals.contains_key(entry_key.key_and_kind_prefix())
            }
        }
    }

    /// Returns the entry keys that contribute to the visible values of `key`.
    pub(super) fn visible_entry_keys(&self, key: &Key) -> Vec<EntryKey> {
        let entry_keys =
            self.visible_kinds(key).into_iter().flat_map(|kind| self.entries_of_value(key.as_str(), kind));
        let visible = entry_keys
            .filter(|(entry_key, entry)| visible_value(entry_key.kind(), entry, &self.context).is_visible);
        visible.map(|(entry_key, _)| entry_key.clone()).collect()
    }

    /// Returns `true` if the entry `entry_key` contains a live set element.
    pub(super) fn is_live_set_element(&self, entry_key: &EntryKey) -> bool {
        has_element(self.entry(entry_key))
    }

    /// Returns the sequence numbers seen from the writer whose counter subtotal is stored at `entry_key`.
    pub(super) fn seen_from_subtotal_writer(&self, entry_key: &EntryKey) -> SequenceSet {
        let total = self.entry(entry_key).iter().find(|write| matches!(write.content, Content::Total { .. }));
        let seen =
            total.map(|write| self.context.get(write.dot.writer).seen.at_entry_key(entry_key.as_str()));
        seen.cloned().unwrap_or_default()
    }

    /// Returns the entries that make up the value of kind `kind` under `key`, except those with only tombstones. A set or
    /// counter can have several.
    fn entries_of_value(&self, key: &str, kind: Kind) -> impl Iterator<Item = (&EntryKey, &[Write])> {
        let group = EntryKey::format_key_and_kind_prefix(key, kind);
        let entry_keys = self.entries.iter_live_from(&group);
        entry_keys.take_while(move |(entry_key, _)| entry_key.as_bytes().starts_with(group.as_bytes()))
    }

    fn read(&self, key: &str, kind: Kind) -> Option<Reading<'_>> {
        let author = |write: &Write| self.context.writer(write.dot.writer);
        match kind {
            Kind::Register => {
                let (_, entry) = self.entries_of_value(key, kind).next()?;
                let (write, value) = winning_write(entry, &self.context)?;
                let expires =
                    Some(write.expires_at).filter(|ends| *ends != NEVER).map(|ends| self.unix(ends));
                Some(Reading::Register { value, stamp: write.stamp, author: author(write), expires })
            }
            Kind::Counter => {
                let group = self
                    .set_and_counter_totals
                    .get(EntryKey::format_key_and_kind_prefix(key, kind).as_str())?;
                Some(Reading::Counter {
                    sum: group.counter_value.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
                })
            }
            Kind::MultiValue => {
                let (_, entry) = self.entries_of_value(key, kind).next()?;
                let mut writes: Vec<_> = register_values(entry).collect();
                sort_by(&mut writes, |(a, _), (b, _)| self.context.compare(a.dot, b.dot));
                let values: Vec<_> =
                    writes.into_iter().map(|(write, value)| (value, author(write))).collect();
                (!values.is_empty()).then_some(Reading::MultiValue { values })
            }
            Kind::Set => {
                let elements = self.entries_of_value(key, kind).filter(|(_, entry)| has_element(entry));
                let elements: Vec<Value> =
                    elements.filter_map(|(entry_key, _)| entry_key.element()).collect();
                (!elements.is_empty()).then_some(Reading::Set { elements })
            }
        }
    }
}
