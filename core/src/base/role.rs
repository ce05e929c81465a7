//! The roles of nodes, and what each role permits.

/// A node's role in a cluster.
///
/// A peer's role comes from its link, because only the driver knows how the peer has authenticated. A member's record also
/// implies a role, in which every client without an address and without hubs counts as a browser client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PeerRole {
    /// An ordinary node.
    Full,
    /// A complete replica that accepts no links, and reaches the cluster through its hubs.
    OutboundOnly,
    /// A client without the cluster key. It may submit only its own writes and its own member record.
    BrowserClient,
}

impl PeerRole {
    /// Returns `true` if other nodes can open links to the node. Only such a node is on the ring.
    pub(crate) fn is_diallable(self) -> bool {
        self == Self::Full
    }

    /// Returns `true` if the node may suspect members. The other roles reach most members only through a relay.
    pub(crate) fn may_suspect_members(self) -> bool {
        self == Self::Full
    }

    /// Returns `true` if the node's links count towards `links_max`. The other roles have their own limits.
    pub(crate) fn counts_towards_link_limit(self) -> bool {
        self == Self::Full
    }

    /// Returns `true` if the node may submit the writes of other nodes.
    pub(crate) fn may_forward_writes(self) -> bool {
        self != Self::BrowserClient
    }

    /// Returns `true` if the node may submit claims about other members, such as their records, the results of probes and
    /// name conflicts.
    pub(crate) fn may_report_on_members(self) -> bool {
        self != Self::BrowserClient
    }

    /// Returns `true` if the node counts as a copy of the cluster's data. A comparison with it shows whether a store is
    /// complete, and a failure of its link may delay replication.
    pub(crate) fn is_replica(self) -> bool {
        self != Self::BrowserClient
    }

    /// Returns `true` if the node may publish, send and request instance lists. Otherwise it uses only member records.
    pub(crate) fn replicates_instance_lists(self) -> bool {
        self != Self::BrowserClient
    }

    /// Returns `true` if the node may send and receive the state's notes, which name the authors of writes.
    pub(crate) fn exchanges_notes(self) -> bool {
        self != Self::BrowserClient
    }

    /// Returns `true` if the node may send digests as patches, for which the receiver keeps a dictionary.
    pub(crate) fn may_send_digest_patches(self) -> bool {
        self != Self::BrowserClient
    }
}
