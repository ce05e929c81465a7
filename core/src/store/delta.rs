//! The messages that stores exchange.
//!
//! A [`Rumor`] broadcasts a write. A [`Question`] is a sync request, which describes the requester's causal
//! context. A [`Page`] is a repair batch: the response to a sync request, with the writes that the requester
//! is missing. A [`Delta`] carries rumors or a repair batch. It also has a table of writer IDs, so that each
//! write can name its writer by a short index.
//!
//! The `rumors` and `repair` modules create and apply these messages.

use super::context::{Seen, WRITERS_MAX};
use super::entry_key::Place;
use super::runs::{Runs, SEQUENCE_MAX};
use super::write::{Content, Dot, WireWrite, sorted};
use crate::base::record;
use crate::id::Writer;
use crate::ordered::Map;
use crate::state::InvalidDelta;
use crate::time::Duration;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize, Serializer};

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
    pub(super) page: Option<Page>,
}

/// A write to one entry, or several writes to one entry that were coalesced in a send queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Rumor {
    /// The key of the store entry that was written.
    pub(super) place: Place,
    /// The writes that no other write in this rumor supersedes.
    #[serde(with = "record::list")]
    pub(super) writes: Vec<WireWrite>,
    /// IDs of writes that the rumor's `writes` supersede, and that the receiver marks as seen without having
    /// to receive them.
    pub(super) passed: Vec<Dot>,
    /// IDs of older writes that this rumor supersedes. The receiver buffers the rumor until it has seen all
    /// of these writes.
    pub(super) replaced: Vec<Dot>,
    /// Whether `passed` is unordered, and so must not be truncated.
    ///
    /// If `false`, the rumor has a single write and `passed` is its history: the write replaced only
    /// `passed[0]`, which replaced only `passed[1]`, and so on. A later rumor may then repeat just the start
    /// of that history.
    pub(super) only_whole: bool,
}

/// A sync request, which is the store's digest. It describes the requester's causal context, so that a peer
/// can respond with the missing writes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[doc(alias = "sync request")]
pub struct Question {
    /// The requester's node name and generation. The response repeats them, so that a restarted node can
    /// ignore responses to requests from before its restart.
    pub(super) asker: Writer,
    /// The request number, which the response repeats.
    pub(super) number: u32,
    /// The entry key at which the requested range starts. Empty for the start of the store.
    pub(super) start: Arc<str>,
    /// The sequence numbers that the requester has seen for the keys from `start` onwards, for each writer ID
    /// that the request lists explicitly.
    #[serde(deserialize_with = "read::seen")]
    pub(super) seen: Vec<(Writer, Seen)>,
    /// A summary of the writers that `seen` does not list. They are divided into buckets, and each item is
    /// the hash of the requester's causal context for one bucket. The hash of an empty bucket is 0. The list
    /// is empty if `seen` lists every writer.
    #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
    pub(super) others: Vec<u64>,
    /// The hash of all values without a TTL in the requester's store.
    pub(super) contents: u64,
    /// Whether this request continues a repair that restores values lost through corruption. See
    /// [`Page::mends`].
    pub(super) mends: bool,
    /// Whether `seen` may omit any writer ID. If `false`, `seen` lists at least the latest generation of
    /// every node that the requester knows. The responder can then conclude that the requester has seen no
    /// writes from a later generation.
    #[serde(default)]
    pub(super) leaves_out: bool,
}

/// A repair batch: the response to a sync request. It covers the keys from the requested start up to `end`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Page {
    /// The node name and generation of the requester, copied from the sync request.
    pub(super) asker: Writer,
    /// The number of the sync request that this batch responds to.
    pub(super) number: u32,
    /// The exclusive end of the range that the batch covers. `None` means the end of the store.
    pub(super) end: Option<Arc<str>>,
    /// Whether the entry at `end` was skipped because it is too large for any batch.
    pub(super) skips: bool,
    /// Whether the sender and the requester have seen the same writes but store different values, which
    /// indicates a bug or memory corruption. If so, `others` lists the sender's writes, and the requester
    /// rewrites any of its own values that the sender has lost.
    pub(super) mends: bool,
    /// The number of values in the sender's store.
    pub(super) len: u64,
    /// The sender's causal context, for each writer for which it differs from the requester's.
    #[serde(deserialize_with = "read::context")]
    pub(super) context: Vec<WriterContext>,
    /// The entries in which the requester is missing a write. Each entry lists all writes that the sender
    /// stores under that entry key.
    #[serde(deserialize_with = "read::entries")]
    pub(super) entries: Vec<(Place, Vec<PageWrite>)>,
    /// The IDs of all writes that the sender stores in the batch's key range, apart from those in `entries`.
    /// The requester uses the list to detect writes that the sender no longer has. Present only if the
    /// requester may have missed a purged tombstone, or if `mends` is set.
    #[serde(deserialize_with = "read::others")]
    pub(super) others: Option<Vec<(u32, Runs)>>,
    /// Whether the sender loaded its expiry times from disk and no peer has confirmed them yet. The TTLs in
    /// this batch are then only as accurate as the sender's wall clock.
    #[serde(default)]
    pub(super) doubts_ends: bool,
}

