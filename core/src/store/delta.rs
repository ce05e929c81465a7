//! The messages that stores exchange.
//!
//! A [`Rumor`] broadcasts a write. A [`SyncRequest`] describes the requester's causal
//! context. A [`RepairBatch`] is the response to a sync request, with the writes that the requester
//! is missing. A [`Delta`] carries rumors or a repair batch. It also has a table of writer IDs, so that each
//! write can name its writer by a short index.
//!
//! The `rumors` and `repair` modules create and apply these messages.

use super::context::WRITERS_MAX;
use super::entry_key::EntryKey;
use super::repair_items::{BatchEntry, BatchWrite, SeenFromWriter, StoredDots, WriterContext};
use super::runs::SEQUENCE_MAX;
use super::write::{Content, Dot, WireWrite, sorted_unique};
use crate::base::record;
use crate::id::Writer;
use crate::ordered::Map;
use crate::state::InvalidDelta;
use crate::time::Duration;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Maximum number of writes covered by the rumors of one delta. The limit bounds the receiver's work, because
/// rumors are applied individually. The engine sends about a thousand at most, and leaves further writes to
/// anti-entropy repair.
const RUMOR_WRITES_MAX: usize = record::LIST_MAX;

/// Maximum number of writes in one repair batch. An entry without writes counts as one write. The limit is
/// well above the default of `Limits::looked_at`, because the sender makes batches larger when it has a large
/// causal context to send with each batch.
pub(super) const ENTRIES_MAX: usize = 32_768;

/// A set of changes that can be merged into another store.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Delta {
    /// The table of writer IDs (node name and generation). Each write in this delta names its writer by an
    /// index into this table.
    #[serde(deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")]
    pub(super) writers: Vec<Writer>,
    /// The writes that are being broadcast, with one rumor for each write or group of coalesced writes.
    #[serde(serialize_with = "record::list::serialize", deserialize_with = "read::rumors")]
    pub(super) rumors: Vec<Rumor>,
    /// A repair batch, if this delta is the response to a sync request.
    #[serde(rename = "page")]
    pub(super) repair_batch: Option<RepairBatch>,
}

/// A write to one entry, or several writes to one entry that were coalesced in a send queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Rumor {
    /// The key of the store entry that was written.
    #[serde(rename = "place")]
    pub(super) entry_key: EntryKey,
    /// The writes that no other write in this rumor supersedes.
    #[serde(with = "record::list")]
    pub(super) writes: Vec<WireWrite>,
    /// IDs of writes that the rumor's `writes` supersede, and that the receiver marks as seen without having
    /// to receive them.
    #[serde(rename = "passed")]
    pub(super) superseded_skippable: Vec<Dot>,
    /// IDs of older writes that this rumor supersedes. The receiver buffers the rumor until it has seen all
    /// of these writes.
    #[serde(rename = "replaced")]
    pub(super) superseded_prerequisites: Vec<Dot>,
    /// Whether `superseded_skippable` is unordered, and so must not be truncated.
    ///
    /// If `false`, the rumor has a single write and `superseded_skippable` is its history: the write replaced
    /// only `superseded_skippable[0]`, which replaced only `superseded_skippable[1]`, and so on. A later
    /// rumor may then repeat just the start of that history.
    #[serde(rename = "only_whole")]
    pub(super) is_history_unordered: bool,
}

/// A sync request, which is the store's digest. It describes the requester's causal context, so that a peer
/// can respond with the missing writes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SyncRequest {
    /// The requester's node name and generation. The response repeats them, so that a restarted node can
    /// ignore responses to requests from before its restart.
    #[serde(rename = "asker")]
    pub(super) requester: Writer,
    /// The request number, which the response repeats.
    #[serde(rename = "number")]
    pub(super) request_number: u32,
    /// The entry key at which the requested range starts. Empty for the start of the store.
    #[serde(rename = "start")]
    pub(super) start_key: Arc<str>,
    /// The sequence numbers that the requester has seen for the keys from `start_key` onwards, for each
    /// writer ID that the request lists explicitly.
    #[serde(deserialize_with = "read::seen")]
    pub(super) seen: Vec<SeenFromWriter>,
    /// A summary of the writers that `seen` does not list. They are divided into buckets, and each item is
    /// the hash of the requester's causal context for one bucket. The hash of an empty bucket is 0. The list
    /// is empty if `seen` lists every writer.
    #[serde(rename = "others", deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
    pub(super) unlisted_writer_hashes: Vec<u64>,
    /// The hash of all values without a TTL in the requester's store.
    #[serde(rename = "contents")]
    pub(super) values_hash: u64,
    /// Whether this request continues a repair that restores values lost through corruption. See
    /// [`RepairBatch::restores_lost_values`].
    #[serde(rename = "mends")]
    pub(super) restores_lost_values: bool,
    /// Whether `seen` may omit any writer ID. If `false`, `seen` lists at least the latest generation of
    /// every node that the requester knows. The responder can then conclude that the requester has seen no
    /// writes from a later generation.
    #[serde(rename = "leaves_out", default)]
    pub(super) may_omit_writers: bool,
}

