//! The replicated store: a map of CRDTs that every node can write and whose replicas converge.
//!
//! All kinds of value share one rule: **a key holds the writes that no other write has superseded**, called
//! its live writes. A register returns the latest live write, and a multi-value register returns all live
//! writes. A set contains an element if a write that added the element is live. A counter is the sum of its
//! live *shares*, where a share is one writer's subtotal. A delete writes a tombstone.
//!
//! A *writer* is one start of one node. Its *writer ID* ([`Writer`]) consists of the node's name and
//! generation. Each write is identified by a *dot*, which is a writer ID and a sequence number. The *causal
//! context* is the set of dots that a replica has seen.

// This file defines the map and `Store::change_entry`, through which every modification goes. Read the other
// modules in this order: `runs` and `context` (the causal context), `entry_key` and `write` (entry keys and
// their writes), `entries` (the table that stores them), `delta` (the transfer format), `rumors` (broadcast
// of single writes), `repair` and `sync_request` (anti-entropy in batches), `edit` (local writes), `counter`,
// `expiry` (expiry and tombstone collection), `memory` (the memory estimate), `unconfirmed`, `estimates`,
// `expiry_queries`, `read`, `dependencies`, `save`, `replacement` and `facts`.
//
// The tests check these invariants after every step:
//
// 1. A write is stored under exactly one entry key, once.
// 2. The index by write ID maps exactly the live writes to their entry keys, and entry keys are in order.
// 3. `expiring_values` contains exactly the values with a TTL, `tombstones` the tombstones, and
//    `counter_tombstones` the counter tombstones, each with its expiry time. Estimated tombstones are in
//    `estimates` instead, which lists only stored writes.
// 4. Every live write is in the causal context or is unconfirmed.
// 5. `set_and_counter_totals`, `visible_value_count`, `key_and_value_bytes` and `permanent_values_hash`
//    match the entries, and no entry is empty.
// 6. The cached hash and write count of the causal context match the writes seen from each writer.

mod runs;
mod context;
mod json_form;
pub(crate) mod value;
mod small_str;
mod entry_key;
mod write;
mod sorted_list;
mod entries;
mod repair_items;
mod delta;
mod rumors;
mod replication;
mod sync_request;
mod repair;
mod deficit;
mod edit;
mod dependencies;
mod counter;
mod expiry;
mod facts;
mod unconfirmed;
mod unsorted_elements;
mod estimates;
mod expiry_queries;
mod limits;
mod memory;
mod read;
mod recorder;
mod replacement;
mod reserved_changes;
mod save;
#[cfg(test)]
mod tests;

pub use crate::state::key::{InvalidKey, KEY_BYTES_MAX, Key, Kind};
#[doc(hidden)]
pub use delta::RATE_PREFIX;
pub use delta::{Delta, RESERVED_PREFIX, SyncRequest};
pub use edit::{Addition, WriteError};
#[doc(hidden)]
pub use entry_key::EntryKey;
pub use facts::{ChangeCause, Fact, FactRecord};
pub(crate) use json_form::fields_as_written;
#[doc(hidden)]
pub use json_form::{JsonForm, to_compact_json};
pub use limits::Limits;
pub use read::{Entry, Reading};
#[doc(hidden)]
pub use recorder::{ChangeSource, KeyRange, Receipt, Recorder, RegisterChange, RegisterWrite, SentDelta};
#[doc(hidden)]
pub use reserved_changes::ChangeCursor;
#[doc(hidden)]
pub use runs::SEQUENCE_MAX;
pub use save::Saved;
pub(crate) use save::SyncRecord;
#[doc(hidden)]
pub use unconfirmed::DOUBTED_MAX;
pub use value::{InvalidValue, VALUE_BYTES_MAX, VALUE_DEPTH_MAX, Value};
#[doc(hidden)]
pub use write::{Content, Taken};

