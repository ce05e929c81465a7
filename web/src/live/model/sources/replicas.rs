//! Determines which members have the connected node's version of the selected key. This module compares the
//! members' responses; it sends no queries.

use rumormill_core::ordered::Map;
use rumormill_core::{Kind, NodeId};
use std::collections::BTreeMap;

/// Time for which a response stays valid while later queries fail, in milliseconds (a few polls). A busy node
/// rejects some queries, which implies nothing about the queried member.
pub(in crate::live::model) const VALID_FOR_MS: u64 = 5_000;

/// The version of each kind of value stored under a key.
pub(in crate::live::model) type Versions = BTreeMap<Kind, String>;

/// A member's copy of the key, compared with the connected node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replica {
    /// The member has the same version, or neither has a value.
    Same,
    Different,
    /// The member has no value, but the connected node has one.
    Missing,
    Unknown,
}

impl Replica {
    pub fn as_str(self) -> &'static str {
        ["same version", "different version", "missing", "unknown"][self as usize]
    }
}

/// The selected key, and the members' versions of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Replicas {
    pub key: String,
    /// Each member's latest versions, and their arrival time in milliseconds on the browser's clock.
    pub(in crate::live::model) responses: Map<NodeId, (u64, Versions)>,
    /// Time of the key's latest change on the connected node, in milliseconds on the browser's clock.
    pub changed_ms: u64,
}

impl Replicas {
    pub fn new(key: String) -> Self {
        Self { key, responses: Map::new(), changed_ms: 0 }
    }

    /// Records a member's response, or `None` if the query failed.
    pub fn record(&mut self, member: NodeId, versions: Option<Versions>, now_ms: u64) {
        match versions {
            Some(versions) => drop(self.responses.insert(member, (now_ms, versions))),
            None => self
                .responses
                .retain(|id, (at_ms, _)| *id != member || now_ms.saturating_sub(*at_ms) <= VALID_FOR_MS),
        }
    }
}
