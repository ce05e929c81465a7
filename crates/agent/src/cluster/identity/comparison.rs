//! The comparison of two identities on one link.
//!
//! Only one of the two nodes may have evidence that they belong together, so a refusal needs the verdicts of both.

use super::founders::Identity;
use rumormill_core::{Address, Instant, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The reason with which a node closes its link to another cluster.
pub const REFUSAL_REASON: &str =
    "the nodes belong to different clusters that both have data; see `rumormill status`";

/// A node's description of its cluster. The JSON is part of the wire protocol.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Introduction {
    pub(crate) identity: Identity,
    pub(crate) address: Option<Address>,
    /// The hashes of the oldest writers in the sender's store.
    pub(super) oldest_writers: Vec<u64>,
    /// Whether the receiver is a seed for which the sender has been waiting since before its identity was established.
    pub(super) awaits_receiver: bool,
    /// The sender's verdict. `None` unless it has compared two established identities without a common founder.
    pub(super) recognises_receiver: Option<bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// The nodes belong to one cluster, or one of them can adopt the other's.
    Compatible,
    /// A verdict is missing.
    Undecided,
    Foreign,
}

#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// `None` until the peer's identity is known.
    peer: Option<Identity>,
    verdict: Option<bool>,
    /// The fingerprint of this node's identity, as the peer knows it.
    sent_fingerprint: u32,
    sent_verdict: Option<bool>,
}

impl Comparison {
    /// Begins a comparison with a handshake. Members of one cluster normally have equal fingerprints, and need no introductions.
    pub(crate) fn new(peer_fingerprint: u32, own: &Identity) -> Self {
        let fingerprint = own.fingerprint();
        let peer = (peer_fingerprint == fingerprint).then(|| own.clone());
        Self { peer, sent_fingerprint: fingerprint, ..Self::default() }
    }

    pub(crate) fn on_introduction(&mut self, theirs: &Introduction) {
        self.peer = Some(theirs.identity.clone());
    }

    /// Returns `true` if the link may carry data and members.
    pub(crate) fn is_agreed(&self, own: &Identity) -> bool {
        self.peer.as_ref().is_some_and(|peer| peer.overlaps(own))
    }

    /// Returns the relation to the peer. `recognises` returns this node's verdict, if one is needed.
    pub(crate) fn judge(
        &mut self,
        own: &Identity,
        theirs: &Introduction,
        recognises: impl FnOnce() -> bool,
    ) -> Relation {
        if !own.is_established || !theirs.identity.is_established || own.overlaps(&theirs.identity) {
            return Relation::Compatible;
        }
        let is_recognised = theirs.recognises_receiver == Some(true) || recognises();
        self.verdict = Some(is_recognised);
        match theirs.recognises_receiver {
            _ if is_recognised => Relation::Compatible,
            None => Relation::Undecided,
            Some(_) => Relation::Foreign,
        }
    }

    /// Returns `true` if the identity or the verdict has changed since it was last sent.
    pub(crate) fn has_unsent_change(&self, own: &Identity) -> bool {
        self.sent_fingerprint != own.fingerprint() || self.sent_verdict != self.verdict
    }

    /// Records that an introduction is being sent, and returns the verdict for it.
    pub(crate) fn on_send(&mut self, own: &Identity) -> Option<bool> {
        self.sent_fingerprint = own.fingerprint();
        self.sent_verdict = self.verdict;
        self.verdict
    }
}

/// A peer that this node has refused, because it belongs to another cluster. The text names the remedies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub peer: NodeId,
    /// `None` for an outbound-only node.
    pub address: Option<Address>,
}

#[derive(Debug)]
pub(crate) struct LatestRefusal {
    pub(crate) refusal: Refusal,
    /// The identity of the refused peer.
    pub(crate) identity: Identity,
    pub(crate) at: Instant,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address.as_ref().map_or("outbound-only", Address::as_str);
        write!(
            f,
            "{} ({address}) belongs to another cluster, and both clusters have data; correct the join address, or restart the \
             misplaced node with an empty data directory (its log names the path), or merge the clusters with `rumormill join URL --merge`",
            self.peer
        )
    }
}
