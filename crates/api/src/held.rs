//! The nodes that a cluster holds back, because their data is older than its restore from a backup.

use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// What happens to the data of held nodes.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Decision {
    /// They exchange no data with the cluster.
    #[default]
    Hold,
    /// They join with their data, and keep a copy. Their counters are added to the restored ones, and deleted keys return.
    Merge,
    /// They replace their data with the cluster's, and keep a copy.
    Discard,
}

impl Decision {
    /// Returns the name that the API uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hold => "hold",
            Self::Merge => "merge",
            Self::Discard => "discard",
        }
    }
}

/// The response of `GET held`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HeldView {
    /// The time of the first restore into the responding node's cluster, in microseconds since the Unix epoch, or null if
    /// there was none.
    pub restored_us: Option<u64>,
    /// The decision for all held nodes, including those that return later.
    pub decision: Decision,
    /// The nodes that the cluster has held back within the last hour, and that have not joined since. Sorted by name.
    pub nodes: Vec<HeldNode>,
    /// If the responding node is itself held back, the node of the rebuilt cluster that it has reached.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub held_by: Option<NodeId>,
    /// A node that would hold the responding one back, if an operator had not dismissed its restore.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub dismissed_peer: Option<NodeId>,
    /// Whether `GET held/copy` returns the responding node's data from before a discard or a merge.
    pub has_copy_in_memory: bool,
}

/// A node that is held back.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HeldNode {
    /// The node's name.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// Its gossip address, or null if it is outbound-only. A member can have the same name.
    pub address: Option<String>,
    /// The number of its entries when it was listed.
    pub entries: u64,
    /// The number of active members on its side at that time, including itself.
    pub members: u64,
    /// Whether it has a data directory. False if it does not report that.
    #[serde(default)]
    pub has_disk: bool,
    /// Whether an operator on its side has declared the restore a mistake.
    #[serde(default)]
    pub has_dismissed: bool,
}

impl HeldNode {
    /// Creates an entry.
    pub fn new(node: NodeId, entries: u64, members: u64) -> Self {
        Self { node, address: None, entries, members, has_disk: false, has_dismissed: false }
    }
}

/// Request body of `PUT held`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DecisionBody {
    /// The new decision.
    pub decision: Decision,
}

impl DecisionBody {
    /// Creates a body.
    pub fn new(decision: Decision) -> Self {
        Self { decision }
    }
}

/// The response of `GET held/replaced`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReplacedValues {
    /// Sorted by key. A page can be empty although more follow.
    pub values: Vec<ReplacedValue>,
    /// The `after` parameter for the next page, or null after the last.
    pub next: Option<String>,
}

/// A merged node's value that has lost against a different one of the rebuilt cluster.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReplacedValue {
    /// The key of the register.
    pub key: String,
    /// The node that wrote the replaced value.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub author: NodeId,
    /// The time of that write, in microseconds since the Unix epoch.
    pub stamp_us: u64,
}

impl ReplacedValue {
    /// Creates an entry.
    pub fn new(key: String, author: NodeId, stamp_us: u64) -> Self {
        Self { key, author, stamp_us }
    }
}