/// The causal context that a repair batch carries for one writer. It is encoded as a tuple.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "(u32, Seen, u32)")]
pub(super) struct WriterContext {
    /// The index in the delta's writer table.
    pub(super) writer: u32,
    /// The sequence numbers seen in the batch's key range. In the first batch of a repair, they cover all keys.
    pub(super) seen: Seen,
    /// The highest sequence number of a tombstone that the sender may have purged.
    pub(super) purged: u32,
}

impl From<(u32, Seen, u32)> for WriterContext {
    fn from((writer, seen, purged): (u32, Seen, u32)) -> Self {
        Self { writer, seen, purged }
    }
}

impl Serialize for WriterContext {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.writer, &self.seen, self.purged).serialize(serializer)
    }
}

/// A write in a repair batch: either the whole write, or only its ID if the requester has seen it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum PageWrite {
    /// A write that the requester is missing.
    Missed(#[serde(with = "record::one")] WireWrite),
    /// A write that the requester has already seen.
    Known(Dot),
}

/// Deserializers that limit the total size of each list, including nested lists.
pub(super) mod read {
    use super::{
        ENTRIES_MAX, PageWrite, Place, RUMOR_WRITES_MAX, Rumor, Runs, Seen, Vec, WRITERS_MAX, Writer,
        WriterContext, record,
    };
    use serde::{Deserialize, Deserializer};

    pub(super) fn rumors<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Rumor>, D::Error> {
        record::list::deserialize_upto(d, RUMOR_WRITES_MAX, |rumor: &Rumor| rumor.dots().count())
    }

    pub(in crate::store) fn seen<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(Writer, Seen)>, D::Error> {
        record::upto(d, WRITERS_MAX, |(_, seen): &(Writer, Seen)| seen.parts())
    }

    pub(super) fn context<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<WriterContext>, D::Error> {
        record::upto(d, WRITERS_MAX, |context: &WriterContext| context.seen.parts())
    }

    pub(super) fn entries<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(Place, Vec<PageWrite>)>, D::Error> {
        #[derive(Deserialize)]
        struct Entry(
            Place,
            #[serde(deserialize_with = "record::bounded::<ENTRIES_MAX, _, _>")] Vec<PageWrite>,
        );
        let entries = record::upto(d, ENTRIES_MAX, |Entry(_, item)| item.len())?;
        Ok(entries.into_iter().map(|Entry(place, item)| (place, item)).collect())
    }

    pub(super) fn others<'de, D: Deserializer<'de>>(d: D) -> Result<Option<Vec<(u32, Runs)>>, D::Error> {
        #[derive(Deserialize)]
        struct Others(#[serde(deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")] Vec<(u32, Runs)>);
        Ok(Option::deserialize(d)?.map(|Others(others)| others))
    }
}

/// The prefix of keys that are reserved for the nodes' internal use.
pub const RESERVED_PREFIX: &str = "rumormill:";

impl PageWrite {
    pub(super) fn missed<'a>(&'a self, place: &'a Place) -> Option<(&'a Place, &'a WireWrite)> {
        if let Self::Missed(sent) = self { Some((place, sent)) } else { None }
    }

    /// Returns the write if the requester is missing it.
    pub(super) fn into_missed(self) -> Option<WireWrite> {
        if let Self::Missed(sent) = self { Some(sent) } else { None }
    }

    /// Returns the dot of the write.
    pub(super) fn dot(&self) -> Dot {
        match self {
            Self::Missed(sent) => sent.dot,
            Self::Known(dot) => *dot,
        }
    }
}

