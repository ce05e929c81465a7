//! Engine events that were added after [`Event`](crate::Event) was frozen.
//!
//! `Event` and [`Output`](crate::Output) are exhaustive and released, so they cannot gain variants. New
//! events are variants of [`Notice`] and have their own queue. They are not part of traces.

use super::Engine;
use crate::id::{Address, LinkId, NodeId};
use crate::state::State;
use crate::sync::acks::AckEvent;
use crate::sync::first_sync::SyncState;
use alloc::string::String;
use alloc::vec::Vec;

/// Maximum number of unread notices, not counting acknowledgements. Drivers written for 0.1 never read the queue.
const NOTICES_MAX: usize = 64;

/// The end of a notice about the encoding of a state's types.
pub(super) const ENCODING_ADVICE: &str = "a state's digest and delta must not skip, flatten or leave untagged any field, and must be the same on all nodes";

/// The reason in a notice about a handshake on an established link.
pub(super) const SECOND_HANDSHAKE: &str =
    "received a second handshake; the transport must deliver each frame once, and only on its own link";

/// An event returned by [`Engine::next_notice`]. Later versions may add variants.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The first sync has entered this state.
    Sync(SyncState),
    /// Two clusters that both had data have been connected for the first time, and their data is being merged.
    /// The usual cause is a wrong join address.
    #[non_exhaustive]
    ClustersMerged {
        /// The node that detected the merge. It may be this node.
        via: NodeId,
        /// The peer of `via` whose data has a different origin.
        peer: NodeId,
    },
    /// The results of a member's [node checks](Engine::node_checks) have changed.
    #[non_exhaustive]
    NodeChecksChanged {
        /// The member.
        node: NodeId,
    },
    /// A wait for acknowledgements has ended, or needs the driver to query a peer.
    Ack(AckEvent),
    /// This [outbound-only](Engine::outbound_only) node has gained or lost a hub.
    #[non_exhaustive]
    HubsChanged {
        /// The connected hubs, starting with the relay.
        hubs: Vec<NodeId>,
    },
    /// A member has no room for this outbound-only node.
    #[non_exhaustive]
    HubFull {
        /// The member.
        hub: NodeId,
        /// The member's explanation.
        reason: String,
    },
    /// A member has become one of the [undiallable members](Engine::undiallable_members).
    #[non_exhaustive]
    Undiallable {
        /// The member.
        member: NodeId,
        /// The address that the member advertises.
        address: Address,
    },
    /// This hub has reached its [limit](Engine::set_outbound_peers_max), and has rejected an outbound-only node. A node
    /// whose limit is 0 does not report this.
    #[non_exhaustive]
    OutboundPeerRejected {
        /// The outbound-only node.
        peer: NodeId,
    },
    /// A digest or a delta of the [`State`] is too large or cannot be encoded, so a peer does not receive it. Each attempt
    /// causes this notice again.
    #[non_exhaustive]
    MessageNotSent {
        /// The intended receiver.
        peer: NodeId,
        /// The cause and the remedy.
        reason: String,
    },
    /// A peer's message could not be decoded, so its link is closed.
    #[non_exhaustive]
    MessageNotDecoded {
        /// The sender.
        peer: NodeId,
        /// The cause and the remedy.
        reason: String,
    },
    /// The driver has given a new link the ID of an open link, so the engine has closed that ID. Number the accepted links with a
    /// counter. See [the transport's contract](crate::Input#the-transports-contract).
    #[non_exhaustive]
    LinkIdReused {
        /// The ID.
        link: LinkId,
    },
    /// This node and a peer have seen the same writes according to their digests, but their [hashes](State::version) have
    /// differed for at least 15 s. Anti-entropy cannot repair that. Either a node has restarted with a
    /// [`Generation`](crate::Generation) that it had used before, or the [`State`] has a bug.
    ///
    /// The notice is repeated only if the states have been equal in the meantime. Its absence proves nothing: the check needs a
    /// strategy with anti-entropy, a round without writes, and a difference that the hash covers. The hash of a
    /// [`Store`](crate::Store) covers keys and write IDs, but not values.
    #[non_exhaustive]
    StatesDiverged {
        /// The peer.
        peer: NodeId,
        /// The possible causes and their remedies.
        reason: String,
    },
}

impl Notice {
    pub(super) fn is_ack(&self) -> bool {
        matches!(self, Self::Ack(_))
    }
}

impl<S: State> Engine<S> {
    /// Returns the oldest unread notice. Call this after [`poll`](Self::poll) has returned `None`.
    ///
    /// The engine never drops a [`Notice::Ack`], so a driver that uses [`request_acks`](Self::request_acks) must read
    /// the notices. Of the other notices, the engine keeps the latest 64.
    pub fn next_notice(&mut self) -> Option<Notice> {
        self.notices.pop_front()
    }

    pub(super) fn queue_notice(&mut self, notice: Notice) {
        let is_droppable = |notice: &Notice| !notice.is_ack();
        if is_droppable(&notice) {
            let unread = self.notices.iter().filter(|notice| is_droppable(notice)).count();
            if unread == NOTICES_MAX {
                self.take_notice(is_droppable);
            }
        }
        self.notices.push_back(notice);
    }

    /// Removes the oldest notice that satisfies `is_wanted`.
    pub(super) fn take_notice(&mut self, is_wanted: fn(&Notice) -> bool) -> Option<Notice> {
        let position = self.notices.iter().position(is_wanted)?;
        self.notices.remove(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EngineConfig, Generation, Instant, Store};
    use core::iter::from_fn;

    const WAITS: usize = 3 * NOTICES_MAX;

    fn engine_with_unread_notices() -> Engine<Store> {
        let id = NodeId::new("a").expect("a valid name");
        let store = Store::new(id.clone(), Generation(1));
        let mut engine =
            Engine::new(EngineConfig::new("test", id), store, 1, Instant::ZERO).expect("an engine");
        for _ in 0..WAITS {
            engine.request_acks(1, Instant::ZERO);
            while engine.poll().is_some() {}
            engine.queue_notice(Notice::Sync(SyncState::Syncing));
        }
        engine
    }

    #[test]
    fn full_queue_drops_no_acknowledgement() {
        let mut engine = engine_with_unread_notices();
        assert_eq!(engine.notices.len(), WAITS + NOTICES_MAX);
        assert_eq!(from_fn(|| engine.next_notice()).filter(Notice::is_ack).count(), WAITS);
    }

    #[test]
    fn poll_notice_leaves_acknowledgements_to_poll_ack() {
        let mut engine = engine_with_unread_notices();
        assert_eq!(from_fn(|| engine.poll_notice()).count(), NOTICES_MAX);
        assert_eq!(from_fn(|| engine.poll_ack()).count(), WAITS);
    }
}
