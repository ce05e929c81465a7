//! A node's history of incidents.

use crate::inventory::DeploymentView;
use rumormill_core::{Generation, NodeId};
use serde::{Deserialize, Serialize};

/// Maximum number of incidents that a node keeps. Closed incidents are evicted first.
#[doc(hidden)]
pub const KEPT_MAX: usize = 256;

/// The response of `GET incidents`: the latest incidents since the node started.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentList {
    /// The incidents, oldest first.
    pub incidents: Vec<IncidentView>,
    /// The nodes that are in maintenance now. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub maintenance: Vec<NodeMaintenance>,
    /// The drift, the halts and the outages of leaves, for the keys in the token's scope: the open ones in the order of their keys,
    /// and then the latest 64 resolved ones from newest to oldest. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<DeploymentIncident>,
}

/// A period in which a member was not alive or a service was not up, or a merge of two clusters, as observed
/// by the responding node.
#[non_exhaustive]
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
    /// `suspect`, `down` or `left` for a member, `degraded` or `down` for a service, `merged` for a merge,
    /// `disk-fault` for the service `data directory`, `held` for the service `old data`, `refused` for the service
    /// `other cluster`, `stalled` for the service `missing writes`, and `disconnected` for a leaf's service `hub connection`.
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
    /// its node`, `maintenance`, `removed` if the member was purged, `released` for a held node, or `expired` for a merge. Null while the
    /// incident is open.
    pub then: Option<String>,
    /// For an incident of a member, the names of up to 32 services that the member had when the incident began.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub affected: Vec<String>,
    /// For an incident of an instance, the name of its service. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_name: Option<String>,
    /// Whether the instance was down because of maintenance. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
    /// The affected services that had no usable instance at some time during the incident. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub down_services: Vec<String>,
}

impl IncidentView {
    /// Creates an open incident of a member.
    pub fn new(node: NodeId, generation: Generation, state: String, since_us: u64) -> Self {
        Self {
            node,
            generation,
            service: None,
            state,
            reason: String::new(),
            since_us,
            began_earlier: false,
            until_us: None,
            then: None,
            affected: Vec::new(),
            service_name: None,
            maintenance: false,
            down_services: Vec::new(),
        }
    }
}

/// A period in which machines had drifted from a key, its bundle was halted, or a service failed on leaves, as observed by the
/// responding node.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeploymentIncident {
    /// The key. For an outage, a key of one affected leaf.
    pub key: String,
    /// `drift`, `halt`, `stall` or `outage`. Later versions can add others.
    pub kind: String,
    /// A summary, such as `shop/conf has drifted: 2 of 30 machines`. A resolved incident describes its worst moment.
    pub title: String,
    /// For drift, up to five machines and their states. For an open halt, the next step. For a stall, its cause. For an outage,
    /// up to five leaves.
    pub detail: String,
    /// The nodes that have drifted, have rejected the bundle or have the outage, sorted by name. An outage or a resolved incident
    /// lists up to 32.
    pub nodes: Vec<String>,
    /// When the responding node noticed the incident, in microseconds since the Unix epoch. For an incident that is older than
    /// the node's start, the time of the report that shows it. A node always sends this field.
    pub since_us: Option<u64>,
    /// When the incident ended, in the same unit, or null while it is open.
    pub until_us: Option<u64>,
    /// The service of an outage. Absent for other kinds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// Whether that service is usable on no online leaf. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_critical: bool,
}

impl DeploymentIncident {
    /// The `kind` of drift.
    pub const DRIFT: &str = "drift";

    /// The `kind` of a halt.
    pub const HALT: &str = "halt";

    /// The `kind` of a deployment that has no free place and no running trial.
    pub const STALL: &str = "stall";

    /// The `kind` of a service that fails on online leaves.
    pub const OUTAGE: &str = "outage";

    /// Returns the present drift of a key, without its detail and its start.
    #[doc(hidden)]
    pub fn of_drift(view: &DeploymentView) -> Option<Self> {
        let mut nodes = Vec::new();
        for machine in view.drifted() {
            if nodes.last() != Some(&machine.node) {
                nodes.push(machine.node.clone());
            }
        }
        if nodes.is_empty() {
            return None;
        }
        let title = format!("{} has drifted: {}", view.key, view.count_drift());
        Some(Self { key: view.key.clone(), kind: Self::DRIFT.to_owned(), title, nodes, ..Self::default() })
    }

    /// Returns `true` until the incident is resolved.
    pub fn is_open(&self) -> bool {
        self.until_us.is_none()
    }

    /// Returns `true` if the incident is drift that has not ended.
    pub fn is_open_drift(&self) -> bool {
        self.is_open() && self.kind == Self::DRIFT
    }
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