impl Rumor {
    /// Returns the IDs of the writes that the receiver marks as seen when it applies this rumor.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.writes.iter().map(|write| write.dot).chain(self.passed.iter().copied())
    }

    /// Returns the IDs of the writes that this rumor supersedes.
    pub(super) fn superseded_dots(&self) -> Vec<Dot> {
        self.passed.iter().chain(&self.replaced).copied().collect()
    }

    /// Coalesces `other` into this rumor. The two may have arrived in either order.
    pub(super) fn join(&mut self, other: Self) {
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
        self.passed = sorted(all.iter().filter(|dot| !stands(dot)).copied().collect());
        self.replaced.extend(other.replaced);
        self.replaced.retain(|dot| !all.contains(dot));
        self.replaced = sorted(core::mem::take(&mut self.replaced));
        self.only_whole = true;
    }

    /// Subtracts `span` from the remaining TTL of each write.
    pub(super) fn age(&mut self, span: Duration) {
        for left in self.writes.iter_mut().filter_map(|sent| sent.left.as_mut()) {
            *left = Duration::from_micros(left.as_micros().saturating_sub(span.as_micros()));
        }
    }

    /// Returns mutable references to all write IDs in the rumor, so that the caller can translate their
    /// writer indexes.
    pub(super) fn dots_mut(&mut self) -> impl Iterator<Item = &mut Dot> {
        let writes = self.writes.iter_mut().map(|write| &mut write.dot);
        writes.chain(&mut self.passed).chain(&mut self.replaced)
    }
}

impl Delta {
    /// Returns `true` if the delta contains no rumors and no repair batch.
    pub fn is_empty(&self) -> bool {
        self.rumors.is_empty() && self.page.is_none()
    }

    /// Returns the writer, sequence number, entry key and content of each write in the delta.
    pub fn writes(&self) -> impl Iterator<Item = (&Writer, u32, &Place, &Content)> {
        let rumors =
            self.rumors.iter().flat_map(|rumor| rumor.writes.iter().map(|sent| (&rumor.place, sent)));
        let entries = self.page.iter().flat_map(|page| &page.entries);
        let listed = entries.flat_map(|(place, item)| item.iter().filter_map(move |item| item.missed(place)));
        rumors.chain(listed).filter_map(|(place, WireWrite { dot, content, .. })| {
            Some((self.writers.get(dot.writer as usize)?, dot.sequence, place, content))
        })
    }

    /// Returns `true` if the delta contains the given write, or accounts for it as seen or superseded.
    pub fn covers(&self, writer: &Writer, sequence: u32, place: &Place) -> bool {
        let Some(writer) = self.writers.iter().position(|other| other == writer) else { return false };
        let dot = Dot { writer: writer as u32, sequence };
        let at_place = self.rumors.iter().filter(|rumor| rumor.place == *place);
        let context = self.page.iter().flat_map(|page| &page.context);
        let mut context = context.filter(|context| context.writer == dot.writer);
        at_place.flat_map(Rumor::dots).any(|item| item == dot)
            || context.any(|context| context.seen.at(place.as_str()).contains(sequence))
    }

    /// Subtracts `span` from the remaining TTLs in all rumors.
    pub(super) fn age(&mut self, span: Duration) {
        self.rumors.iter_mut().for_each(|rumor| rumor.age(span));
    }

    /// Adds the rumors of `other` to this delta, and coalesces rumors for the same entry.
    pub fn join(&mut self, other: Self) {
        if self.is_empty() {
            *self = other;
            return;
        }
        let mut table: Map<Writer, u32> = self.writers.iter().cloned().zip(0..).collect();
        let ids: Vec<u32> = other
            .writers
            .into_iter()
            .map(|writer| {
                let next = table.len() as u32;
                let id = *table.or_insert_with(writer.clone(), || next);
                if id == next {
                    self.writers.push(writer);
                }
                id
            })
            .collect();
        for mut rumor in other.rumors {
            rumor.dots_mut().for_each(|dot| dot.writer = ids[dot.writer as usize]);
            match self.rumors.iter_mut().find(|waiting| waiting.place == rumor.place) {
                Some(waiting) => waiting.join(rumor),
                None => self.rumors.push(rumor),
            }
        }
    }

