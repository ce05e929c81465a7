//! What is gossiped: the operations that any shared state must offer, so that
//! the engine can spread and repair it without knowing what it means: version,
//! compare, merge and marshal. Two states implement them: [`text::Text`], one
//! string, and [`Store`](crate::store::Store). Nothing here knows of peers or
//! messages.

pub mod hlc;
pub mod key;
pub mod text;
pub mod version;

use crate::hash::StateHash;
use crate::id::Writer;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use core::fmt::Debug;
use key::{Key, Kind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// How one state relates to another, by what writes each has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Comparison {
    /// Both have seen the same writes.
    Equal,
    /// This one has seen all that the other has, and more.
    Newer,
    /// The other has seen all that this one has, and more.
    Older,
    /// Each has seen something that the other has not.
    Conflict,
}

impl Comparison {
    /// From whether each of the two covers the other.
    pub(crate) fn of(covers: bool, is_covered: bool) -> Self {
        match (covers, is_covered) {
            (true, true) => Self::Equal,
            (true, false) => Self::Newer,
            (false, true) => Self::Older,
            (false, false) => Self::Conflict,
        }
    }
}

/// Which version of itself a state is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Version {
    /// Equal where the same writes were seen and the same is read.
    pub hash: StateHash,
    /// How many writes this state has seen: it grows with every one.
    pub writes: u64,
}

/// A write's identity: the same at every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WriteId(pub u64);

/// A piece of state, with the writes that it tells of.
#[derive(Debug, Clone)]
pub struct Part<D> {
    /// The piece.
    pub delta: D,
    /// Which writes.
    pub writes: Vec<WriteId>,
}

/// A key whose value is not what it was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The key.
    pub key: Key,
    /// What kind of value stands under it.
    pub kind: Kind,
}

/// How far a repair has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// How many values are here.
    pub here: u64,
    /// How many the peer has that repairs this state.
    pub there: u64,
}

/// What a write or a merge did to a state.
#[derive(Debug, Clone)]
pub struct Merged<D> {
    /// What came for the first time and is to be passed on; none if nothing did.
    pub news: Option<Part<D>>,
    /// The writes that a repair brought.
    pub repaired: Vec<WriteId>,
    /// The keys that read differently now, in the order of the change.
    pub changes: Vec<Change>,
    /// Set if the peer has more to give: this state's digest fetches it.
    pub more: Option<Progress>,
    /// How many writes came with a stamp too far in the future to be believed.
    pub ahead: u32,
}

impl<D> Default for Merged<D> {
    fn default() -> Self {
        Self { news: None, repaired: Vec::new(), changes: Vec::new(), more: None, ahead: 0 }
    }
}

/// The role of a merged delta in the first sync. See [`State::merge_batch`].
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Batch {
    /// The delta begins a pass over the whole state.
    pub is_first: bool,
    /// The delta supplied data that the target requires.
    pub is_progress: bool,
}