impl SyncRequest {
    /// Returns `true` if the request has a start key, and so may not describe all keys.
    pub(super) fn is_partial(&self) -> bool {
        !self.start_key.is_empty()
    }
}

/// A repair batch: the response to a sync request. It covers the keys from the requested start up to `end_key`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct RepairBatch {
    /// The node name and generation of the requester, copied from the sync request.
    #[serde(rename = "asker")]
    pub(super) requester: Writer,
    /// The number of the sync request that this batch responds to.
    #[serde(rename = "number")]
    pub(super) request_number: u32,
    /// The exclusive end of the range that the batch covers. `None` means the end of the store.
    #[serde(rename = "end")]
    pub(super) end_key: Option<Arc<str>>,
    /// Whether the entry at `end_key` was skipped because it is too large for any batch.
    #[serde(rename = "skips")]
    pub(super) skips_oversized_entry: bool,
    /// Whether the sender and the requester have seen the same writes but store different values, which
    /// indicates a bug or memory corruption. If so, `other_stored_dots` lists the sender's writes, and the
    /// requester rewrites any of its own values that the sender has lost.
    #[serde(rename = "mends")]
    pub(super) restores_lost_values: bool,
    /// The number of values in the sender's store.
    #[serde(rename = "len")]
    pub(super) sender_value_count: u64,
    /// The sender's causal context, for each writer for which it differs from the requester's.
    #[serde(rename = "context", deserialize_with = "read::context")]
    pub(super) sender_context: Vec<WriterContext>,
    /// The entries in which the requester is missing a write. Each entry lists all writes that the sender
    /// stores under that entry key.
    #[serde(deserialize_with = "read::entries")]
    pub(super) entries: Vec<BatchEntry>,
    /// The IDs of all writes that the sender stores in the batch's key range, apart from those in `entries`.
    /// The requester uses the list to detect writes that the sender no longer has. Present only if the
    /// requester may have missed a purged tombstone, or if `restores_lost_values` is set.
    #[serde(rename = "others", deserialize_with = "read::others")]
    pub(super) other_stored_dots: Option<Vec<StoredDots>>,
    /// Whether the sender loaded its expiry times from disk and no peer has confirmed them yet. The TTLs in
    /// this batch are then only as accurate as the sender's wall clock.
    #[serde(rename = "doubts_ends", default)]
    pub(super) has_unconfirmed_expiries: bool,
}

/// Deserializers that limit the total size of each list, including nested lists.
pub(super) mod read {
    use super::{
        BatchEntry, BatchWrite, ENTRIES_MAX, EntryKey, RUMOR_WRITES_MAX, Rumor, SeenFromWriter, StoredDots,
        Vec, WRITERS_MAX, WriterContext, record,
    };
    use serde::{Deserialize, Deserializer};

    pub(super) fn rumors<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Rumor>, D::Error> {
        record::list::deserialize_weighted_records(d, RUMOR_WRITES_MAX, |rumor: &Rumor| rumor.dots().count())
    }

    pub(in crate::store) fn seen<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<SeenFromWriter>, D::Error> {
        record::deserialize_weighted_list(d, WRITERS_MAX, |item: &SeenFromWriter| item.seen.key_range_count())
    }

    pub(super) fn context<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<WriterContext>, D::Error> {
        record::deserialize_weighted_list(d, WRITERS_MAX, |context: &WriterContext| {
            context.seen.key_range_count()
        })
    }

