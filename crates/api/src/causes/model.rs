//! The input and the output of the grouping.

use crate::incidents::DeploymentIncident;
use crate::incidents::NodeMaintenance;
use crate::{IncidentView, InstanceView, MemberView};
use rumormill_core::NodeId;
use rumormill_core::sort::sort;

/// The outcome of an instance's incident if its node became inactive.
pub const NODE_LOST: &str = "gone with its node";

/// Time within which a reachable node refutes a suspicion, in microseconds. Two gossip rounds at the default interval.
pub(super) const REFUTATION_US: u64 = 2_000_000;

/// Returns `true` if a member is a browser tab. Closing a tab is routine, so its absence is not a failure.
pub fn is_browser_tab(member: &MemberView) -> bool {
    member.address.is_none() && !member.is_self && !member.is_outbound_only()
}

/// Removes the timestamp that a health check puts before its output.
pub fn untimed(output: &str) -> &str {
    let parts = output.strip_prefix("since ").and_then(|rest| rest.split_once("Z: "));
    parts.map_or(output, |(_, rest)| rest)
}

/// One node's knowledge of the cluster. The order of the lists does not matter.
#[derive(Debug, Clone, Copy, Default)]
pub struct Input<'a> {
    /// The current members.
    pub members: &'a [&'a MemberView],
    /// The current instances.
    pub instances: &'a [InstanceView],
    /// The nodes that are in maintenance.
    pub maintenance: &'a [NodeMaintenance],
    /// The incident records, with one witness for each incident.
    pub records: &'a [Record],
    /// The records of all witnesses for which [`Record::is_reconnection`] is true. They prove partitions.
    pub reconnections: &'a [Record],
}

/// An incident, and the node that recorded it.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    /// The incident.
    pub view: IncidentView,
    /// The node that recorded the incident.
    pub witness: NodeId,
}

impl Record {
    /// Attributes an incident to the node that recorded it.
    pub fn new(incident: IncidentView, witness: NodeId) -> Self {
        Self { view: incident, witness }
    }

    /// Returns `true` if a member was unreachable and returned without a restart.
    pub fn is_reconnection(&self) -> bool {
        self.view.service.is_none() && self.view.then.as_deref() == Some("alive")
    }

    /// Returns `true` for a reconnection that took longer than the refutation of a rumor.
    pub fn is_lost_contact(&self) -> bool {
        self.is_reconnection() && self.view.until_us >= Some(self.view.since_us + REFUTATION_US)
    }
}

/// How urgently a failure needs attention. The most urgent sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// A node is down, is held back or cannot write to its disk, a service has no usable instance, or two clusters have merged.
    Critical,
    /// Any other open failure.
    Warning,
    /// Maintenance, or a resolved failure.
    Info,
}

impl DeploymentIncident {
    /// Returns the severity, which for a resolved incident is that of its worst moment.
    #[doc(hidden)]
    pub fn severity(&self) -> Severity {
        if self.is_critical { Severity::Critical } else { Severity::Warning }
    }
}

impl Severity {
    /// Returns the name in lower case.
    pub fn as_str(self) -> &'static str {
        ["critical", "warning", "info"][self as usize]
    }
}

/// The state of a node or an instance during a symptom. The worst sorts first.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// The node connected two clusters that both had data.
    Merged,
    /// The node or instance is down, or in a state that this version does not know.
    Down,
    /// The node is suspected.
    Suspect,
    /// The instance is degraded.
    Degraded,
    /// The node restarted before it was suspected.
    Restarted,
    /// The node left gracefully.
    Left,
    /// The node or instance is in maintenance.
    Maintenance,
    /// Writes to the node's disk fail or stall.
    DiskFault,
    /// The node's data is older than the cluster's restore from a backup.
    Held,
    /// The node is a leaf without a connection to a hub.
    Disconnected,
    /// The node refuses a peer of another cluster.
    Refused,
    /// The node lacks writes, and its replication makes no progress.
    Stalled,
}

impl State {
    /// Returns the name in lower case.
    pub fn as_str(self) -> &'static str {
        [
            "merged",
            "down",
            "suspected",
            "degraded",
            "restarted",
            "left",
            "maintenance",
            "disk fault",
            "held back",
            "disconnected",
            "refused",
            "stalled",
        ][self as usize]
    }

    /// Returns `true` for a state of a node that the lists of members and instances do not show.
    pub(super) fn is_only_recorded(self) -> bool {
        matches!(
            self,
            Self::Merged | Self::DiskFault | Self::Held | Self::Disconnected | Self::Refused | Self::Stalled
        )
    }
}

