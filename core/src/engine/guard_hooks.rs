//! The calls with which the agent keeps old data out of a rebuilt cluster, and other clusters out of its own. It
//! inspects links before the engine does.
//!
//! These methods are internal, and are not covered by the compatibility promise.

use super::Engine;
use crate::id::{Address, LinkId, NodeId};
use crate::state::State;
use crate::store::Store;
use crate::sync::{Hashes, Repairs};
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseCode, CloseReason, Hello, IdentitySummary};
use alloc::vec::Vec;

/// The values that the engine shares with the driver's guard. A handshake announces the first two, unless they are `None`.
#[derive(Debug, Clone, Default)]
pub(super) struct GuardValues {
    epoch_id: Option<u32>,
    identity: Option<IdentitySummary>,
    /// The sender of the latest merged delta, or `Some(None)` after a local write, until a guard takes it.
    merge_source: Option<Option<NodeId>>,
}

impl GuardValues {
    pub(super) fn on_merge(&mut self, from: Option<&NodeId>) {
        self.merge_source = Some(from.cloned());
    }

    pub(super) fn epoch_id(&self) -> Option<u32> {
        self.epoch_id
    }

    pub(super) fn identity(&self) -> Option<IdentitySummary> {
        self.identity
    }
}

impl<S: State> Engine<S> {
    /// Sets the epoch that further handshakes announce. See [`Hello::epoch_id`].
    #[doc(hidden)]
    pub fn set_epoch_id(&mut self, id: u32) {
        self.guard.epoch_id = Some(id);
    }

    /// Sets what further handshakes announce about the cluster's identity, and whether the node has a cluster yet.
    pub(crate) fn set_identity(&mut self, summary: IdentitySummary, has_cluster: bool) {
        self.guard.identity = Some(summary);
        let lacked_cluster = core::mem::replace(&mut self.first_sync.lacks_cluster, !has_cluster);
        // The first sync has ignored the comparisons so far.
        if lacked_cluster && has_cluster {
            for peer in self.links.peers() {
                self.outbox(&peer).queue_summary(Hashes::All, Cause::Join);
            }
        }
    }

    /// Returns the time of the latest input.
    pub(crate) fn time(&self) -> Instant {
        self.now
    }

    /// Returns the number of writes in the state that this process has not made.
    pub(crate) fn received_write_count(&self) -> u64 {
        self.state.version().writes.saturating_sub(self.first_sync.own_write_count)
    }

    pub(crate) fn has_other_member(&self) -> bool {
        let mut members = self.members().iter();
        members.any(|member| {
            member.id != self.config.id && member.status.is_active() && member.role().is_replica()
        })
    }

    /// Returns the source of the latest merge or write since the previous call. A [`Store`] records its sources itself.
    pub(crate) fn take_merge_source(&mut self) -> Option<Option<NodeId>> {
        self.guard.merge_source.take()
    }

    /// Returns `true` if this node, or the one whose state it has loaded, has ever completed its first sync.
    pub(crate) fn has_synchronised(&self) -> bool {
        self.first_sync.has_synchronised
    }

    pub(crate) fn set_has_synchronised(&mut self, has_synchronised: bool) {
        self.first_sync.has_synchronised = has_synchronised;
    }

    pub(crate) fn count_closed_link(&mut self, code: CloseCode) {
        self.stats.count_closed(code);
    }

    /// Returns the seed to which this node has dialled the link.
    #[doc(hidden)]
    pub fn dialled_seed(&self, link: LinkId) -> Option<&Address> {
        match self.links.get(link)?.target.as_ref()? {
            DialTarget::Seed(address) => Some(address),
            DialTarget::Peer(_) => None,
        }
    }

    /// Returns the seed that leads to the peer with this advertised address. Saved contacts do not count.
    pub(crate) fn seed_leading_to(&self, link: LinkId, peer: &Address) -> Option<&Address> {
        let dialled = self.dialled_seed(link);
        let mut seeds = self.seeds.given().map(|seed| &seed.address);
        seeds.find(|seed| Some(*seed) == dialled || seed.url() == peer.url())
    }

    /// Returns `true` if this node has dialled the link to a seed, or has found its peer at one. Saved contacts do not count.
    pub(crate) fn is_link_to_seed(&self, link: LinkId, peer: &NodeId) -> bool {
        let dialled = self.dialled_seed(link);
        let is_established = self.links.established_to(peer).contains(&link);
        self.seeds.given().any(|seed| {
            Some(&seed.address) == dialled || (is_established && self.node_at_seed(seed) == Some(peer))
        })
    }

    /// Records that another cluster has refused this node on the link.
    pub(crate) fn on_refused(&mut self, link: LinkId, now: Instant) {
        if let Some(seed) = self.dialled_seed(link).cloned() {
            self.seeds.on_refused(&seed, now);
        }
    }

    /// Returns `true` if the node has [rejoined](Self::rejoin) through this address.
    pub(crate) fn was_saved_contact(&self, address: &Address) -> bool {
        self.saved_contacts.contains(address)
    }

    /// Returns `false` if either end of the link has dialled a member, and has reached another node.
    #[doc(hidden)]
    pub fn connects_intended_nodes(&self, link: LinkId, hello: &Hello) -> bool {
        let target = self.links.get(link).and_then(|link| link.target.as_ref());
        let is_other_peer = matches!(target, Some(DialTarget::Peer(peer)) if *peer != hello.node);
        !is_other_peer && hello.to.as_ref().is_none_or(|to| *to == self.config.id)
    }

    /// Returns this node's [digest](State::digest) in response to a peer's.
    #[doc(hidden)]
    pub fn digest_for(&mut self, theirs: &S::Digest) -> S::Digest {
        self.state.digest(Some(theirs))
    }

    /// Forgets a link without closing it. If it leads to a seed, that seed is dialled again after about `pause`.
    #[doc(hidden)]
    pub fn release_link(&mut self, link: LinkId, refusal: CloseReason, pause: Duration, now: Instant) {
        self.advance_time(now);
        let target = self.links.get(link).and_then(|link| link.target.clone());
        self.on_link_down(link, Some(refusal.code), refusal.reason, now);
        if let Some(DialTarget::Seed(address)) = target {
            self.seeds.postpone(&address, now + self.rng.jitter(pause, 25));
        }
        self.update_hubs();
    }
}

impl Engine<Store> {
    /// Sets the store's [annotation](Store::annotation).
    #[doc(hidden)]
    pub fn set_store_annotation(&mut self, annotation: Vec<u8>) {
        self.state.set_annotation(annotation);
    }

    /// Sets the store's [cluster record](Store::cluster_record).
    #[doc(hidden)]
    pub fn set_cluster_record(&mut self, record: Vec<u8>) {
        self.state.set_cluster_record(record);
    }

    /// Replaces the store with one that began as its [empty replica](Store::empty_replica), and returns the previous
    /// data. The caller must have closed all links to other nodes.
    #[doc(hidden)]
    pub fn replace_store(&mut self, replica: Store, now: Instant) -> Store {
        self.advance_time(now);
        self.finish_ack_waits(true, now);
        self.acks.on_store_replaced();
        // The outboxes and Plumtree's cache contain writes of the previous store.
        self.outboxes.clear_all();
        self.broadcast.reset_for_strategy(&self.config, self.membership.list());
        self.broadcast.forget_writes();
        self.repairs = Repairs::default();
        let (previous, changes) = self.state.replace_data(replica);
        self.restart_cluster_origin();
        self.emit_changes(changes, None);
        previous
    }
}
