//! An independent record of all writes and of the nodes that have seen them.
//!
//! A write is recorded when a node accepts it, together with its causal context: the writes that the node had
//! seen at that time. The expected contents of any store then follow from the set of writes that it has seen,
//! regardless of how the store is implemented.

use super::bits::BitSet;
use crate::scenario::Act;
use crate::sim::Sim;
use rumormill_core::Hlc;
use rumormill_core::state::Version;
use rumormill_core::store::{EntryKey, Key, Kind, Reading, Store, Value};
use rumormill_core::{Generation, Instant, State, Writer};
use std::collections::{BTreeMap, BTreeSet};

/// What a write did to the register, counter or set element that it targeted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WriteEffect {
    /// A value was written to a register.
    Wrote {
        value: Value,
        stamp: Option<Hlc>,
        /// Expiry time in simulated time, if the value has a TTL.
        ends: Option<Instant>,
    },
    /// A register, counter or set element was deleted. This removes only the writes that the deleting node
    /// had seen.
    Deleted,
    /// An element was added to a set.
    Added,
    /// A counter was incremented by this amount.
    Counted(i64),
}

/// Identifies a write by its writer and sequence number.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dot {
    pub(crate) writer: Writer,
    pub(crate) sequence: u32,
}

/// An accepted write.
#[derive(Debug, Clone)]
pub(crate) struct AcceptedWrite {
    pub(crate) writer_node: u32,
    pub(crate) accepted_at: Instant,
    pub(crate) dot: Dot,
    /// Identifies the store entry that the write changed. A counter or a set consists of several entries, so
    /// deleting one produces a separate write for each entry.
    pub(crate) entry_key: EntryKey,
    pub(crate) effect: WriteEffect,
    /// The causal context: ledger indices of the writes to the same key that the writer had seen.
    pub(crate) causal_context: BitSet,
    /// Ledger indices of the tombstones and expired values in the causal context that the writer may have purged.
    /// A purged entry is left out of the causal context that is sent to peers, so this write does not
    /// explicitly supersede it. The same holds for a later write whose writer knew of the entry only through
    /// this write.
    pub(crate) collected_tombstones: BitSet,
}

/// The writes that one node has seen.
#[derive(Debug, Clone, Default)]
struct NodeWrites {
    /// The writes that the node's store currently reports as seen.
    seen_writes: BitSet,
    /// The writes that the node must still have: all that it has seen since it last lost its data.
    writes_to_retain: BitSet,
    unseen_write_indices: Vec<u32>,
    store_version: Version,
    generation: Generation,
}

#[derive(Debug, Default)]
pub(crate) struct WriteLedger {
    writes: Vec<AcceptedWrite>,
    write_indices_by_key: BTreeMap<Key, Vec<u32>>,
    last_sequence_by_writer: BTreeMap<Writer, u32>,
    seen_writes_by_node: Vec<NodeWrites>,
    /// Keys that have ever had a value with a TTL.
    keys_with_ttl: BTreeSet<Key>,
    /// Keys whose values the ledger cannot predict, because it does not record the commits of rollouts.
    rollout_keys: BTreeSet<Key>,
}

/// The node and key of a write action, and the node's last sequence number before the action is applied.
#[derive(Debug)]
pub(crate) struct PendingWrite {
    node: u32,
    key: Key,
    sequence_before_write: u32,
}

impl WriteLedger {
    pub(crate) fn new(nodes: u32) -> Self {
        Self { seen_writes_by_node: vec![NodeWrites::default(); nodes as usize], ..Self::default() }
    }

    pub(crate) fn writes(&self) -> &[AcceptedWrite] {
        &self.writes
    }

    /// Returns each key with the indices of its writes, in the order in which they were accepted.
    pub(crate) fn write_indices_by_modelled_key(&self) -> impl Iterator<Item = (&Key, &[u32])> {
        let modelled = self.write_indices_by_key.iter().filter(|(key, _)| !self.rollout_keys.contains(key));
        modelled.map(|(key, writes)| (key, writes.as_slice()))
    }

    /// Omits the key of a rollout from `write_indices_by_modelled_key`.
    pub(crate) fn exclude_from_model(&mut self, key: &Key) {
        self.rollout_keys.insert(key.clone());
    }

    /// Returns the writes that a node's store reports as seen.
    pub(crate) fn seen_writes(&self, node: u32) -> &BitSet {
        &self.seen_writes_by_node[node as usize].seen_writes
    }

    /// Returns all writes that a node has seen since it last lost its data.
    pub(crate) fn writes_to_retain(&self, node: u32) -> &BitSet {
        &self.seen_writes_by_node[node as usize].writes_to_retain
    }

