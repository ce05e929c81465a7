//! Notices: results and problems that the engine reports to its driver. Unlike an [`Event`](crate::Event), a notice is not part of traces.

use super::{Engine, Output};
use crate::id::{Address, LinkId, NodeId};
use crate::state::State;
use crate::sync::acks::AckId;
use crate::sync::first_sync::SyncState;
use alloc::string::String;
use alloc::vec::Vec;

/// The end of a notice about the encoding of a state's types.
pub(super) const ENCODING_ADVICE: &str = "a state's digest and delta must not skip, flatten or leave untagged any field, and must be the same on all nodes";

/// The reason in a notice about a handshake on an established link.
pub(super) const SECOND_HANDSHAKE: &str =
    "received a second handshake; the transport must deliver each frame once, and only on its own link";

/// The content of an [`Output::Notice`].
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
    /// A [wait for acknowledgements](Engine::request_acks) has ended.
    #[non_exhaustive]
    Acks {
        /// The wait.
        id: AckId,
        /// The number of peers that acknowledged the writes, up to the requested number.
        acks: u32,
    },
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
    /// This hub has reached its [limit](crate::EngineConfig::outbound_peers_max), and has rejected an outbound-only node. A node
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

impl<S: State> Engine<S> {
    pub(super) fn queue_notice(&mut self, notice: Notice) {
        self.outputs.push_back(Output::Notice(notice));
    }
}