    pub(super) fn entries<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<BatchEntry>, D::Error> {
        #[derive(Deserialize)]
        struct Entry(
            EntryKey,
            #[serde(deserialize_with = "record::bounded::<ENTRIES_MAX, _, _>")] Vec<BatchWrite>,
        );
        let entries = record::deserialize_weighted_list(d, ENTRIES_MAX, |Entry(_, item)| item.len())?;
        Ok(entries.into_iter().map(|Entry(entry_key, writes)| BatchEntry { entry_key, writes }).collect())
    }

    pub(super) fn others<'de, D: Deserializer<'de>>(d: D) -> Result<Option<Vec<StoredDots>>, D::Error> {
        #[derive(Deserialize)]
        struct Others(#[serde(deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")] Vec<StoredDots>);
        Ok(Option::deserialize(d)?.map(|Others(others)| others))
    }
}

/// The prefix of keys that are reserved for the nodes' internal use.
pub const RESERVED_PREFIX: &str = "rumormill:";

/// The prefix of the counts of rate limits. They change with most requests, so logs of changes, listings and watches omit them.
#[doc(hidden)]
pub const RATE_PREFIX: &str = "rumormill:rate:";

impl Rumor {
    /// Returns the IDs of the writes that the receiver marks as seen when it applies this rumor.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.writes.iter().map(|write| write.dot).chain(self.superseded_skippable.iter().copied())
    }

    /// Returns the IDs of the writes that this rumor supersedes.
    pub(super) fn superseded_dots(&self) -> Vec<Dot> {
        self.superseded_skippable.iter().chain(&self.superseded_prerequisites).copied().collect()
    }

    /// Coalesces `other` into this rumor. The two may have arrived in either order.
    pub(super) fn coalesce(&mut self, other: Self) {
        let gone_here = self.superseded_dots();
        let gone_there = other.superseded_dots();
        let all: Vec<Dot> = self.dots().chain(other.dots()).collect();
        self.writes.retain(|write| !gone_there.contains(&write.dot));
        for write in other.writes {
            if !gone_here.contains(&write.dot) && self.writes.iter().all(|known| known.dot != write.dot) {
                self.writes.push(write);
            }
        }
        let stands = |dot: &Dot| self.writes.iter().any(|write| write.dot == *dot);
        self.superseded_skippable = sorted_unique(all.iter().filter(|dot| !stands(dot)).copied().collect());
        self.superseded_prerequisites.extend(other.superseded_prerequisites);
        self.superseded_prerequisites.retain(|dot| !all.contains(dot));
        self.superseded_prerequisites = sorted_unique(core::mem::take(&mut self.superseded_prerequisites));
        self.is_history_unordered = true;
    }

    /// Subtracts `span` from the remaining TTL of each write.
    pub(super) fn reduce_ttls(&mut self, span: Duration) {
        for left in self.writes.iter_mut().filter_map(|sent| sent.remaining_ttl.as_mut()) {
            *left = Duration::from_micros(left.as_micros().saturating_sub(span.as_micros()));
        }
    }

    /// Returns mutable references to all write IDs in the rumor, so that the caller can translate their
    /// writer indexes.
    pub(super) fn dots_mut(&mut self) -> impl Iterator<Item = &mut Dot> {
        let writes = self.writes.iter_mut().map(|write| &mut write.dot);
        writes.chain(&mut self.superseded_skippable).chain(&mut self.superseded_prerequisites)
    }
}

impl Delta {
    /// Returns `true` if the delta contains no rumors and no repair batch.
    pub fn is_empty(&self) -> bool {
        self.rumors.is_empty() && self.repair_batch.is_none()
    }

    /// Returns the writer, sequence number, entry key and content of each write in the delta.
    pub fn writes(&self) -> impl Iterator<Item = (&Writer, u32, &EntryKey, &Content)> {
        let rumors =
            self.rumors.iter().flat_map(|rumor| rumor.writes.iter().map(|sent| (&rumor.entry_key, sent)));
        let entries = self.repair_batch.iter().flat_map(|page| &page.entries);
        let listed = entries.flat_map(BatchEntry::missed_writes);
        rumors.chain(listed).filter_map(|(entry_key, WireWrite { dot, content, .. })| {
            Some((self.writers.get(dot.writer as usize)?, dot.sequence, entry_key, content))
        })
    }

