//! The items of the lists in sync requests and repair batches.
//!
//! The wire format requires each struct to be encoded as a tuple, which is an array in JSON.

use super::context::SeenSequences;
use super::entry_key::EntryKey;
use super::runs::SequenceSet;
use super::write::{Dot, WireWrite};
use crate::base::record;
use crate::id::Writer;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize, Serializer};

/// The sequence numbers that a store has seen from one writer.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "(Writer, SeenSequences)")]
pub(super) struct SeenFromWriter {
    pub(super) writer: Writer,
    pub(super) seen: SeenSequences,
}

impl From<(Writer, SeenSequences)> for SeenFromWriter {
    fn from((writer, seen): (Writer, SeenSequences)) -> Self {
        Self { writer, seen }
    }
}

impl Serialize for SeenFromWriter {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.writer, &self.seen).serialize(serializer)
    }
}

/// The IDs of one writer's writes that the sender of a repair batch stores.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "(u32, SequenceSet)")]
pub(super) struct StoredDots {
    /// The index in the delta's writer table.
    pub(super) writer_index: u32,
    pub(super) sequences: SequenceSet,
}

impl From<(u32, SequenceSet)> for StoredDots {
    fn from((writer_index, sequences): (u32, SequenceSet)) -> Self {
        Self { writer_index, sequences }
    }
}

impl Serialize for StoredDots {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.writer_index, &self.sequences).serialize(serializer)
    }
}

/// An entry in a repair batch, with all writes that the sender stores in it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct BatchEntry {
    pub(super) entry_key: EntryKey,
    pub(super) writes: Vec<BatchWrite>,
}

impl Serialize for BatchEntry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.entry_key, &self.writes).serialize(serializer)
    }
}

impl BatchEntry {
    /// Returns the writes that the requester is missing, each with the entry key.
    pub(super) fn missed_writes(&self) -> impl Iterator<Item = (&EntryKey, &WireWrite)> {
        self.writes.iter().filter_map(|write| write.as_missed(&self.entry_key))
    }
}

/// The causal context that a repair batch carries for one writer.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "(u32, SeenSequences, u32)")]
pub(super) struct WriterContext {
    /// The index in the delta's writer table.
    pub(super) writer_index: u32,
    /// The sequence numbers seen in the batch's key range. In the first batch of a repair, they cover all keys.
    pub(super) seen: SeenSequences,
    /// The highest sequence number of a tombstone that the sender may have purged.
    pub(super) tombstones_purged_up_to: u32,
}

impl From<(u32, SeenSequences, u32)> for WriterContext {
    fn from((writer, seen, purged): (u32, SeenSequences, u32)) -> Self {
        Self { writer_index: writer, seen, tombstones_purged_up_to: purged }
    }
}

impl Serialize for WriterContext {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.writer_index, &self.seen, self.tombstones_purged_up_to).serialize(serializer)
    }
}

/// A write in a repair batch: either the whole write, or only its ID if the requester has seen it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum BatchWrite {
    /// A write that the requester is missing.
    Missed(#[serde(with = "record::one")] WireWrite),
    /// A write that the requester has already seen.
    Known(Dot),
}

impl BatchWrite {
    fn as_missed<'a>(&'a self, entry_key: &'a EntryKey) -> Option<(&'a EntryKey, &'a WireWrite)> {
        if let Self::Missed(sent) = self { Some((entry_key, sent)) } else { None }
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
