//! The [`State`] trait, through which the engine replicates data without interpreting it.
//!
//! A state summarises itself as a [`Version`], compares itself with a peer's digest, produces and merges
//! deltas, and serializes itself. There are two implementations: [`text::Text`], a single string, and
//! [`Store`](crate::store::Store). This module is independent of peers and messages.
//!
//! # Example
//!
//! This state is a set of numbers that only grows. Its digest is the whole set, which suits a small state. A larger one can use a
//! [`VersionVector`](crate::VersionVector), as `examples/strategies.rs` does.
//!
//! ```
//! use rumormill_core::state::assert_state_laws;
//! use rumormill_core::{Comparison, DecodeError, InvalidDelta, Merged, Part, State, StateHash, Version, WriteId};
//! use rumormill_core::{Duration, Engine, EngineConfig, Instant, NodeId, Writer, hash};
//! use std::collections::BTreeSet;
//! use std::convert::Infallible;
//!
//! type Set = BTreeSet<u64>;
//!
//! #[derive(Default)]
//! struct Numbers(Set);
//!
//! impl Numbers {
//!     fn add(&mut self, numbers: Set) -> Merged<Set> {
//!         let new = &numbers - &self.0;
//!         if new.is_empty() {
//!             return Merged::default();
//!         }
//!         self.0.extend(&new);
//!         Merged { news: Some(to_part(new)), ..Merged::default() }
//!     }
//! }
//!
//! fn to_part(delta: Set) -> Part<Set> {
//!     let writes = delta.iter().copied().map(WriteId).collect();
//!     Part { delta, writes }
//! }
//!
//! impl State for Numbers {
//!     type Digest = Set;
//!     type Delta = Set;
//!
//!     fn version(&self) -> Version {
//!         let mut hash = StateHash::default();
//!         for number in &self.0 {
//!             hash.toggle(hash::part("number", &[*number]));
//!         }
//!         Version { hash, writes: self.0.len() as u64 }
//!     }
//!
//!     fn digest(&mut self, _theirs: Option<&Set>) -> Set {
//!         self.0.clone()
//!     }
//!
//!     fn compare(&self, theirs: &Set) -> Comparison {
//!         Comparison::from_inclusion(self.0.is_superset(theirs), self.0.is_subset(theirs))
//!     }
//!
//!     fn delta(&self, theirs: &Set, _now: Instant) -> Option<Part<Set>> {
//!         Some(to_part(&self.0 - theirs))
//!     }
//!
//!     fn merge(&mut self, delta: Set, only: Option<&Writer>, _now: Instant) -> Result<Merged<Set>, InvalidDelta> {
//!         // The set does not record its writers, so it accepts nothing from browser clients.
//!         if only.is_some() {
//!             return Ok(Merged::default());
//!         }
//!         Ok(self.add(delta))
//!     }
//!
//!     fn join(waiting: &mut Set, _waited: Duration, more: Option<Set>) {
//!         waiting.extend(more.unwrap_or_default());
//!     }
//!
//!     fn marshal(&self) -> Vec<u8> {
//!         serde_json::to_vec(&self.0).unwrap()
//!     }
//!
//!     fn unmarshal(bytes: &[u8], _writer: Writer) -> Result<Self, DecodeError> {
//!         serde_json::from_slice(bytes).map(Self).map_err(|_| DecodeError)
//!     }
//! }
//!
//! // In a test:
//! assert_state_laws(|_writer| Numbers::default(), |state, number, _now| state.add([number].into()), |state| state.0.clone());
//!
//! // With `rumormill-replica`, write through `Replica::write`. Without it, write through the engine, which broadcasts the news.
//! // The closure also returns a result for the caller.
//! # let now = Instant::ZERO;
//! # let config = EngineConfig::new("demo", NodeId::new("alpha").unwrap());
//! let mut engine = Engine::new(config, Numbers::default(), 42, now).unwrap();
//! let Ok(()) = engine.write(now, |state| Ok::<_, Infallible>(((), state.add([7].into()))));
//! assert!(engine.state().0.contains(&7));
//! ```

mod extras;
pub mod hlc;
pub mod key;
mod laws;
pub mod text;
pub mod version;

#[doc(hidden)]
pub use extras::{Batch, Dependency, StateExtras};
pub(crate) use laws::MESSAGE_BYTES_MAX;
pub use laws::assert_state_laws;