    /// Returns `true` if the delta contains the given write, or accounts for it as seen or superseded.
    pub fn covers(&self, writer: &Writer, sequence: u32, entry_key: &EntryKey) -> bool {
        let Some(writer) = self.writers.iter().position(|other| other == writer) else { return false };
        let dot = Dot { writer: writer as u32, sequence };
        let at_place = self.rumors.iter().filter(|rumor| rumor.entry_key == *entry_key);
        let context = self.repair_batch.iter().flat_map(|page| &page.sender_context);
        let mut context = context.filter(|context| context.writer_index == dot.writer);
        at_place.flat_map(Rumor::dots).any(|item| item == dot)
            || context.any(|context| context.seen.at_entry_key(entry_key.as_str()).contains(sequence))
    }

    /// Subtracts `span` from the remaining TTLs in all rumors.
    pub(super) fn reduce_ttls(&mut self, span: Duration) {
        self.rumors.iter_mut().for_each(|rumor| rumor.reduce_ttls(span));
    }

    /// Adds the rumors of `other` to this delta, and coalesces rumors for the same entry.
    pub fn join(&mut self, mut other: Self) {
        if self.is_empty() {
            *self = other;
            return;
        }
        if other.writers != self.writers {
            let ids = self.intern_writers(other.writers);
            for dot in other.rumors.iter_mut().flat_map(Rumor::dots_mut) {
                dot.writer = ids[dot.writer as usize];
            }
        }
        for rumor in other.rumors {
            match self.rumors.iter_mut().find(|waiting| waiting.entry_key == rumor.entry_key) {
                Some(waiting) => waiting.coalesce(rumor),
                None => self.rumors.push(rumor),
            }
        }
    }

    /// Adds the missing ones of `writers` to the delta's table, and returns the index of each.
    fn intern_writers(&mut self, writers: Vec<Writer>) -> Vec<u32> {
        let mut table: Map<Writer, u32> = self.writers.iter().cloned().zip(0..).collect();
        let intern = |writer: Writer| {
            let next = table.len() as u32;
            let id = *table.or_insert_with(writer.clone(), || next);
            if id == next {
                self.writers.push(writer);
            }
            id
        };
        writers.into_iter().map(intern).collect()
    }

    /// Removes all references to the writers for which `is_kept` returns `false`. `is_kept` is called with an
    /// index into the delta's writer table.
    pub(super) fn retain_writers(&mut self, is_kept: impl Fn(u32) -> bool) {
        let is_kept = |dot: &Dot| is_kept(dot.writer);
        for rumor in &mut self.rumors {
            let before = rumor.superseded_skippable.len() + rumor.superseded_prerequisites.len();
            rumor.writes.retain(|write| is_kept(&write.dot));
            rumor.superseded_skippable.retain(is_kept);
            rumor.superseded_prerequisites.retain(is_kept);
            rumor.is_history_unordered |=
                before != rumor.superseded_skippable.len() + rumor.superseded_prerequisites.len();
        }
        self.rumors.retain(|rumor| !rumor.writes.is_empty());
        let Some(page) = &mut self.repair_batch else { return };
        let is_kept = |writer: u32| is_kept(&Dot { writer, sequence: 0 });
        page.sender_context.retain(|context| is_kept(context.writer_index));
        page.other_stored_dots.iter_mut().for_each(|others| others.retain(|dots| is_kept(dots.writer_index)));
        page.entries.iter_mut().for_each(|entry| entry.writes.retain(|write| is_kept(write.dot().writer)));
    }

    /// Removes all writes from the delta except those that the writer `only` made to keys outside
    /// `RESERVED_PREFIX`. This is used for senders that may submit only their own writes, such as browser
    /// clients.
    ///
    /// Such a sender may supersede the writes of other writers, but is not trusted to mark those writes as
    /// seen. Their IDs therefore move from `Rumor::superseded_skippable` to `Rumor::superseded_prerequisites`.
    pub(super) fn restrict_to_writer(&mut self, only: u32) {
        let is_free = |entry_key: &EntryKey| !entry_key.key().starts_with(RESERVED_PREFIX);
        self.rumors.retain(|rumor| {
            is_free(&rumor.entry_key) && rumor.writes.iter().all(|write| write.dot.writer == only)
        });
        for rumor in &mut self.rumors {
            let (own, others): (Vec<Dot>, Vec<Dot>) =
                rumor.superseded_skippable.iter().partition(|dot| dot.writer == only);
            rumor.is_history_unordered |= !others.is_empty();
            rumor.superseded_skippable = own;
            rumor.superseded_prerequisites.extend(others);
        }
        if let Some(page) = &mut self.repair_batch {
            page.other_stored_dots = None;
            page.restores_lost_values = false;
            let is_own =
                |item: &BatchWrite| matches!(item, BatchWrite::Missed(sent) if sent.dot.writer == only);
            page.entries.retain(|entry| is_free(&entry.entry_key) && entry.writes.iter().any(is_own));
        }
    }