/// A delta that breaks the rules of its type (a number that no writer has, a
/// key or value over the limit). The state is as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the delta is not valid: {0}")]
pub struct InvalidDelta(pub &'static str);

/// Bytes that do not decode to a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("these bytes are not a saved state of this type")]
pub struct DecodeError;

/// State that many nodes write and that merges to the same everywhere.
///
/// Merging is commutative, associative and idempotent, and never makes a new
/// version: a merge of two divergent states knows exactly what the two knew.
/// (Shapiro et al., "Conflict-Free Replicated Data Types", 2011, §3; deltas:
/// Almeida et al., "Delta State Replicated Data Types", 2018.)
pub trait State: Sized {
    /// What a state has seen, as far as a peer must know to tell what it lacks.
    type Digest: Clone + Debug + Serialize + DeserializeOwned;
    /// A piece of state that merges into another state.
    type Delta: Clone + Debug + Serialize + DeserializeOwned;

    /// Which version this is.
    fn version(&self) -> Version;

    /// Returns the writers whose writes this state has seen, or an empty list if the state contains no data.
    ///
    /// The engine compares them to detect that two unrelated clusters have merged. The default disables that
    /// check.
    fn writers(&self) -> Vec<&Writer> {
        Vec::new()
    }

    /// What this state has seen: a question for what it lacks. To answer a
    /// peer's digest it may have to tell more.
    fn digest(&mut self, theirs: Option<&Self::Digest>) -> Self::Digest;

    /// The same for a peer that understands digests which do not name those of whom nothing is new.
    fn brief_digest(&mut self, theirs: Option<&Self::Digest>) -> Self::Digest {
        self.digest(theirs)
    }

    /// What this state is, seen from a state with that digest.
    fn compare(&self, theirs: &Self::Digest) -> Comparison;

    /// What a state with that digest lacks, or as much of it as one message
    /// should carry. None if the digest tells too little: then this state's own
    /// digest is the answer.
    fn delta(&self, theirs: &Self::Digest, now: Instant) -> Option<Part<Self::Delta>>;

    /// Of how many keys a state with that digest lacks something; without one, how many there are. Deletes count where
    /// somebody may still hold what they deleted.
    fn lacking(&self, theirs: Option<&Self::Digest>, with_deletes: bool) -> u64 {
        let _ = (theirs, with_deletes);
        0
    }

    /// Takes in a delta from another node, whenever and however often it comes. If one writer is named, only what he wrote:
    /// whoever sent it may speak for himself only.
    fn merge(
        &mut self,
        delta: Self::Delta,
        only: Option<&Writer>,
        now: Instant,
    ) -> Result<Merged<Self::Delta>, InvalidDelta>;

    /// Merges a repair delta during the node's first sync.
    ///
    /// If `adopt` is set and the delta is the first of several batches, the state records what the sender has as
    /// a target, together with the sender's own [deficit](Self::deficit), which `adopt` contains. The default
    /// suits a state that always fits in one delta.
    fn merge_batch(
        &mut self,
        delta: Self::Delta,
        adopt: Option<&[u8]>,
        now: Instant,
    ) -> Result<(Merged<Self::Delta>, Batch), InvalidDelta> {
        let _ = adopt;
        Ok((self.merge(delta, None, now)?, Batch { is_first: true, is_progress: false }))
    }

    /// Returns `true` if the state has not reached a target that [`merge_batch`](Self::merge_batch) recorded.
    fn has_deficit(&self) -> bool {
        false
    }

    /// Encodes the unreached targets for a peer. The result is empty if there are none.
    fn deficit(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Discards the unreached targets.
    fn clear_deficit(&mut self) {}

    /// Does this delta answer a digest that a later one has replaced? Then the repair goes on with the answer to that one.
    fn is_outdated(&self, delta: &Self::Delta) -> bool {
        let _ = delta;
        false
    }

    /// News has waited to be sent for so long, and more may come to it.
    fn join(waiting: &mut Self::Delta, waited: Duration, more: Option<Self::Delta>);

    /// The whole state as bytes.
    fn marshal(&self) -> Vec<u8>;

    /// A state from its bytes. It goes on as a writer that has never written.
    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError>;

    /// A peer was heard; `anew` if the links broke over which any was heard before. Then the node may have been set back
    /// to an old copy of itself, whose writes others do not know, or know otherwise. True if this state has written
    /// something since a peer was last heard: it is to be compared, and not told write by write.
    fn on_heard(&mut self, anew: bool, now: Instant) -> bool {
        let _ = (anew, now);
        false
    }

    /// A peer has said what it has seen; none, if that is the same as here.
    fn on_compared(&mut self, theirs: Option<&Self::Digest>) {
        let _ = theirs;
    }

    /// May single writes be told, or only compared?
    fn may_tell(&self) -> bool {
        true
    }

    /// When something in it next ends by itself; never, if none.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Ends what is over. Returns what reads differently now.
    fn expire(&mut self, now: Instant) -> Vec<Change> {
        let _ = now;
        Vec::new()
    }
}