use crate::base::shared::Shared;
use crate::hash::{StateHash, part};
use crate::id::{Generation, NodeId, Writer};
use crate::state::hlc::{AHEAD_MAX, Hlc};
use crate::state::{self, Change};
use crate::time::{Duration, Instant};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use context::CausalContext;
use deficit::SyncDeficit;
use dependencies::RemovalDependencies;
use entries::Entries;
use estimates::Estimates;
use expiry_queries::ExpiryQueries;
use facts::FactLog;
use memory::MemoryUsage;
use recorder::Recording;
use repair::Repair;
use reserved_changes::ReservedChanges;
use rumors::Rumors;
use save::UnsavedChanges;
use sync_request::SentSyncRequests;
use unconfirmed::UnconfirmedWrites;
use write::{Confidence, Dot, NEVER, Write};

/// If the system clock jumps by at least this much, expiry times are saved to disk again. They are stored as
/// system time, so a jump makes the saved times wrong.
const CLOCK_STEP_MIN: Duration = Duration::from_secs(1);

/// The effect of a write or a merge on a store.
pub type Merged = state::Merged<Delta>;

/// One node's replica of the map.
///
/// Clones share their collections until one of them is modified, so the simulator can keep thousands of
/// snapshots.
///
/// # Examples
///
/// ```
/// use rumormill_core::store::Key;
/// use rumormill_core::{Generation, Instant, NodeId, State, Store};
///
/// let mut a = Store::new(NodeId::new("a")?, Generation(1));
/// let mut b = Store::new(NodeId::new("b")?, Generation(1));
/// let hits = Key::new("hits")?;
/// let now = Instant::ZERO;
///
/// // Each replica increments the counter concurrently, and then merges the other's update.
/// let from_a = a.increment(&hits, 2, None, now)?.1.news.expect("a write produces an update");
/// let from_b = b.increment(&hits, 3, None, now)?.1.news.expect("a write produces an update");
/// a.merge(from_b.delta, None, now)?;
/// b.merge(from_a.delta, None, now)?;
/// assert_eq!((a.counter(&hits), b.counter(&hits)), (Some(5), Some(5)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone)]
pub struct Store {
    limits: Limits,
    /// Index in `context` of the writer ID under which this store makes its own writes.
    own_writer_index: u32,
    /// Sequence number of the last local write.
    last_own_sequence: u32,
    clock: Hlc,
    /// The latest monotonic time that the caller has passed in.
    now: Instant,
    /// Offset of the system clock from `now`, in microseconds. It changes when the system clock is stepped.
    wall_clock_offset_us: i64,
    context: Shared<CausalContext>,
    entries: Shared<Entries>,
    /// Values with a TTL, ordered by expiry time.
    expiring_values: Shared<BTreeSet<(Instant, Dot)>>,
    /// Tombstones, ordered by the time at which they may be collected.
    tombstones: Shared<BTreeSet<(Instant, Dot)>>,
    /// Tombstones of deleted counters, ordered by the time at which they may be collected. Unlike ordinary
    /// tombstones, they must not be collected early.
    counter_tombstones: Shared<BTreeSet<(Instant, Dot)>>,
    /// Entry keys of this node's counter subtotals that a peer has deleted.
    /// `Store::acknowledge_subtotal_deletes` acknowledges these deletes after the current message has been
    /// merged.
    own_subtotals_deleted_by_peers: Vec<EntryKey>,
    /// The element count of each set and the sum of each counter, by entry key prefix.
    set_and_counter_totals: Shared<BTreeMap<Arc<str>, SetOrCounterTotals>>,
    unsorted_elements: unsorted_elements::UnsortedElements,
    /// Number of values that are visible to reads. A whole set or counter counts as one value.
    visible_value_count: usize,
    /// Total size of the entry keys and values, in bytes.
    key_and_value_bytes: usize,
    memory: MemoryUsage,
    /// Hash of all values without a TTL.
    permanent_values_hash: StateHash,
    rumors: Rumors,
    recording: Recording,
    reserved_changes: Shared<ReservedChanges>,
    sent_requests: SentSyncRequests,
    repair: Repair,
    first_sync_deficit: SyncDeficit,
    removals: RemovalDependencies,
    unsaved: UnsavedChanges,
    annotation: Vec<u8>,
    sync_record: Option<SyncRecord>,
    cluster_record: Vec<u8>,
    unconfirmed: UnconfirmedWrites,
    estimates: Estimates,
    expiry_queries: ExpiryQueries,
    /// The recent facts, if they are recorded.
    fact_log: Option<Box<FactLog>>,
}