    /// Removes all references to the writers for which `is_kept` returns `false`. `is_kept` is called with an
    /// index into the delta's writer table.
    pub(super) fn retain_writers(&mut self, is_kept: impl Fn(u32) -> bool) {
        let is_kept = |dot: &Dot| is_kept(dot.writer);
        for rumor in &mut self.rumors {
            let before = rumor.passed.len() + rumor.replaced.len();
            rumor.writes.retain(|write| is_kept(&write.dot));
            rumor.passed.retain(is_kept);
            rumor.replaced.retain(is_kept);
            rumor.only_whole |= before != rumor.passed.len() + rumor.replaced.len();
        }
        self.rumors.retain(|rumor| !rumor.writes.is_empty());
        let Some(page) = &mut self.page else { return };
        let is_kept = |writer: u32| is_kept(&Dot { writer, sequence: 0 });
        page.context.retain(|context| is_kept(context.writer));
        page.others.iter_mut().for_each(|others| others.retain(|(writer, _)| is_kept(*writer)));
        page.entries.iter_mut().for_each(|(_, item)| item.retain(|item| is_kept(item.dot().writer)));
    }

    /// Removes all writes from the delta except those that the writer `only` made to keys outside
    /// `RESERVED_PREFIX`. This is used for senders that may submit only their own writes, such as browser
    /// clients.
    ///
    /// Such a sender may supersede the writes of other writers, but is not trusted to mark those writes as
    /// seen. Their IDs therefore move from `Rumor::passed` to `Rumor::replaced`.
    pub(super) fn restrict(&mut self, only: u32) {
        let is_free = |place: &Place| !place.key().starts_with(RESERVED_PREFIX);
        self.rumors.retain(|rumor| {
            is_free(&rumor.place) && rumor.writes.iter().all(|write| write.dot.writer == only)
        });
        for rumor in &mut self.rumors {
            let (own, others): (Vec<Dot>, Vec<Dot>) = rumor.passed.iter().partition(|dot| dot.writer == only);
            rumor.only_whole |= !others.is_empty();
            rumor.passed = own;
            rumor.replaced.extend(others);
        }
        if let Some(page) = &mut self.page {
            page.others = None;
            page.mends = false;
            let is_own =
                |item: &PageWrite| matches!(item, PageWrite::Missed(sent) if sent.dot.writer == only);
            page.entries.retain(|(place, item)| is_free(place) && item.iter().any(is_own));
        }
    }

    /// Replaces each index `i` into the delta's writer table with `ids[i]`, the receiver's local index for
    /// the same writer. Fails if an index is out of range.
    pub(super) fn renumber(&mut self, ids: &[u32]) -> Result<(), InvalidDelta> {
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
        let Some(page) = &mut self.page else { return Ok(()) };
        page.context.iter_mut().try_for_each(|context| renumber(&mut context.writer))?;
        page.others.iter_mut().flatten().try_for_each(|(writer, _)| renumber(writer))?;
        page.entries.iter_mut().flat_map(|(_, item)| item).try_for_each(|item| match item {
            PageWrite::Missed(sent) => renumber(&mut sent.dot.writer),
            PageWrite::Known(dot) => renumber(&mut dot.writer),
        })
    }

    /// Checks that every sequence number is in range, and that the content of every write matches the kind of
    /// its entry.
    pub(super) fn check(&self) -> Result<(), InvalidDelta> {
        let entries = self.page.iter().flat_map(|page| &page.entries);
        let item = entries.flat_map(|(place, item)| item.iter().filter_map(move |item| item.missed(place)));
        let rumors =
            self.rumors.iter().flat_map(|rumor| rumor.writes.iter().map(move |sent| (&rumor.place, sent)));
        for (place, sent) in rumors.chain(item) {
            if !place.accepts_content(&sent.content) {
                return Err(InvalidDelta("write does not match the kind of its entry"));
            }
        }
        let dots = self.rumors.iter().flat_map(|rumor| rumor.dots().chain(rumor.replaced.iter().copied()));
        let listed = self
            .page
            .iter()
            .flat_map(|page| &page.entries)
            .flat_map(|(_, item)| item.iter().map(PageWrite::dot));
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
    numbers: Map<u32, u32>,
}

impl WriterTable {
    /// Returns the position of `writer` in the table, and appends `writer` if it is absent. `id` is the
    /// store's local index for `writer`.
    pub(super) fn number(&mut self, id: u32, writer: &Writer) -> u32 {
        let Self { writers, numbers } = self;
        *numbers.or_insert_with(id, || {
            writers.push(writer.clone());
            writers.len() as u32 - 1
        })
    }
}

impl Place {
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