use crate::hash::StateHash;
use crate::id::{Generation, Writer};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use core::fmt::Debug;
use key::{Key, Kind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The causal order of two states, based on the writes that each has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Comparison {
    /// Both states have seen the same writes.
    Equal,
    /// This state has seen every write that the other state has seen, and more.
    Newer,
    /// The other state has seen every write that this state has seen, and more.
    Older,
    /// The states are concurrent: each has seen a write that the other has not.
    Conflict,
}

impl Comparison {
    /// Returns the order of this state, given whether it `covers` all writes of the other state, and whether it `is_covered` by
    /// that state.
    pub fn from_inclusion(covers: bool, is_covered: bool) -> Self {
        match (covers, is_covered) {
            (true, true) => Self::Equal,
            (true, false) => Self::Newer,
            (false, true) => Self::Older,
            (false, false) => Self::Conflict,
        }
    }
}

/// A compact summary of a state, used to detect differences between replicas.
///
/// An empty state should have the default version. With any other, a node assumes that it has data, which it must hand to a peer
/// before it leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Version {
    /// A hash that is equal on replicas that have seen the same writes and have the same contents.
    pub hash: StateHash,
    /// The number of writes that the state has seen. A state that cannot count them returns the number of its entries.
    pub writes: u64,
}

/// Identifies a write. The ID is the same on every node.
///
/// Broadcasts use it to recognise and request writes, so different writes need different IDs. Hash the writer ID and its sequence
/// number with [`hash::part`](crate::hash::part), or hash the contents if equal contents are the same write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WriteId(pub u64);

/// A delta, together with the IDs of the writes that it covers.
#[derive(Debug, Clone)]
pub struct Part<D> {
    /// The delta.
    pub delta: D,
    /// The IDs of the writes that `delta` covers.
    pub writes: Vec<WriteId>,
}

/// A notification that the value of a key has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The key that changed.
    pub key: Key,
    /// The kind of the value that changed.
    pub kind: Kind,
}

/// The progress of an anti-entropy repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The number of values in the local state.
    pub here: u64,
    /// The number of values in the peer's state.
    pub there: u64,
}

/// The result of a local write or a merge.
#[derive(Debug, Clone)]
pub struct Merged<D> {
    /// The new writes that should be forwarded to other nodes, if any.
    pub news: Option<Part<D>>,
    /// The writes that were delivered by anti-entropy repair.
    pub repaired: Vec<WriteId>,
    /// The keys whose visible values changed, in the order of the changes.
    pub changes: Vec<Change>,
    /// Set if the peer has more data than this delta. The engine then fetches the next batch, and its first sync continues.
    pub more: Option<Progress>,
    /// The number of received writes whose timestamps were more than [`hlc::AHEAD_MAX`] in the future.
    pub ahead: u32,
}

impl<D> Default for Merged<D> {
    fn default() -> Self {
        Self { news: None, repaired: Vec::new(), changes: Vec::new(), more: None, ahead: 0 }
    }
}