/// Cached totals of one counter or set. Each set element and each writer's counter subtotal is a separate
/// entry, so computing these totals would need a scan.
#[derive(Debug, Clone, Default)]
struct SetOrCounterTotals {
    /// Number of visible elements in a set, or of visible per-writer subtotals in a counter.
    visible_entry_count: u32,
    /// The value of a counter.
    counter_value: i128,
}

/// A summary of what one entry contributes to the value of its key. Comparing the summaries from before and
/// after a write shows whether readers can see a change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct VisibleValue {
    is_visible: bool,
    /// The amount that the entry adds to its counter, or 0 if it does not belong to a counter.
    counter_contribution: i64,
    /// Hash of the writes that a read returns.
    hash: u64,
    /// Whether the entry is a register whose winning write has a TTL.
    has_ttl: bool,
}

impl VisibleValue {
    /// Returns the ID of a register's winning write.
    fn winning_write_id(self) -> Option<u64> {
        self.is_visible.then_some(self.hash)
    }
}

impl Store {
    /// Creates an empty store that writes under the writer ID formed by `node` and `generation`.
    ///
    /// The node must never have written in this generation. Writes are identified by writer ID and sequence
    /// number, so a new generation for every start keeps them unique, even if the node starts from an old
    /// copy of its disk.
    pub fn new(node: NodeId, generation: Generation) -> Self {
        Self::with_limits(Writer { node, generation }, Limits::default())
    }

    /// Creates an empty store with custom limits. See [`Store::new`].
    pub fn with_limits(writer: Writer, limits: Limits) -> Self {
        let mut context = CausalContext::default();
        let own = context.intern_writer(&writer);
        let mut unconfirmed = UnconfirmedWrites::default();
        unconfirmed.restart_tracking_own_writes(own, 1);
        Self {
            limits,
            own_writer_index: own,
            last_own_sequence: 0,
            clock: Hlc::default(),
            now: Instant::ZERO,
            wall_clock_offset_us: 0,
            context: Shared::new(context),
            entries: Shared::default(),
            expiring_values: Shared::default(),
            tombstones: Shared::default(),
            counter_tombstones: Shared::default(),
            own_subtotals_deleted_by_peers: Vec::new(),
            set_and_counter_totals: Shared::default(),
            unsorted_elements: Default::default(),
            visible_value_count: 0,
            key_and_value_bytes: 0,
            memory: MemoryUsage::default(),
            permanent_values_hash: StateHash::default(),
            rumors: Rumors::default(),
            recording: Recording::default(),
            reserved_changes: Shared::default(),
            sent_requests: SentSyncRequests::default(),
            repair: Repair::default(),
            first_sync_deficit: SyncDeficit::default(),
            removals: RemovalDependencies::default(),
            unsaved: UnsavedChanges::default(),
            annotation: Vec::new(),
            sync_record: None,
            cluster_record: Vec::new(),
            unconfirmed,
            estimates: Estimates::default(),
            expiry_queries: ExpiryQueries::default(),
            fact_log: None,
        }
    }

    /// Returns the writer ID (node name and generation) under which this store makes its own writes.
    pub fn writer(&self) -> &Writer {
        &self.context.get(self.own_writer_index).writer
    }

    /// Returns the total size of all keys and values, in bytes.
    ///
    /// A key counts once for each of its concurrent values, set elements or per-writer counter subtotals.
    /// Tombstones do not count. Bookkeeping is not included either, so a store of small values uses many
    /// times this much memory; see [`Store::memory`].
    pub fn bytes(&self) -> usize {
        self.key_and_value_bytes
    }

    /// Returns the number of tombstones.
    pub fn tombstone_count(&self) -> usize {
        self.tombstones.len() + self.counter_tombstones.len() + self.estimates.tombstones.len()
    }

    /// Converts a monotonic instant to Unix time, using the current offset of the system clock.
    pub fn unix(&self, at: Instant) -> Instant {
        Instant::from_micros(at.as_micros().saturating_add_signed(self.wall_clock_offset_us))
    }

