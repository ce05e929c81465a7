//! Version vectors, which record the writes that a replica has seen from each writer, that is, from each
//! start of each node (Parker et al., "Detection of Mutual Inconsistency in Distributed Systems", 1983).
//!
//! Merging does not increment a vector, and entries are never pruned.

use crate::hash::{self, StateHash};
use crate::id::{Generation, NodeId, Writer};
use crate::ordered::Map;
use crate::sort;
use crate::state::Comparison;
use alloc::vec;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// For each writer ID, the highest sequence number up to which all writes have been seen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VersionVector {
    entries: Map<Writer, u64>,
    hash: StateHash,
}

impl VersionVector {
    /// Returns the sequence number for `writer`, or 0 if the writer is unknown.
    pub fn sequence(&self, writer: &Writer) -> u64 {
        self.entries.get(writer).copied().unwrap_or(0)
    }

    /// Raises the sequence number for `writer` to `sequence`. Does nothing if it is already at least as high.
    ///
    /// The vector then claims all earlier writes of `writer` too, so raise it only if the state contains or supersedes them.
    pub fn raise(&mut self, writer: &Writer, sequence: u64) {
        let before = self.sequence(writer);
        if sequence > before {
            if before > 0 {
                self.hash.toggle(entry_hash(writer, before));
            }
            self.hash.toggle(entry_hash(writer, sequence));
            self.entries.insert(writer.clone(), sequence);
        }
    }

    /// Increments the sequence number for `writer` and returns the new value.
    pub fn increment(&mut self, writer: &Writer) -> u64 {
        let next = self.sequence(writer).saturating_add(1);
        self.raise(writer, next);
        next
    }

    /// Sets this vector to the element-wise maximum of itself and `other`.
    pub fn merge(&mut self, other: &Self) {
        let mut new = Vec::new();
        for (writer, sequence) in &other.entries {
            if self.entries.contains_key(writer) {
                self.raise(writer, *sequence);
            } else {
                self.hash.toggle(entry_hash(writer, *sequence));
                new.push((writer.clone(), *sequence));
            }
        }
        self.entries.extend(new);
    }

    /// Returns the element-wise minimum of the two vectors.
    pub fn meet(&self, other: &Self) -> Self {
        let lesser =
            |(writer, sequence): (&Writer, u64)| (writer.clone(), sequence.min(other.sequence(writer)));
        self.iter().map(lesser).collect()
    }

    /// Returns `true` if this vector includes every write that `other` includes.
    pub fn covers(&self, other: &Self) -> bool {
        other.entries.iter().all(|(writer, sequence)| self.sequence(writer) >= *sequence)
    }

    /// Returns the causal order of this vector relative to `other`.
    pub fn compare(&self, other: &Self) -> Comparison {
        Comparison::from_inclusion(self.covers(other), other.covers(self))
    }

    /// Returns the total number of writes from all writers.
    pub fn total(&self) -> u64 {
        self.entries.values().fold(0, |sum, n| sum.saturating_add(*n))
    }

    /// Returns an iterator over the writer IDs and their sequence numbers, ordered by writer ID.
    pub fn iter(&self) -> impl Iterator<Item = (&Writer, u64)> {
        self.entries.iter().map(|(writer, sequence)| (writer, *sequence))
    }

    /// Returns a hash of the vector in constant time. Equal vectors have equal hashes.
    pub fn hash(&self) -> StateHash {
        self.hash
    }
}

fn entry_hash(writer: &Writer, sequence: u64) -> u64 {
    hash::part(writer.node.as_str(), &[writer.generation.0, sequence])
}

impl FromIterator<(Writer, u64)> for VersionVector {
    fn from_iter<I: IntoIterator<Item = (Writer, u64)>>(entries: I) -> Self {
        let mut entries: Vec<(Writer, u64)> = entries.into_iter().filter(|(_, n)| *n > 0).collect();
        // A vector from a peer is normally sorted and has no duplicates. If a writer ID does occur twice,
        // sorting puts its highest sequence number last, and the map keeps the last value.
        if !entries.is_sorted_by(|(a, _), (b, _)| a < b) {
            sort::sort(&mut entries);
        }
        let mut vector = Self { entries: entries.into_iter().collect(), ..Self::default() };
        for (writer, sequence) in &vector.entries {
            vector.hash.toggle(entry_hash(writer, *sequence));
        }
        vector
    }
}

/// Encodes the vector as a list of `[node, [[generation, sequence], …]]`, so that each node name appears only
/// once.
impl Serialize for VersionVector {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        let mut nodes: Vec<(&NodeId, Vec<(Generation, u64)>)> = Vec::new();
        for (writer, sequence) in self.iter() {
            let last = (writer.generation, sequence);
            match nodes.last_mut() {
                Some((node, generations)) if **node == writer.node => generations.push(last),
                _ => nodes.push((&writer.node, vec![last])),
            }
        }
        nodes.serialize(s)
    }
}

impl<'de> Deserialize<'de> for VersionVector {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let nodes = Vec::<(NodeId, Vec<(Generation, u64)>)>::deserialize(d)?;
        let entries = nodes.into_iter().flat_map(|(node, generations)| {
            generations
                .into_iter()
                .map(move |(generation, sequence)| (Writer { node: node.clone(), generation }, sequence))
        });
        Ok(entries.collect())
    }
}
