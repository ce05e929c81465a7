//! An epoch, and the rule that decides which data is old.

use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_core::hash::part;
use rumormill_core::{Engine, Instant, NodeId, Store, Writer};
use serde::{Deserialize, Serialize};
use std::io;

/// Number of a store's oldest writers that identify its data. With several, a node that has missed one still has another.
const WRITERS_PER_STORE: usize = 8;

/// Maximum length of each list in an epoch.
const LIST_MAX: usize = 512;

/// An epoch never changes. Its JSON is part of the wire protocol and of the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Epoch {
    /// Never 0, which means "no epoch" in a handshake.
    pub(super) id: u32,
    /// The start of the oldest process that had written to the cluster, or else the time of the restore, in milliseconds
    /// since the Unix epoch. It also orders epochs.
    born_ms: u64,
    /// The time of the restore, in the same unit.
    pub(super) restored_ms: u64,
    /// The node that ran the restore.
    founder: NodeId,
    /// The [hashes](process_hash) of the founder and of the oldest writers in its store.
    anchors: Vec<u32>,
    /// The hashes of the members that started before `born_ms`. Their first writes may not have reached the founder.
    early_members: Vec<u32>,
    /// The hashes of the oldest writers of the clusters that an operator has joined to this one.
    joined: Vec<u32>,
}

/// Fails if a store's annotation is neither empty nor an epoch. Without its epoch, a node would admit old data.
pub(crate) fn check_stored_epoch(annotation: &[u8]) -> io::Result<()> {
    if annotation.is_empty() {
        return Ok(());
    }
    match serde_json::from_slice::<Epoch>(annotation) {
        Ok(_) => Ok(()),
        Err(error) => Err(io::Error::other(format!(
            "failed to read the record of the cluster's restore: {error}; run the version that wrote the data, or move the \
             data away so that the node fetches its state from its peers"
        ))),
    }
}

impl Epoch {
    /// Returns the epoch of a store that has passed [`check_stored_epoch`].
    pub(super) fn load(store: &Store) -> Option<Self> {
        serde_json::from_slice(store.annotation()).ok()
    }

    pub(super) fn save(&self, engine: &mut Engine<Store>) {
        engine.set_store_annotation(serde_json::to_vec(self).expect("an epoch always encodes"));
        engine.set_epoch_id(self.id);
    }

    /// Returns the epoch that a restore on this node begins.
    pub(super) fn begin(previous: Option<&Self>, engine: &Engine<Store>, now: Instant) -> Self {
        let store = engine.state();
        let restored_ms = store.unix(now).as_micros() / 1_000;
        let oldest = oldest_writers(store);
        let born_ms = oldest.first().map_or(restored_ms, |writer| started_ms(writer));
        let born_ms = born_ms.max(previous.map_or(0, |previous| previous.born_ms.saturating_add(1)));
        let early_members = engine.members().iter().filter(|member| member.generation.0 < born_ms);
        Self {
            id: to_id(part(engine.id().as_str(), &[store.writer().generation.0, now.as_micros()])),
            born_ms,
            restored_ms,
            founder: engine.id().clone(),
            anchors: oldest.into_iter().chain([store.writer()]).map(writer_hash).collect(),
            early_members: early_members
                .take(LIST_MAX)
                .map(|member| process_hash(&member.id, member.generation.0))
                .collect(),
            joined: Vec::new(),
        }
    }

    /// Returns a later epoch that also admits the nodes that share writes with `store`.
    pub(super) fn extended_to(&self, store: &Store) -> Self {
        let mut joined: Vec<u32> = oldest_writers(store).into_iter().map(writer_hash).collect();
        joined.extend(&self.joined);
        joined.truncate(LIST_MAX);
        let id = to_id(part("joined", &[u64::from(self.id), store.writer().generation.0]));
        Self { id, joined, ..self.clone() }
    }

    pub(super) fn is_later_than(&self, other: Option<&Self>) -> bool {
        let rank = |epoch: &Self| (epoch.born_ms, epoch.joined.len(), epoch.id);
        other.is_none_or(|other| rank(self) > rank(other))
    }

    /// Returns `true` if the store has data of this epoch's cluster, and has not merely been offered the epoch.
    pub(super) fn is_anchored_in(&self, store: &Store) -> bool {
        store.seen_writers().any(|writer| self.anchors.contains(&writer_hash(writer)))
    }

    /// Returns `true` if some of the store's data may be from a cluster that this epoch's cluster has replaced. `own` is the
    /// store's epoch.
    pub(super) fn finds_data_old(&self, store: &Store, own: Option<&Self>) -> bool {
        let extends_own =
            own.is_some_and(|own| own.restored_ms == self.restored_ms && own.anchors == self.anchors);
        if extends_own || store.seen_writers().any(|writer| self.joined.contains(&writer_hash(writer))) {
            return false;
        }
        let mut earlier_writers: Vec<&Writer> = store.seen_writers().collect();
        earlier_writers.retain(|writer| self.is_preceded_by(writer));
        if earlier_writers.is_empty() {
            return false;
        }
        // A write in common is not enough, because a rebuilt node can meet an old one before it learns of the restore. It
        // excuses only the processes that merely started early, and first wrote during a partition.
        !(self.is_anchored_in(store)
            && earlier_writers.into_iter().all(|writer| self.has_written_only_since_birth(writer, store)))
    }

    /// Returns `true` if `writer` started before the cluster's birth, and was not one of its members.
    pub(super) fn is_preceded_by(&self, writer: &Writer) -> bool {
        started_ms(writer) < self.born_ms && !self.early_members.contains(&writer_hash(writer))
    }

    /// Returns `true` if `writer` has live writes to registers, and none from before the cluster's birth. Other writes have no
    /// timestamp.
    fn has_written_only_since_birth(&self, writer: &Writer, store: &Store) -> bool {
        let writes = store.register_writes_from("").filter(|(_, write)| write.writer == writer);
        let earliest_us = writes.map(|(_, write)| write.stamp_us).min();
        earliest_us.is_some_and(|earliest_us| earliest_us / 1_000 >= self.born_ms)
    }

    /// Returns `true` if `store` has writes under the name of the founder or of `peer`. A rebuilt cluster usually keeps its names.
    pub(super) fn shares_names_with(&self, peer: &NodeId, store: &Store) -> bool {
        store.seen_writers().any(|writer| writer.node == self.founder || writer.node == *peer)
    }
}

fn oldest_writers(store: &Store) -> Vec<&Writer> {
    let mut writers: Vec<&Writer> = store.seen_writers().collect();
    writers.sort_by_key(|writer| writer.generation);
    writers.truncate(WRITERS_PER_STORE);
    writers
}

fn started_ms(writer: &Writer) -> u64 {
    writer.generation.0 >> WRITER_RANDOM_BITS
}

fn writer_hash(writer: &Writer) -> u32 {
    process_hash(&writer.node, started_ms(writer))
}

/// Identifies one start of one node.
fn process_hash(node: &NodeId, started_ms: u64) -> u32 {
    part(node.as_str(), &[started_ms]) as u32
}

fn to_id(hash: u64) -> u32 {
    (hash as u32).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_epoch_is_an_error_and_not_an_absent_one() {
        assert!(check_stored_epoch(b"").is_ok());
        let error = check_stored_epoch(br#"{"id": "of a later version"}"#).unwrap_err();
        assert!(
            error.to_string().starts_with("failed to read the record of the cluster's restore"),
            "{error}"
        );
    }
}
