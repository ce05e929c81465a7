//! The record of one member, and how two records of the same member merge. The [list](super::list) contains
//! the records of all members.

use super::metadata::{Metadata, Service, Tags};
use crate::base::record;
use crate::base::role::PeerRole;
use crate::hash;
use crate::id::{Address, Generation, Incarnation, NodeId};
use crate::sort::sort;
use crate::time::Instant;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use serde::{Deserialize, Serialize};

/// Maximum number of accusers in a suspicion: the first accuser, plus the independent confirmations that
/// Lifeguard counts (Dadgar et al. 2018, §4.2: K = 3).
pub const ACCUSERS_MAX: usize = 4;

/// How far a record's generation, incarnation and metadata version may be ahead of the local clock, in
/// milliseconds (about 280 years).
///
/// Generations are derived from clocks, and a node whose clock was reset to 1970 must still accept the
/// records of other nodes. Because the bound advances with time, a node can always refute a record with a
/// greater incarnation.
pub const AHEAD_MAX: u64 = 1 << 43;

/// The reserved tag of an [outbound-only](Member::is_outbound_only) member. Its value lists the member's hubs,
/// separated by commas.
pub const OUTBOUND_ONLY_TAG: &str = "rumormill.outbound-only";

/// A member's status.
///
/// At equal incarnations, the variant that is declared later takes precedence: `Suspect` overrides `Alive`,
/// `Down` overrides `Suspect`, and a member's own announcement that it is leaving overrides them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// The member has started and has not yet reached another member.
    Joining,
    /// The member is running normally.
    Alive,
    /// The member failed a probe. It remains active until it is marked as down.
    Suspect,
    /// The member did not refute a suspicion in time.
    Down,
    /// The member is handing off its data before it leaves.
    Leaving,
    /// The member left gracefully, or an operator removed it.
    Left,
}

impl Status {
    /// All statuses, in order of precedence.
    pub const ALL: [Self; 6] =
        [Self::Joining, Self::Alive, Self::Suspect, Self::Down, Self::Leaving, Self::Left];

    /// Returns `true` if a member with this status participates in gossip.
    pub fn is_active(self) -> bool {
        matches!(self, Self::Joining | Self::Alive | Self::Suspect)
    }

    /// Returns `true` if the member is down or has left.
    pub fn is_inactive(self) -> bool {
        matches!(self, Self::Down | Self::Left)
    }

    /// Returns the lower-case name that the API uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Joining => "joining",
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Down => "down",
            Self::Leaving => "leaving",
            Self::Left => "left",
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A member's record: its status, its accusers, and its tags and services.
///
/// When two records of one member are merged, the one with the greater [`precedence`](Self::precedence) wins.
/// That compares the incarnation, then the status, and then fields that differ only if two nodes claim the
/// same name. The accusers of one suspicion are combined. The metadata with the later version is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node's name.
    pub id: NodeId,
    /// The SWIM incarnation number. The member increases it to refute a suspicion or a report that it is
    /// down.
    pub incarnation: Incarnation,
    /// The member's status.
    pub status: Status,
    /// Identifies one run of the node. If two nodes have the same name, the one that started earlier keeps
    /// it.
    pub generation: Generation,
    /// The address at which the member can be dialled. A member without one is a client node, such as a browser. It
    /// gossips only with its relay, and is not on the *ring*, the order of members from which broadcast trees are built.
    pub address: Option<Address>,
    /// The member to which a client node is connected. A member with an address names itself once it has left permanently.
    pub relay: Option<NodeId>,
    /// The members whose probes failed, if this member is suspected. Limited to the four names
    /// that sort first.
    #[serde(deserialize_with = "record::bounded::<ACCUSERS_MAX, _, _>")]
    pub accusers: Vec<NodeId>,
    /// The member's tags and services.
    #[serde(with = "record::one")]
    pub metadata: Metadata,
}

impl Member {
    /// Creates the initial record of a generation.
    pub fn new(id: NodeId, generation: Generation, status: Status, address: Option<Address>) -> Self {
        Self {
            id,
            incarnation: generation.first_incarnation(),
            status,
            generation,
            address,
            relay: None,
            accusers: Vec::new(),
            metadata: Metadata::default(),
        }
    }

    /// Returns `true` if the member has no address and therefore cannot be dialled.
    pub fn is_client(&self) -> bool {
        self.address.is_none()
    }

