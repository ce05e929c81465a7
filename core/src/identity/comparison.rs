//! The comparison of two identities on one link.
//!
//! Only one of the two nodes may have evidence that they belong together, so a refusal needs the verdicts of both.

use super::founders::Identity;
use crate::id::Address;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// A node's description of its cluster. The JSON is part of the wire protocol.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Introduction {
    pub identity: Identity,
    pub address: Option<Address>,
    /// The hashes of the oldest writers in the sender's store.
    pub(super) oldest_writers: Vec<u64>,
    /// Whether the receiver is a seed for which the sender has been waiting since before its identity was established.
    pub(super) awaits_receiver: bool,
    /// The sender's verdict. `None` unless it has compared two established identities without a common founder.
    pub(super) recognises_receiver: Option<bool>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// The nodes belong to one cluster, or one of them can adopt the other's.
    Compatible,
    /// A verdict is missing.
    Undecided,
    Foreign,
}

#[derive(Debug, Default)]
pub struct Comparison {
    /// `None` until the peer's identity is known.
    peer: Option<Identity>,
    verdict: Option<bool>,
    /// The fingerprint of this node's identity, as the peer knows it.
    sent_fingerprint: u32,
    sent_verdict: Option<bool>,
}

impl Comparison {
    /// Begins a comparison with a handshake. Members of one cluster normally have equal fingerprints, and need no introductions.
    pub fn new(peer_fingerprint: u32, own: &Identity) -> Self {
        let fingerprint = own.fingerprint();
        let peer = (peer_fingerprint == fingerprint).then(|| own.clone());
        Self { peer, sent_fingerprint: fingerprint, ..Self::default() }
    }

    pub fn on_introduction(&mut self, theirs: &Introduction) {
        self.peer = Some(theirs.identity.clone());
    }

    /// Returns `true` if the link may carry data and members.
    pub fn is_agreed(&self, own: &Identity) -> bool {
        self.peer.as_ref().is_some_and(|peer| peer.overlaps(own))
    }

    /// Returns the relation to the peer. `recognises` returns this node's verdict, if one is needed.
    pub fn judge(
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
    pub fn has_unsent_change(&self, own: &Identity) -> bool {
        self.sent_fingerprint != own.fingerprint() || self.sent_verdict != self.verdict
    }

    /// Records that an introduction is being sent, and returns the verdict for it.
    pub fn on_send(&mut self, own: &Identity) -> Option<bool> {
        self.sent_fingerprint = own.fingerprint();
        self.sent_verdict = self.verdict;
        self.verdict
    }
}