    /// Records the current system time, `unix`.
    ///
    /// System time is used for write timestamps, and to expire values that were loaded from disk until a peer
    /// reports their remaining TTL. All other timing uses the monotonic clock.
    pub(crate) fn set_wall_clock(&mut self, unix: Instant, now: Instant) {
        self.advance_time(now);
        let ahead = unix.as_micros().wrapping_sub(now.as_micros()).cast_signed();
        let by = core::mem::replace(&mut self.wall_clock_offset_us, ahead).abs_diff(ahead);
        self.report_clock_step();
        self.recompute_expiries();
        if by > AHEAD_MAX.as_micros() {
            self.renew_protected_estimates();
        }
        if by >= CLOCK_STEP_MIN.as_micros() {
            // Expiry times are stored on disk as system time, so the clock jump has made them wrong. Mark
            // every value with a TTL to be saved again.
            let ends = self.expiring_values.iter().filter_map(|(_, dot)| self.entries.entry_key_of(*dot));
            ends.for_each(|entry_key| self.unsaved.note_entry_changed(entry_key));
        }
    }

    /// Advances the monotonic time. An earlier time is ignored.
    fn advance_time(&mut self, now: Instant) {
        self.now = self.now.max(now);
    }

    /// Returns the writes stored under the entry key `entry_key`. Superseded writes are not stored.
    fn entry(&self, entry_key: &EntryKey) -> &[Write] {
        self.entries.get(entry_key)
    }

    /// Updates the entry at `entry_key`: removes the writes whose IDs are in `gone`, and adds the writes in
    /// `more`. No write may be in both lists. Every addition or removal of a stored write goes through this
    /// function.
    fn change_entry(&mut self, entry_key: &EntryKey, gone: &[Dot], more: Vec<Write>) -> Option<Change> {
        let (cause, causing_write) = facts::cause_of(&more);
        self.change_entry_with_cause(entry_key, gone, more, cause, causing_write)
    }

    /// Like `change_entry`, with the cause that the facts report.
    fn change_entry_with_cause(
        &mut self,
        entry_key: &EntryKey,
        gone: &[Dot],
        more: Vec<Write>,
        cause: ChangeCause,
        causing_write: Option<Dot>,
    ) -> Option<Change> {
        self.unsaved.note_entry_changed(entry_key);
        self.log_change_if_reserved(entry_key);
        more.iter().for_each(|write| self.track_added_write(entry_key, write));
        let kind = entry_key.kind();
        let recorded = self.recording.capture_change(entry_key, &more);
        let visible = |entry: &[Write]| read::visible_value(kind, entry, &self.context);
        let (removed, before, after) = self.entries.replace_writes(entry_key, gone, more, visible);
        removed.iter().for_each(|write| self.track_removed_write(entry_key, write));
        let len = self.visible_value_count;
        self.update_value_totals(entry_key, before, after);
        if before.has_ttl != after.has_ttl {
            self.report_unrecorded_create_or_delete(entry_key, after.has_ttl);
        } else if kind != Kind::Register && self.visible_value_count != len {
            self.report_unrecorded_create_or_delete(entry_key, self.visible_value_count > len);
        }
        if let Some(recorded) = recorded {
            self.report_change_to_recorder(entry_key, recorded, &removed, before, after);
        }
        if before == after {
            return None;
        }
        let change = Change { key: Key::from_validated(entry_key.key()), kind };
        self.record_change_fact(&change, cause, causing_write);
        Some(change)
    }