/// The error returned for a malformed delta, such as one with an out-of-range sequence number or an oversized
/// value. The state is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid delta: {0}")]
pub struct InvalidDelta(pub &'static str);

/// The error returned when bytes cannot be decoded as a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the saved state is corrupt or has a different type")]
pub struct DecodeError;

/// Replicated state that any node can write and that converges on all nodes (a delta-state CRDT).
///
/// Merging must be commutative, associative and idempotent. A merge is not itself a write: the result has
/// seen exactly the writes that the two inputs had seen. (Shapiro et al., "Conflict-Free Replicated Data
/// Types", 2011, §3; for deltas, Almeida et al., "Delta State Replicated Data Types", 2018.)
///
/// The first eight methods are required, and the others have defaults. [The module's example](self#example) implements a set,
/// `examples/strategies.rs` a counter, and [`Text`](crate::Text) a register. Test a state with [`assert_state_laws`].
///
/// The package `rumormill-replica` runs any state on WebSockets, in a test cluster and in the dashboard. Write to it with
/// `Replica::write`, or with [`Engine::write`](crate::Engine::write) on your own transport. For a small value,
/// [`Merge`](crate::Merge) needs only one method, but sends the whole value with each change.
///
/// Digests and deltas are encoded with [postcard](https://docs.rs/postcard), which stores no field names. Their types must be the same on all nodes, and
/// must not use serde's `skip_serializing_if`, `flatten` or `untagged`. Each must fit in one message of
/// [8 MiB](crate::wire::FRAME_BYTES_MAX). The engine reports a violation as
/// [`Notice::MessageNotSent`](crate::engine::Notice::MessageNotSent) or
/// [`Notice::MessageNotDecoded`](crate::engine::Notice::MessageNotDecoded).
pub trait State: Sized {
    /// A description of the writes that a state has seen, from which a peer can compute the missing ones.
    type Digest: Clone + Debug + Serialize + DeserializeOwned;
    /// A set of changes that can be merged into another state.
    type Delta: Clone + Debug + Serialize + DeserializeOwned;

    /// Returns the state's hash and write count, which replicas compare to detect differences.
    fn version(&self) -> Version;

    /// Returns a digest: a description of the writes that this state has seen. A peer responds to it with the
    /// missing writes.
    ///
    /// `theirs` is the peer's digest, if it is known. The state can use it to add detail where the two states
    /// may differ.
    fn digest(&mut self, theirs: Option<&Self::Digest>) -> Self::Digest;

    /// Returns the causal order of this state relative to the state that produced `theirs`.
    fn compare(&self, theirs: &Self::Digest) -> Comparison;

    /// Returns the writes that the state with the digest `theirs` is missing, up to the size of one message.
    ///
    /// Returns `None` if the digest has too little detail. The engine then responds with this state's own
    /// digest.
    fn delta(&self, theirs: &Self::Digest, now: Instant) -> Option<Part<Self::Delta>>;

    /// Merges a delta from another node. Deltas may be delayed, reordered or duplicated.
    ///
    /// If the delta contained anything new, return that in [`Merged::news`], with the IDs of its writes. The engine forwards
    /// nothing else, so without it a write stops after one hop and waits for anti-entropy. For a delta that changes nothing, return
    /// [`Merged::default`], or it could circulate forever. The other fields of [`Merged`] are optional. Each entry of
    /// [`Merged::changes`] becomes an [event of the engine](crate::Event::Changed). A `Replica` reports only that something has changed.
    ///
    /// A delta can also be lost. If a write arrives before an earlier one of the same writer, the digest must not claim both, or
    /// anti-entropy never delivers the earlier one. The simplest remedy is to ignore the early write, which anti-entropy sends again.
    ///
    /// If `only` is set, the sender is a client that may submit only its own writes. Only writes with that
    /// writer ID may then be accepted.
    fn merge(
        &mut self,
        delta: Self::Delta,
        only: Option<&Writer>,
        now: Instant,
    ) -> Result<Merged<Self::Delta>, InvalidDelta>;

    /// Updates a delta in a send queue. Subtracts the time that it has `waited` from any TTLs in it, and then
    /// coalesces `more` into it. This is unrelated to joining a cluster.
    fn join(waiting: &mut Self::Delta, waited: Duration, more: Option<Self::Delta>);

    /// Serializes the whole state, for a driver that saves it. The engine does not call this.
    fn marshal(&self) -> Vec<u8>;

    /// Restores a state from the output of [`marshal`](Self::marshal). The state makes its new writes under
    /// the writer ID `writer`, which must not have been used before.
    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError>;

    /// Returns the writer IDs from which this state has seen writes, or an empty list if the state contains
    /// no data.
    ///
    /// Nodes of unrelated clusters have no writer IDs in common, so a bare engine uses this list to detect that
    /// two clusters have merged. The default implementation disables that check. A replica refuses other clusters without it.
    fn writers(&self) -> Vec<&Writer> {
        Vec::new()
    }

    /// Like [`delta`](Self::delta), but aims at no more than `bytes_max` bytes, so that a slow link delivers the result soon.
    /// A state that does not override this method ignores that limit.
    fn delta_within(
        &self,
        theirs: &Self::Digest,
        bytes_max: usize,
        now: Instant,
    ) -> Option<Part<Self::Delta>> {
        let _ = bytes_max;
        self.delta(theirs, now)
    }

    /// Returns the generation of the writer ID under which this state writes, and the sequence number of its
    /// latest write. Returns `None` if the state does not support acknowledgements.
    fn last_write(&self) -> Option<(Generation, u32)> {
        None
    }

    /// Returns the sequence number up to which this state has seen every write of `writer`.
    fn received_up_to(&self, writer: &Writer) -> u32 {
        let _ = writer;
        0
    }

    /// Returns the next time at which [`expire`](Self::expire) must be called, if any.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Expires the data that is due at `now`, and returns the visible changes.
    fn expire(&mut self, now: Instant) -> Vec<Change> {
        let _ = now;
        Vec::new()
    }

    /// Returns the internal methods of [`Store`](crate::Store).
    #[doc(hidden)]
    fn extras(&self) -> Option<&dyn StateExtras<Self::Digest, Self::Delta>> {
        None
    }

    #[doc(hidden)]
    fn extras_mut(&mut self) -> Option<&mut dyn StateExtras<Self::Digest, Self::Delta>> {
        None
    }
}