    /// Returns `true` if the member is a complete node that accepts no links. See
    /// [`Engine::outbound_only`](crate::Engine::outbound_only).
    pub fn is_outbound_only(&self) -> bool {
        self.is_client() && self.metadata.tags.contains_key(OUTBOUND_ONLY_TAG)
    }

    /// Returns `true` if the member is a browser tab, which submits only its own writes.
    pub fn is_browser_client(&self) -> bool {
        self.role() == PeerRole::BrowserClient
    }

    /// Returns `true` if the member has left, and is not expected to return.
    pub(crate) fn has_retired(&self) -> bool {
        self.status == Status::Left && self.relay.as_ref() == Some(&self.id)
    }

    /// Returns the role that the record implies.
    pub(crate) fn role(&self) -> PeerRole {
        if !self.is_client() {
            PeerRole::Full
        } else if self.is_outbound_only() {
            PeerRole::OutboundOnly
        } else {
            PeerRole::BrowserClient
        }
    }

    /// Returns the members to which an outbound-only member keeps links.
    pub fn hubs(&self) -> Vec<NodeId> {
        match self.metadata.tags.get(OUTBOUND_ONLY_TAG) {
            Some(names) if self.is_client() => {
                names.split(',').filter_map(|name| NodeId::new(name).ok()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns `true` if the member is on the ring, that is, if it is active and has an address.
    pub fn is_in_tree(&self) -> bool {
        self.status.is_active() && !self.is_client()
    }

    /// Returns `true` if the member is down and is not a browser client, which would soon be marked as left.
    pub(crate) fn is_down_full_node(&self) -> bool {
        self.status == Status::Down && self.role().is_replica()
    }

    /// Returns the merge of two records of the same member. The operation is commutative, associative and
    /// idempotent.
    pub fn merged(&self, other: &Self) -> Self {
        let (mut joined, lesser) = match self.precedence().cmp(&other.precedence()) {
            Ordering::Less => (other.clone(), self),
            Ordering::Greater => (self.clone(), other),
            Ordering::Equal => {
                let mut joined = self.clone();
                joined.accusers.extend(other.accusers.iter().cloned());
                sort(&mut joined.accusers);
                joined.accusers.dedup();
                joined.accusers.truncate(ACCUSERS_MAX);
                (joined, other)
            }
        };
        joined.adopt_newer_metadata(lesser);
        joined
    }

    /// Adopts the tags and services of another record of the same member if they are newer.
    pub(super) fn adopt_newer_metadata(&mut self, other: &Self) {
        if self.metadata < other.metadata {
            self.metadata = other.metadata.clone();
        }
    }

    /// Returns `true` if merging this record into `other` would change `other`.
    pub fn adds_to(&self, other: &Self) -> bool {
        self != other && other.merged(self) != *other
    }

    /// Returns the record's precedence in a merge: all fields that are totally ordered.
    pub fn precedence(&self) -> impl Ord + use<'_> {
        (self.incarnation, self.status, self.generation, &self.address, &self.relay)
    }

    /// Returns how far the record's generation, incarnation or metadata version is ahead of
    /// `now`, in milliseconds.
    pub(crate) fn clock_lead_ms(&self, now: Instant) -> u64 {
        let Metadata { version, generation, .. } = &self.metadata;
        let latest = [self.incarnation.0, self.generation.0, *version, generation.0].into_iter().max();
        latest.unwrap_or(0).saturating_sub(now.as_micros() / 1_000)
    }

    /// Returns the services that the member's current generation has published.
    pub fn services(&self) -> &[Service] {
        if self.metadata.generation == self.generation { &self.metadata.services } else { &[] }
    }

    /// Returns the member's tags, or `None` if its current generation has not published any metadata.
    pub fn tags(&self) -> Option<&Tags> {
        (self.metadata.generation == self.generation).then_some(&*self.metadata.tags)
    }

    /// Returns the hash that is used to compare member lists.
    pub(super) fn hash(&self) -> u64 {
        let text = |text: Option<&str>| text.map_or(0, |text| hash::part(text, &[]));
        // The hash omits the suspecting members. Only they need to know of each other, and they are
        // notified directly.
        hash::part(
            self.id.as_str(),
            &[
                self.incarnation.0,
                self.status as u64,
                self.generation.0,
                text(self.address.as_ref().map(Address::as_str)),
                text(self.relay.as_ref().map(NodeId::as_str)),
                self.metadata.version,
                self.metadata.generation.0,
            ],
        )
    }
}