    /// Filters the writes in `received`, keeping those that may be stored under the entry key `entry_key`.
    ///
    /// A write ID (dot) can belong to only one entry. If a faulty peer uses the same dot in two entries, the
    /// entry with the smaller key keeps the write, so that all replicas make the same choice.
    fn resolve_dot_conflicts<W>(
        &mut self,
        entry_key: &EntryKey,
        received: &mut Vec<W>,
        dot: fn(&W) -> Dot,
        changes: &mut Vec<Change>,
    ) {
        let are_several = received.len() > 1;
        let mut met = BTreeSet::new();
        received.retain(|write| {
            let dot = dot(write);
            match self.entries.entry_key_of(dot).cloned() {
                None => !are_several || met.insert(dot),
                Some(other) => {
                    let is_lesser = *entry_key < other;
                    if other != *entry_key {
                        // Two entries use the same write ID, and both may already be on disk. Mark the entry
                        // with the larger key as changed, so that the next save removes its copy of the
                        // write.
                        self.unsaved.mark_unsaved(if is_lesser { &other } else { entry_key });
                    }
                    if is_lesser {
                        changes.extend(self.change_entry(&other, &[dot], Vec::new()));
                        met.insert(dot);
                    }
                    is_lesser
                }
            }
        });
    }

    fn track_added_write(&mut self, entry_key: &EntryKey, write: &Write) {
        self.key_and_value_bytes += write.key_and_value_bytes(entry_key);
        self.memory.add(entry_key, write);
        self.unsorted_elements.on_write_added(entry_key);
        if let Content::Taken(_) = write.content {
            self.counter_tombstones.insert((write.expires_at, write.dot));
        } else if write.content.is_delete() && self.estimates.contains(entry_key, write.dot) {
            self.estimates.tombstones.insert((write.expires_at, write.dot));
        } else if write.content.is_delete() {
            self.tombstones.insert((write.expires_at, write.dot));
        } else if write.expires_at != NEVER {
            self.expiring_values.insert((write.expires_at, write.dot));
        }
        self.toggle_in_values_hash(entry_key, write);
    }

    fn toggle_in_values_hash(&mut self, entry_key: &EntryKey, write: &Write) {
        if !write.content.is_delete() && write.expires_at == NEVER {
            self.permanent_values_hash.toggle(part(entry_key.as_str(), &[self.context.hash_dot(write.dot)]));
        }
    }

    fn track_removed_write(&mut self, entry_key: &EntryKey, write: &Write) {
        self.key_and_value_bytes -= write.key_and_value_bytes(entry_key);
        self.memory.remove(entry_key, write);
        self.unsorted_elements.on_write_removed(entry_key);
        if let Content::Taken(_) = write.content {
            self.counter_tombstones.remove(&(write.expires_at, write.dot));
        } else if write.content.is_delete() {
            self.tombstones.remove(&(write.expires_at, write.dot));
            self.estimates.tombstones.remove(&(write.expires_at, write.dot));
        } else if write.expires_at != NEVER {
            self.expiring_values.remove(&(write.expires_at, write.dot));
            self.unconfirmed.on_write_removed(write.dot);
        }
        self.estimates.set(entry_key, write.dot, Confidence::Measured);
        self.toggle_in_values_hash(entry_key, write);
    }

    /// Updates the number of values and the totals of sets and counters.
    fn update_value_totals(&mut self, entry_key: &EntryKey, before: VisibleValue, after: VisibleValue) {
        if matches!(entry_key.kind(), Kind::Register | Kind::MultiValue) {
            self.visible_value_count =
                self.visible_value_count + usize::from(after.is_visible) - usize::from(before.is_visible);
            return;
        }
        if before == after {
            return;
        }
        let groups = &mut *self.set_and_counter_totals;
        if !groups.contains_key(entry_key.key_and_kind_prefix()) {
            groups.insert(entry_key.key_and_kind_prefix().into(), SetOrCounterTotals::default());
            self.memory.add_set_or_counter(entry_key.key_and_kind_prefix());
            self.visible_value_count += 1;
        }
        let group = groups.get_mut(entry_key.key_and_kind_prefix()).expect("the group was just inserted");
        group.visible_entry_count =
            group.visible_entry_count + u32::from(after.is_visible) - u32::from(before.is_visible);
        group.counter_value +=
            i128::from(after.counter_contribution) - i128::from(before.counter_contribution);
        if group.visible_entry_count == 0 {
            groups.remove(entry_key.key_and_kind_prefix());
            self.memory.remove_set_or_counter(entry_key.key_and_kind_prefix());
            self.visible_value_count -= 1;
        }
    }
}