    /// Returns `true` if the key has ever had a value with a TTL.
    pub(crate) fn has_had_ttl(&self, key: &Key) -> bool {
        let expiring_prefixes = ["rumormill:rollout:report:", "rumormill:rollout:timer:"];
        self.keys_with_ttl.contains(key)
            || expiring_prefixes.iter().any(|prefix| key.as_str().starts_with(prefix))
    }

    /// Returns `true` if any write had a TTL.
    pub(crate) fn has_keys_with_ttl(&self) -> bool {
        !self.keys_with_ttl.is_empty()
    }

    /// Captures the sequence number of the writing node before an action is applied, so that
    /// `record_accepted_writes` can identify the new writes.
    ///
    /// Returns `None` unless the action is a write on a running node.
    pub(crate) fn capture_pending_write(&self, act: &Act, sim: &Sim) -> Option<PendingWrite> {
        let (node, key) = act.write_target()?;
        let store = sim.node(node).engine?.state();
        let key = Key::new(key).ok()?;
        Some(PendingWrite { node, sequence_before_write: store.sequence(), key })
    }

    /// Records the writes that an accepted action produced. Returns an error if a sequence number is invalid.
    pub(crate) fn record_accepted_writes(
        &mut self,
        before: PendingWrite,
        act: &Act,
        sim: &Sim,
    ) -> Result<(), String> {
        let PendingWrite { node, key, sequence_before_write } = before;
        let Some(engine) = sim.node(node).engine else { return Ok(()) };
        let store = engine.state();
        // This range can be empty, because removing an absent element or deleting an absent key produces no
        // write.
        for sequence in sequence_before_write + 1..=store.sequence() {
            let dot = Dot { writer: store.writer().clone(), sequence };
            self.advance_writer_sequence(&dot)?;
            let Some(entry_key) = store.place(&dot.writer, sequence).cloned() else {
                return Err(format!("write {sequence} of {} has no entry in the store", dot.writer.node));
            };
            let (seen, collected_tombstones) = Default::default();
            let Some(effect) = effect_of(act, store, &key, sim.now()) else { continue };
            self.record_write(
                AcceptedWrite {
                    writer_node: node,
                    accepted_at: sim.now(),
                    dot,
                    entry_key,
                    effect,
                    causal_context: seen,
                    collected_tombstones,
                },
                &key,
                store,
            );
        }
        self.update_seen_writes(node, sim)
    }

    /// Updates the set of writes that a node has seen. Returns an error if its store regressed without a
    /// restart.
    pub(crate) fn update_seen_writes(&mut self, node: u32, sim: &Sim) -> Result<(), String> {
        let Some(engine) = sim.node(node).engine else { return Ok(()) };
        let store = engine.state();
        let node_writes = &mut self.seen_writes_by_node[node as usize];
        let version = store.version();
        if store.writer().generation != node_writes.generation {
            // A node that restarted with its data must still have all writes that it had before. `data_since`
            // detects whether it lost its data in any restart since the previous check, as there may have
            // been several.
            let has_kept = sim.node(node).data_since <= node_writes.generation;
            let mut writes_to_retain =
                if has_kept { core::mem::take(&mut node_writes.writes_to_retain) } else { BitSet::default() };
            if let Some(promised) = sim.node(node).promised {
                // After a power failure, only committed writes must survive.
                let on_disk = |AcceptedWrite { dot, entry_key, .. }: &AcceptedWrite| {
                    promised.has_seen(&dot.writer, dot.sequence, entry_key)
                };
                writes_to_retain = (0..self.writes.len()).filter(|at| on_disk(&self.writes[*at])).collect();
            }
            *node_writes = NodeWrites {
                generation: store.writer().generation,
                writes_to_retain,
                ..NodeWrites::default()
            };
            node_writes.unseen_write_indices = (0..self.writes.len() as u32).collect();
        } else if version == node_writes.store_version {
            return Ok(());
        } else if version.writes < node_writes.store_version.writes {
            let node = sim.node(node).id;
            let before = node_writes.store_version.writes;
            let now = version.writes;
            return Err(format!("the contiguous writes seen by {node} dropped from {before} to {now}"));
        }
        node_writes.store_version = version;
        let NodeWrites { seen_writes, writes_to_retain, unseen_write_indices, .. } = node_writes;
        unseen_write_indices.retain(|&at| {
            let AcceptedWrite { dot: Dot { writer, sequence }, entry_key, .. } = &self.writes[at as usize];
            let seen = store.has_seen(writer, *sequence, entry_key);
            if seen {
                seen_writes.insert(at as usize);
                writes_to_retain.insert(at as usize);
            }
            !seen
        });
        Ok(())
    }

