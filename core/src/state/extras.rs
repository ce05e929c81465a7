//! The optimisations and safeguards that only the built-in store has. This module is internal, and can change in any version.

use super::{Change, InvalidDelta, Merged, Part};
use crate::id::{NodeId, Writer};
use crate::time::Instant;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Describes how a merged repair batch contributed to a node's first sync. See [`StateExtras::merge_batch`].
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Batch {
    /// Whether the batch is the first of a transfer that covers the whole state.
    pub is_first: bool,
    /// Whether the batch supplied data that was still missing for the first sync.
    pub is_progress: bool,
}

/// Writes of another writer that a peer needs before it can acknowledge this node's operations. For example, a
/// delete of a key that was already deleted depends on the earlier delete.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependency {
    pub(crate) writer: Writer,
    /// A peer that has every write of `writer` up to this sequence number satisfies the dependency.
    pub(crate) sequence: u32,
    /// The exact set of required writes, which can have gaps, in the state's own encoding.
    #[serde(rename = "writes")]
    pub(crate) encoded_required_writes: Vec<u8>,
}

/// The methods behind [`State::extras`](super::State::extras). The engine has a plain alternative to each of them.
pub trait StateExtras<Digest, Delta> {
    /// Like [`digest`](super::State::digest), but may omit writer IDs that have no recent writes. The engine sends these digests.
    fn brief_digest(&mut self, theirs: Option<&Digest>) -> Digest;

    /// Like [`delta_within`](super::State::delta_within), but the result may have `grown_bytes` if its usual size is smaller.
    fn grown_delta(
        &self,
        theirs: &Digest,
        grown_bytes: usize,
        bytes_max: usize,
        now: Instant,
    ) -> Option<Part<Delta>>;

    /// Returns the number of keys for which the state with the digest `theirs` is missing a write, or the
    /// total number of keys if `theirs` is `None`.
    ///
    /// Deleted keys count if `with_deletes` is set, which is appropriate if a peer may still store their values.
    fn lacking(&self, theirs: Option<&Digest>, with_deletes: bool) -> u64;

    /// Merges a repair delta during the node's first sync.
    ///
    /// If `adopt` is set and the delta is the first of several batches, the state records a *sync target*:
    /// the writes that it must receive to complete the sync. The target consists of all writes that the
    /// sender has seen, and those that the sender is itself still missing. `adopt` contains the latter, as
    /// encoded by [`deficit`](Self::deficit).
    fn merge_batch(
        &mut self,
        delta: Delta,
        adopt: Option<&[u8]>,
        now: Instant,
    ) -> Result<(Merged<Delta>, Batch), InvalidDelta>;

    /// Returns `true` if the state exchanges notes: optional data that accompanies a delta and does not affect
    /// the merge. The result must not change while an engine runs.
    fn uses_notes(&self) -> bool;

    /// Returns the notes to send with `delta`, which responds to the digest `theirs` if there is one.
    fn notes(&self, delta: &Delta, theirs: Option<&Digest>) -> Vec<u8>;

    /// Called before a received delta is merged, with its notes. They are empty if the sender attached none.
    fn on_notes(&mut self, notes: &[u8]);

    /// Returns `true` if the state is still missing writes from the sync target that
    /// [`merge_batch`](Self::merge_batch) recorded.
    fn has_deficit(&self) -> bool;

    /// Encodes the deficit, which is the part of the sync target that this state has not received, for
    /// sending to a peer. The result is empty if no writes are known to be missing.
    fn deficit(&self) -> Vec<u8>;

    /// Discards the sync target, so that the state no longer reports any writes as missing.
    fn clear_deficit(&mut self);

    /// Returns `true` if `delta` responds to an old digest, and this state has since produced a newer digest.
    /// Anti-entropy repair then continues only from the response to the newer digest.
    fn is_outdated(&self, delta: &Delta) -> bool;

    /// Returns `true` if `theirs` describes only a part of the peer's state. It then compares as a conflict, whatever the peer has.
    fn is_partial(&self, theirs: &Digest) -> bool;

    /// Called when a message arrives from a peer.
    ///
    /// `anew` means that all links that previously delivered messages have broken. That also happens when a
    /// virtual machine is restored from a snapshot, in which case the node's recent writes may reuse sequence numbers.
    ///
    /// Returns `true` if writes made since the previous contact must be sent by anti-entropy repair instead
    /// of being broadcast.
    fn on_heard(&mut self, anew: bool, now: Instant) -> bool;

    /// Called with the digest of a peer, or with `None` if the peer's state equals this one.
    fn on_compared(&mut self, theirs: Option<&Digest>);

    /// Returns `true` if the state with the digest `theirs` has seen exactly the same writes. Unlike [`compare`](super::State::compare),
    /// this must not report a conflict in order to repair damaged contents.
    fn has_same_writes(&self, theirs: &Digest) -> bool;

    /// Returns `true` if the state has estimated expiry times to compare with those of `peer`.
    fn is_expiry_query_due(&self, peer: &NodeId, now: Instant) -> bool;

    /// Returns a digest to which `peer` responds with its expiry times, if a query is due.
    fn expiry_query(&mut self, peer: &NodeId, now: Instant) -> Option<Digest>;

    /// Applies the response to an expiry query. Returns `None` for any other delta, which the caller then merges.
    fn on_expiry_response(
        &mut self,
        peer: &NodeId,
        delta: &Delta,
        now: Instant,
    ) -> Result<Option<Vec<Change>>, InvalidDelta>;

    /// Called after a merge with the peer that sent the delta, and after a local write or an expiry with `None`.
    fn on_changed(&mut self, from: Option<&NodeId>);

    /// Returns `true` if local writes may be broadcast. Otherwise they spread only through anti-entropy repair.
    fn may_tell(&self) -> bool;

    /// Returns the dependencies of the local operations so far, or nothing if they have not changed since the
    /// previous call. Each one includes the earlier dependencies on the same writer.
    fn take_dependencies(&mut self) -> Vec<Dependency>;

    /// Returns `true` if this state has seen all writes in a peer's `dependency`.
    fn has_received(&self, dependency: &Dependency) -> bool;

    /// Converts a time on the engine's clock to the wall clock.
    fn to_unix(&self, at: Instant) -> Instant;

    /// Returns `true` if the state has data that a client has written, as opposed to the records of the node's own features.
    fn has_client_data(&self) -> bool;

    /// Like [`writers`](super::State::writers), but also if the state contains no data.
    fn all_writers(&self) -> Vec<&Writer>;
}