/// A period in which one node or one instance was unhealthy. Symptoms sort by their start.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Symptom {
    /// The start in microseconds since the Unix epoch, or `None` if no record has it.
    pub since_us: Option<u64>,
    /// The end in the same unit, or `None` while the symptom is open.
    pub until_us: Option<u64>,
    /// Whether the symptom may have begun before `since_us`.
    pub began_earlier: bool,
    /// The affected node, or the node of the affected instance.
    pub node: NodeId,
    /// The ID of the instance, or `None` for a symptom of the node.
    pub instance: Option<String>,
    /// The service of the instance, or the services of the node.
    pub services: Vec<String>,
    /// Those of `services` that had no usable instance at some time during the symptom, as far as that was recorded.
    pub down_services: Vec<String>,
    /// The state of the node or instance.
    pub state: State,
    /// The check output, connection error or reason for maintenance. Empty if unknown.
    pub reason: String,
    /// The state that followed, as in [`IncidentView::then`].
    pub then: Option<String>,
    /// The node that recorded the start.
    pub witness: Option<NodeId>,
}

impl Symptom {
    /// Returns `true` if a node was suspected or marked as down, and refuted that immediately. Outdated rumors cause this
    /// when a partition heals.
    pub fn is_refuted_rumor(&self) -> bool {
        let (Some(since_us), Some(until_us)) = (self.since_us, self.until_us) else { return false };
        let has_returned = self.instance.is_none() && self.then.as_deref() == Some("alive");
        has_returned && !self.began_earlier && until_us < since_us + REFUTATION_US
    }
}

/// The common cause of a group's symptoms.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Two clusters that both had data have merged.
    Merge,
    /// Instances of this service fail on running nodes.
    Service(String),
    /// All services on this running node fail, and they fail nowhere else.
    Host(NodeId),
    /// Nodes do not respond. They may have crashed, or be on the other side of a partition.
    Unreachable,
    /// Two sets of running nodes lost contact with each other. The larger set comes first.
    Partition([Vec<NodeId>; 2]),
    /// Nodes restarted before they were suspected.
    Restart,
    /// Nodes left gracefully.
    Leave,
    /// This node is in maintenance.
    NodeMaintenance(NodeId),
    /// Instances are in maintenance for this reason.
    Maintenance(String),
    /// Writes to this node's disk fail or stall.
    Disk(NodeId),
    /// Nodes are held back, because their data is older than a restore.
    Held,
    /// Nodes were suspected, and refuted that immediately.
    Rumor,
    /// A leaf has no connection to a hub.
    Uplink,
    /// Nodes refuse peers of another cluster.
    Refusal,
    /// Replication makes no progress.
    Stall,
}

/// The symptoms that have one cause. They are either all open or all resolved.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// The common cause.
    pub cause: Cause,
    /// The severity, which applies to all symptoms.
    pub severity: Severity,
    /// The worst severity that the failure has had. Unlike `severity`, it remains after the end.
    pub peak: Severity,
    /// A few words for a status line, such as `auth is down`.
    pub headline: String,
    /// The headline and the impact, such as `auth is down: 20 of 20 instances`.
    pub title: String,
    /// The most frequent reason of the worst symptoms. Empty if unknown.
    pub reason: String,
    /// The start in microseconds since the Unix epoch, or `None` if no record has it.
    pub since_us: Option<u64>,
    /// Whether the failure may have begun before `since_us`.
    pub began_earlier: bool,
    /// The end in the same unit, or `None` while the group is open.
    pub until_us: Option<u64>,
    /// The affected services, starting with those that have no usable instance.
    pub services: Vec<String>,
    /// The symptoms, oldest first. There is at least one.
    pub symptoms: Vec<Symptom>,
    /// The number of affected instances whose service has no usable instance.
    pub(super) outage_size: usize,
    /// The number of affected instances that are down.
    pub(super) instance_count: usize,
}

impl Group {
    /// Returns `true` until the group is resolved.
    pub fn is_open(&self) -> bool {
        self.until_us.is_none()
    }

    /// Returns `true` if the group is open and is not maintenance.
    pub fn needs_attention(&self) -> bool {
        self.severity != Severity::Info
    }

    /// Returns the nodes that have symptoms, sorted by name.
    pub fn nodes(&self) -> Vec<&NodeId> {
        distinct(self.symptoms.iter().map(|symptom| &symptom.node).collect())
    }
}

/// Sorts items and removes duplicates.
pub(super) fn distinct<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    sort(&mut items);
    items.dedup();
    items
}
