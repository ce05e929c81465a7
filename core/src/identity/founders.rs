//! A cluster's identity, and the rules by which two identities are combined.

use crate::hash::{chain, part};
use crate::id::{Address, Generation, NodeId};
use alloc::collections::BTreeSet;
use serde::{Deserialize, Serialize};

/// Maximum number of founders of a cluster without data. Each change is sent on all links, so later nodes must cause none.
const INITIAL_FOUNDERS_MAX: usize = 8;

/// Maximum number of founders. It leaves room for the founders of merged clusters. Beyond it, common writes connect them.
const FOUNDERS_MAX: usize = 32;

/// One start of one member. Earlier starts sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Process {
    pub(super) generation: Generation,
    /// The [hash](member_hash) of the member's name and address.
    pub(super) member: u32,
}

impl Process {
    pub(super) fn new(node: &NodeId, address: Option<&Address>, generation: Generation) -> Self {
        Self { generation, member: member_hash(node, address) }
    }
}

/// Identifies a member across its restarts. The name is not enough, because two clusters can use the same names.
pub(super) fn member_hash(node: &NodeId, address: Option<&Address>) -> u32 {
    let address_hash = part(address.map_or("", Address::as_str), &[]);
    part(node.as_str(), &[address_hash]) as u32
}

/// Returns the hash of a name or of a seed's URL. It is never 0.
pub(super) fn text_hash(text: &str) -> u32 {
    (part(text, &[]) as u32).max(1)
}

/// The JSON of an identity is part of the wire protocol and of the data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// Empty until the node has met a peer or has a cluster.
    pub(super) founders: BTreeSet<Process>,
    /// Whether the cluster has had data of its own.
    pub(super) is_established: bool,
}

impl Identity {
    pub fn is_established(&self) -> bool {
        self.is_established
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        !self.founders.is_disjoint(&other.founders)
    }

    /// Returns a hash of each founder. Backups store them, so they never change.
    pub fn founder_hashes(&self) -> impl Iterator<Item = u32> {
        self.founders.iter().map(|founder| chain(founder.generation.0, u64::from(founder.member)) as u32)
    }

    /// Returns the hash that a handshake carries. It is 0 only without founders.
    pub(super) fn fingerprint(&self) -> u32 {
        if self.founders.is_empty() {
            return 0;
        }
        let mut hash = u64::from(self.is_established);
        for founder in &self.founders {
            hash = chain(chain(hash, founder.generation.0), u64::from(founder.member));
        }
        (hash as u32).max(1)
    }

    /// Adds `other`. The oldest founders remain, so that all nodes reach the same result in any order.
    pub(super) fn unite(&mut self, other: &Self) {
        self.is_established |= other.is_established;
        self.founders.extend(&other.founders);
        let founders_max = if self.is_established { FOUNDERS_MAX } else { INITIAL_FOUNDERS_MAX };
        while self.founders.len() > founders_max {
            self.founders.pop_last();
        }
    }
}
