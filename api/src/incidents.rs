//! A node's history of incidents.

use rumormill_core::{Generation, NodeId};
use serde::{Deserialize, Serialize};

/// The response of `GET incidents`: the latest incidents since the node started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentList {
    /// The incidents, oldest first.
    pub incidents: Vec<IncidentView>,
}

/// A period in which a member was not alive or a service was not up, or a merge of two clusters, as observed
/// by the responding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentView {
    /// The affected member. For a merge, the node that detected it.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// The member's generation when the incident began.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub generation: Generation,
    /// The affected service, or null if the incident concerns the member itself. For a merge it is `cluster
    /// data`, which is not a valid service name.
    pub service: Option<String>,
    /// `suspect`, `down` or `left` for a member, `degraded` or `down` for a service, and `merged` for a
    /// merge.
    pub state: String,
    /// The latest connection error for a member, the latest reason that a service reported, or a description
    /// of the merge. Empty if unknown.
    pub reason: String,
    /// When the responding node noticed the incident, in microseconds since the Unix epoch.
    pub since_us: u64,
    /// Whether the incident may have begun earlier, because the responding node did not know the member or
    /// service before, or could not reach it.
    pub began_earlier: bool,
    /// When the incident ended, in microseconds since the Unix epoch, or null while it is open.
    pub until_us: Option<u64>,
    /// The state that followed: a member's status, a service's health, `restarted`, `withdrawn`, `gone with
    /// its node`, `maintenance`, `removed` if the member was purged, or `expired` for a merge. Null while the
    /// incident is open.
    pub then: Option<String>,
}

/// A node whose instances are all in maintenance, including those that it registers later.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NodeMaintenance {
    /// The node's name.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// The reason for maintenance.
    pub reason: String,
}

impl NodeMaintenance {
    /// Creates an entry.
    pub fn new(node: NodeId, reason: String) -> Self {
        Self { node, reason }
    }
}