    /// Replaces each index `i` into the delta's writer table with `ids[i]`, the receiver's local index for
    /// the same writer. Fails if an index is out of range.
    pub(super) fn remap_writer_indexes(&mut self, ids: &[u32]) -> Result<(), InvalidDelta> {
        let renumber = |writer: &mut u32| match ids.get(*writer as usize) {
            Some(id) => {
                *writer = *id;
                Ok(())
            }
            None => Err(InvalidDelta("writer index is not in the table")),
        };
        for rumor in &mut self.rumors {
            rumor.dots_mut().try_for_each(|dot| renumber(&mut dot.writer))?;
        }
        let Some(page) = &mut self.repair_batch else { return Ok(()) };
        page.sender_context.iter_mut().try_for_each(|context| renumber(&mut context.writer_index))?;
        page.other_stored_dots.iter_mut().flatten().try_for_each(|dots| renumber(&mut dots.writer_index))?;
        page.entries.iter_mut().flat_map(|entry| &mut entry.writes).try_for_each(|item| match item {
            BatchWrite::Missed(sent) => renumber(&mut sent.dot.writer),
            BatchWrite::Known(dot) => renumber(&mut dot.writer),
        })
    }

    /// Checks that every sequence number is in range, and that the content of every write matches the kind of
    /// its entry.
    pub(super) fn check(&self) -> Result<(), InvalidDelta> {
        let entries = self.repair_batch.iter().flat_map(|page| &page.entries);
        let item = entries.flat_map(BatchEntry::missed_writes);
        let rumors = self
            .rumors
            .iter()
            .flat_map(|rumor| rumor.writes.iter().map(move |sent| (&rumor.entry_key, sent)));
        for (entry_key, sent) in rumors.chain(item) {
            if !entry_key.accepts_content(&sent.content) {
                return Err(InvalidDelta("write does not match the kind of its entry"));
            }
        }
        let dots = self
            .rumors
            .iter()
            .flat_map(|rumor| rumor.dots().chain(rumor.superseded_prerequisites.iter().copied()));
        let listed = self
            .repair_batch
            .iter()
            .flat_map(|page| &page.entries)
            .flat_map(|entry| entry.writes.iter().map(BatchWrite::dot));
        if dots.chain(listed).any(|dot| dot.sequence == 0 || dot.sequence > SEQUENCE_MAX) {
            return Err(InvalidDelta("sequence number out of range"));
        }
        Ok(())
    }
}

/// Builds the table of writer IDs for a delta (`Delta::writers`).
#[derive(Debug, Default)]
pub(super) struct WriterTable {
    pub(super) writers: Vec<Writer>,
    position_by_local_index: Map<u32, u32>,
}

impl WriterTable {
    /// Returns the position of `writer` in the table, and appends `writer` if it is absent. `id` is the
    /// store's local index for `writer`.
    pub(super) fn intern_writer(&mut self, id: u32, writer: &Writer) -> u32 {
        let Self { writers, position_by_local_index } = self;
        *position_by_local_index.or_insert_with(id, || {
            writers.push(writer.clone());
            writers.len() as u32 - 1
        })
    }
}

impl EntryKey {
    fn accepts_content(&self, content: &Content) -> bool {
        use crate::state::key::Kind;
        match content {
            Content::Deleted => true,
            Content::Value(_) => matches!(self.kind(), Kind::Register | Kind::MultiValue),
            Content::Element => self.kind() == Kind::Set,
            Content::Total { .. } | Content::Taken(_) => self.kind() == Kind::Counter,
        }
    }
}