    /// Describes a write for use in a violation message.
    pub(crate) fn describe_write(&self, at: usize, sim: &Sim) -> String {
        let Some(write) = self.writes.get(at) else { return "a write".into() };
        let key = self.write_indices_by_key.iter().find(|(_, writes)| writes.contains(&(at as u32)));
        let key = key.map_or("?", |(key, _)| key.as_str());
        let element = write.entry_key.element().map(|element| format!(" of {element:?}")).unwrap_or_default();
        let effect = match &write.effect {
            WriteEffect::Wrote { value, .. } => format!("write of {value:?} to"),
            WriteEffect::Deleted => format!("delete{element} in"),
            WriteEffect::Added => format!("add{element} to"),
            WriteEffect::Counted(by) => format!("increment by {by} of"),
        };
        let node = sim.node(write.writer_node).id;
        let at = write.accepted_at.since(Instant::ZERO);
        format!(
            "the {effect} the {} '{key}' on {node} at {at} (sequence number {})",
            write.entry_key.kind(),
            write.dot.sequence
        )
    }

    fn advance_writer_sequence(&mut self, dot: &Dot) -> Result<(), String> {
        let last = self.last_sequence_by_writer.entry(dot.writer.clone()).or_default();
        if dot.sequence <= *last {
            return Err(format!("{} used sequence number {} after {last}", dot.writer.node, dot.sequence));
        }
        *last = dot.sequence;
        Ok(())
    }

    fn record_write(&mut self, mut write: AcceptedWrite, key: &Key, store: &Store) {
        let at = self.writes.len();
        let writes = self.write_indices_by_key.entry(key.clone()).or_default();
        let seen_writes = &self.seen_writes_by_node[write.writer_node as usize].seen_writes;
        for &other in writes.iter().filter(|&&other| seen_writes.contains(other as usize)) {
            write.causal_context.insert(other as usize);
            let other = &self.writes[other as usize];
            // A store entry tracks the highest sequence number seen per writer. A new write therefore also
            // inherits the causal context of the earlier writes to its entry. Counters are the exception: a
            // delete removes only the totals that the deleting node had.
            if write.entry_key.kind() != Kind::Counter && other.entry_key == write.entry_key {
                write.causal_context.insert_all(&other.causal_context);
                write.collected_tombstones.insert_all(&other.collected_tombstones);
            }
        }
        write.collected_tombstones.remove_all(seen_writes);
        for &other in writes.iter().filter(|&&other| write.causal_context.contains(other as usize)) {
            let AcceptedWrite { dot, effect, .. } = &self.writes[other as usize];
            let is_collectable =
                matches!(effect, WriteEffect::Deleted | WriteEffect::Wrote { ends: Some(_), .. });
            if is_collectable && store.purged(&dot.writer) >= dot.sequence {
                write.collected_tombstones.insert(other as usize);
            }
        }
        writes.push(at as u32);
        if matches!(write.effect, WriteEffect::Wrote { ends: Some(_), .. }) {
            self.keys_with_ttl.insert(key.clone());
        }
        self.writes.push(write);
        for node_writes in &mut self.seen_writes_by_node {
            node_writes.unseen_write_indices.push(at as u32);
        }
    }
}

/// Returns the effect of an accepted write action.
fn effect_of(act: &Act, store: &Store, key: &Key, now: Instant) -> Option<WriteEffect> {
    let wrote =
        |value, stamp, ends| Some(WriteEffect::Wrote { value: Value::json(value).ok()?, stamp, ends });
    match act {
        Act::Set { value, .. } => wrote(value, register_timestamp(store, key), None),
        Act::SetFor { value, ttl_us, .. } => {
            wrote(value, register_timestamp(store, key), Some(now + *ttl_us))
        }
        Act::Put { value, .. } => wrote(value, None, None),
        Act::Increment { by, .. } => Some(WriteEffect::Counted(*by)),
        Act::Add { .. } => Some(WriteEffect::Added),
        _ => Some(WriteEffect::Deleted),
    }
}

/// Returns the timestamp of a register that was just written locally. The new value is readable unless it
/// expired immediately.
fn register_timestamp(store: &Store, key: &Key) -> Option<Hlc> {
    store.get(key).find_map(|reading| match reading {
        Reading::Register { stamp, .. } => Some(stamp),
        _ => None,
    })
}
