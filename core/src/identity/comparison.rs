//! The comparison of two identities on one link, and the messages that it needs.

use super::founders::Identity;
use super::founding::Founding;
use super::known_members::KnownProcess;
use crate::id::Address;
use crate::time::{Duration, Instant};
use crate::wire::{CloseCode, CloseReason};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Time for which a node without a cluster keeps an unknown caller waiting. Its seeds usually respond sooner.
const UNKNOWN_CALLER_WAIT: Duration = Duration::from_secs(2);

/// A node's description of its cluster. The JSON is part of the wire protocol.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Introduction {
    pub identity: Identity,
    pub address: Option<Address>,
    /// The hashes of the oldest writers that the sender's store had before 0.9.0.
    pub(super) oldest_writers: Vec<u64>,
    /// Unused, but 0.8.0 requires the field.
    pub(super) awaits_receiver: bool,
    /// The sender's verdict. `None` unless it has compared two clusters with data. Only one of the two nodes may have evidence that
    /// they belong together, so a refusal needs both verdicts.
    pub(super) recognises_receiver: Option<bool>,
    /// `None` from 0.8.0.
    pub(super) details: Option<Details>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Details {
    /// The sender's time, which turns its other times into ages.
    pub(super) sent_at: Instant,
    /// The sender's [depth](super::OwnIdentity::seed_depth), while it has no cluster.
    pub(super) seed_depth: Option<u8>,
    /// Whether the sender's cluster was founded although a seed had not responded.
    pub(super) has_given_up: bool,
    /// The seeds on which the sender has given up, and whose cluster it still accepts.
    pub(super) awaited_seeds: Vec<Address>,
    /// Whether the sender has known the receiver as a member, or an operator has told it to join the receiver.
    pub(super) expects_receiver: bool,
    /// Whether the sender started without a cluster, and is not ready yet.
    pub(super) is_starting: bool,
    pub(super) founding: Option<Founding>,
    /// The members that the sender has known, for a receiver that may join. A new node has no other evidence of a replacement.
    pub(super) members: Vec<KnownProcess>,
}

/// The progress of a node's cluster. A node joins the cluster of a peer that is further.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    NoCluster,
    Empty,
    Established,
}

impl Introduction {
    /// Returns the sender's phase. 0.8.0 does not distinguish the first two, and combines its founders with a node in either.
    pub(super) fn phase(&self, own: Phase) -> Phase {
        match &self.details {
            _ if self.identity.is_established => Phase::Established,
            Some(details) if details.seed_depth.is_some() => Phase::NoCluster,
            Some(_) => Phase::Empty,
            None => own.min(Phase::Empty),
        }
    }

    /// Returns the founding of the sender's cluster, in the times of the receiver.
    pub(super) fn founding(&self, now: Instant) -> Option<Founding> {
        let details = self.details.as_ref()?;
        let mut founding = details.founding.clone()?;
        founding.convert_times(|time| details.to_own_time(time, now));
        Some(founding)
    }
}

impl Details {
    pub(super) fn to_own_time(&self, time: Instant, now: Instant) -> Instant {
        now - self.sent_at.since(time)
    }
}

/// An operator's reason for a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Intent {
    None,
    Join,
    Merge,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// The nodes belong to one cluster, or one of them can join the other's.
    Compatible,
    /// A verdict is missing, or this node must first get its cluster through its seeds.
    Undecided,
    Foreign,
}

#[derive(Debug, Default)]
pub struct Comparison {
    /// `None` until the handshake has arrived, and for a peer without an address.
    pub(super) peer: Option<KnownProcess>,
    /// Whether the peer has dialled this node as a member.
    pub(super) is_dialled_by_name: bool,
    /// `None` until it is known.
    pub(super) peer_identity: Option<Identity>,
    /// The peer's depth, while it has no cluster.
    pub(super) peer_depth: Option<u8>,
    pub(super) verdict: Option<bool>,
    /// The revision of this node's identity and the verdict, as the peer knows them. `None` if it needs an introduction.
    pub(super) sent: Option<(u64, Option<bool>)>,
    /// The time since which this node, which has no cluster, has not accepted the peer.
    pub(super) unaccepted_since: Option<Instant>,
}

impl Comparison {
    pub fn on_introduction(&mut self, theirs: &Introduction, own: &Identity) {
        let depth = theirs.details.as_ref().and_then(|details| details.seed_depth);
        let has_changed = self.peer_identity.as_ref().is_some_and(|known| *known != theirs.identity)
            || self.peer_depth.is_some() && depth.is_none();
        self.peer_identity = Some(theirs.identity.clone());
        self.peer_depth = depth;
        // A peer that has changed judges this node again when it receives an introduction.
        if has_changed && !self.is_agreed(own) {
            self.sent = None;
        }
    }

    /// Returns `true` if the link may carry data and members.
    pub fn is_agreed(&self, own: &Identity) -> bool {
        self.peer_identity.as_ref().is_some_and(|peer| peer.overlaps(own))
    }

    /// Fails once a node without a cluster has kept an unknown caller waiting for long enough.
    pub fn check_wait(&self, now: Instant) -> Result<(), CloseReason> {
        if self.unaccepted_since.is_none_or(|since| now < since + UNKNOWN_CALLER_WAIT) {
            return Ok(());
        }
        let reason =
            "a new node joins only the cluster of its own seeds; correct them, or use `rumormill join`";
        Err(CloseReason::new(CloseCode::Busy, reason))
    }
}
