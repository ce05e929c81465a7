//! What is known of one member, and how two records of one become one that knows all
//! that either does. Who the others are is the [list](super::list)'s business.

use super::metadata::{Metadata, Service, Tags};
use crate::base::record;
use crate::hash;
use crate::id::{Address, Generation, Incarnation, NodeId};
use crate::sort::sort;
use crate::time::Instant;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use serde::{Deserialize, Serialize};

/// Most accusers that a suspicion names: as many independent confirmations as
/// Lifeguard counts (Dadgar et al. 2018, §4.2: K = 3), and the first accuser.
pub const ACCUSERS_MAX: usize = 4;

/// How far ahead of a node's own clock the numbers of a record may be, in
/// milliseconds: 280 years. Lives are numbered by clocks, and one that begins
/// anew in 1970 must still believe the others. That the greatest number moves on
/// with time always leaves a greater one, to deny what was said with it.
pub const AHEAD_MAX: u64 = 1 << 43;

/// What the cluster believes of a member. At equal incarnations the later one
/// in this order wins: a suspicion beats life, death beats suspicion, and what
/// a node says of its own leaving beats what others believe of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// Started, and has not yet heard from another member.
    Joining,
    /// Takes part.
    Alive,
    /// Did not answer someone; takes part until it is down.
    Suspect,
    /// Was suspected and did not deny it in time.
    Down,
    /// Hands over what it has, and will be gone.
    Leaving,
    /// Said goodbye.
    Left,
}

impl Status {
    /// All statuses, in order.
    pub const ALL: [Self; 6] =
        [Self::Joining, Self::Alive, Self::Suspect, Self::Down, Self::Leaving, Self::Left];

    /// Is it gossiped with, and in the tree if it can be dialled?
    pub fn is_active(self) -> bool {
        matches!(self, Self::Joining | Self::Alive | Self::Suspect)
    }

    /// Is it over with this life of the node?
    pub fn is_gone(self) -> bool {
        matches!(self, Self::Down | Self::Left)
    }

    /// The status in one lower-case word, as in the API.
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

/// What is known of one node: its standing, who accuses it, and what it says of itself.
///
/// Records of one node merge: of two standings the greater holds, by
/// incarnation, then status, then by fields that only differ where two nodes
/// claim one name; the accusers of one suspicion add up; of metadata the later
/// version holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node's name.
    pub id: NodeId,
    /// How late this record is: who denies what is said of it takes a greater one.
    pub incarnation: Incarnation,
    /// What is believed of it.
    pub status: Status,
    /// Which run of the node this is. Of two nodes with one name the one that was
    /// started earlier keeps it.
    pub generation: Generation,
    /// Where it can be dialled; none if it cannot. Such a member is a client node:
    /// nobody's partner but its relay's, and not in the tree.
    pub address: Option<Address>,
    /// Through whom a member that cannot be dialled takes part.
    pub relay: Option<NodeId>,
    /// Who did not get an answer, if it is suspected; the least names of them.
    #[serde(deserialize_with = "record::bounded::<ACCUSERS_MAX, _, _>")]
    pub accusers: Vec<NodeId>,
    /// What it says of itself.
    #[serde(with = "record::one")]
    pub metadata: Metadata,
}

impl Member {
    /// A node in the first moment of a run.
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

    /// Is it active without being dialable?
    pub fn is_client(&self) -> bool {
        self.address.is_none()
    }

    /// Is it gossiped with, and does it have a place in the tree?
    pub fn is_in_tree(&self) -> bool {
        self.status.is_active() && !self.is_client()
    }

    /// This record with everything that another one of the same node knows
    /// better. Commutative, associative, idempotent.
    pub fn joined(&self, other: &Self) -> Self {
        let (mut joined, lesser) = match self.standing().cmp(&other.standing()) {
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
        joined.join_metadata(lesser);
        joined
    }

    /// Takes the tags and services of another record of the same node, if they are newer.
    pub(super) fn join_metadata(&mut self, other: &Self) {
        if self.metadata < other.metadata {
            self.metadata = other.metadata.clone();
        }
    }

    /// Does this record know anything better than that one?
    pub fn adds_to(&self, other: &Self) -> bool {
        self != other && other.joined(self) != *other
    }

    /// Everything of the record that orders totally.
    pub fn standing(&self) -> impl Ord + use<'_> {
        (self.incarnation, self.status, self.generation, &self.address, &self.relay)
    }

    /// How far ahead of a clock its numbers are, in milliseconds.
    pub(crate) fn ahead(&self, now: Instant) -> u64 {
        let Metadata { version, generation, .. } = &self.metadata;
        let latest = [self.incarnation.0, self.generation.0, *version, generation.0].into_iter().max();
        latest.unwrap_or(0).saturating_sub(now.as_micros() / 1_000)
    }

    /// Its services, if this very run of the node published them.
    pub fn services(&self) -> &[Service] {
        if self.metadata.generation == self.generation { &self.metadata.services } else { &[] }
    }

    /// Its tags, if this very run of the node has said them.
    pub fn tags(&self) -> Option<&Tags> {
        (self.metadata.generation == self.generation).then_some(&*self.metadata.tags)
    }

    /// Two records that make no difference to others have one hash.
    pub(super) fn hash(&self) -> u64 {
        let text = |text: Option<&str>| text.map_or(0, |text| hash::part(text, &[]));
        // Who accuses a member does not count: only its accusers need to know, and they hear of it directly.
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
