//! The inventory: the version of a key that each machine runs, as `sync` and `render --staged` report it.

use serde::{Deserialize, Serialize};

/// Maximum number of machines that a description names.
#[doc(hidden)]
pub const NAMED_MAX: usize = 5;

/// Response to `GET deployments`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeploymentList {
    /// The keys that machines have reported, in ascending order. Of the keys that only leaves report, the list has at most 200,
    /// and prefers those with problems.
    pub deployments: Vec<DeploymentView>,
    /// The services for which online leaves report, in ascending order. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leaf_services: Vec<LeafService>,
}

/// The health of a service on all online leaves.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeafService {
    /// Name of the service, in lower case.
    pub name: String,
    /// The number of leaves on which it is up.
    pub up: u32,
    /// The number of leaves on which it is degraded.
    pub degraded: u32,
    /// The number of leaves on which it is down, or has an unknown health.
    pub down: u32,
    /// The number of leaves on which it is in maintenance.
    pub maintenance: u32,
}

/// The machines that use a key.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeploymentView {
    /// The key.
    pub key: String,
    /// Whether the value is a bundle.
    pub is_bundle: bool,
    /// Identifies the value. Null if the key has none.
    pub version: Option<String>,
    /// The revision of the bundle, or the time at which another value was written.
    pub revision: Option<String>,
    /// The machines, sorted by node. A node has one entry for each of its directories and files. Of more than 200 leaves, the
    /// list has only some with each state.
    pub machines: Vec<MachineView>,
    /// The halt of the bundle. Absent unless machines wait because too many others have rejected it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halt: Option<HaltView>,
    /// The progress of a bundle with `max_failures`. Absent after a halt, and if no machine waits for its admission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<AdmissionView>,
    /// Whether `deploy resume` has removed the bundle's `max_failures` after a halt. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_limit_removed: bool,
    /// Phrases that describe machines which `machines` does not list. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

#[doc(hidden)]
impl DeploymentView {
    /// Returns the machines that have drifted.
    pub fn drifted(&self) -> impl Iterator<Item = &MachineView> {
        self.machines.iter().filter(|machine| machine.is_drift)
    }

    /// Returns `true` if the deployment is stalled.
    pub fn is_stalled(&self) -> bool {
        self.admission.as_ref().is_some_and(|admission| admission.is_stalled)
    }

    /// Returns a phrase such as `2 of 30 machines`.
    pub fn count_drift(&self) -> String {
        let total = MachineView::count(&self.machines);
        let noun = if total == 1 { "machine" } else { "machines" };
        format!("{} of {total} {noun}", MachineView::count(self.drifted()))
    }

    /// Returns a phrase that names the first machines that have drifted, and their states.
    pub fn describe_drift(&self) -> String {
        let named = self.drifted().take(NAMED_MAX);
        let names: Vec<_> =
            named.map(|machine| format!("{} ({})", machine.node, machine.state.as_str())).collect();
        abbreviate(&names, MachineView::count(self.drifted()))
    }
}

/// Joins the first few of `total` names.
#[doc(hidden)]
pub fn abbreviate(names: &[String], total: usize) -> String {
    let names = &names[..names.len().min(NAMED_MAX)];
    match total.saturating_sub(names.len()) {
        0 => names.join(", "),
        omitted => format!("{} and {omitted} more", names.join(", ")),
    }
}

/// The cause of a halt.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HaltView {
    /// The number of machines that have rejected the bundle.
    pub rejections: u32,
    /// The bundle's `max_failures`.
    pub limit: u32,
}

/// The reason that machines wait before they try a bundle with `max_failures`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AdmissionView {
    /// Whether the deployment needs an operator to continue, unless a machine recovers. `obstacle` gives the reason.
    pub is_stalled: bool,
    /// A phrase that explains the wait, such as `38 machines wait for the trials of 2 others`. For a stalled deployment, it
    /// names the machines that are the cause.
    pub detail: String,
    /// The reason for a stall, or `unhealthy` whenever only unhealthy machines wait. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
}

/// The reason that a deployment with `max_failures` does not reach the remaining machines.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// All places belong to machines that have failed or have no result.
    NoPlace,
    /// The service is failing on too many of the machines that have passed the bundle.
    FailingMachines,
    /// Only machines with an unhealthy service wait.
    Unhealthy,
    /// No machine has started a trial for three minutes after the end of the spread.
    NoProgress,
    /// A reason that this version does not know.
    #[serde(other)]
    Unknown,
}

/// One directory or file on one machine.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MachineView {
    /// Name of the node.
    pub node: String,
    /// The service that uses the files.
    pub service: String,
    /// The path on the machine. Empty if the machine has never reported.
    pub path: String,
    /// The state with regard to the key's present value.
    pub state: MachineState,
    /// The reason for the state `rejected` or `failing`, and sometimes for `pending`.
    pub cause: Option<MachineCause>,
    /// A phrase that explains the state. Empty for a confirmed machine.
    pub detail: String,
    /// The version of the files. Null if there are none, or if it is unknown.
    pub version: Option<String>,
    /// The revision of that version.
    pub revision: Option<String>,
    /// When the report last changed, in microseconds since the Unix epoch.
    pub reported_us: Option<u64>,
    /// Whether the node is reachable. Otherwise, the other fields show its last report.
    pub is_online: bool,
    /// Whether the machine is online and `current`, and none of the service's instances on it is unhealthy.
    pub is_confirmed: bool,
    /// Whether the machine is `rejected`, `failing` or `modified`, or is online and has `no-consumer`.
    pub is_drift: bool,
    /// Whether the machine is a leaf. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_leaf: bool,
    /// The number of omitted leaves that differ from this one only in their names, paths and times. Absent if 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub similar: u32,
    /// Phrases that describe conditions which do not prevent a confirmation. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The health of the service. Absent if the machine has no instance of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<MachineHealth>,
}

#[doc(hidden)]
impl MachineView {
    /// Returns the detail, followed by the warnings.
    pub fn describe(&self) -> String {
        let mut text = self.detail.clone();
        for warning in &self.warnings {
            let separator = if text.is_empty() { "" } else { "; " };
            text += &format!("{separator}warning: {warning}");
        }
        text
    }

    /// Returns `true` if the machine is online, and its service fails outside maintenance.
    pub fn has_failing_service(&self) -> bool {
        self.is_online && self.health.is_some_and(MachineHealth::is_failing)
    }

    /// Returns the number of machines for which these entries stand.
    pub fn count<'a>(machines: impl IntoIterator<Item = &'a Self>) -> usize {
        machines.into_iter().map(|machine| 1 + machine.similar as usize).sum()
    }
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// The health of a service on one machine, which is that of its worst instance. The worst sorts last.
// Leaves send the position of a variant, so a new one goes directly before `Unknown`.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum MachineHealth {
    /// All instances are up.
    Up,
    /// An instance is in maintenance.
    Maintenance,
    /// An instance is degraded.
    Degraded,
    /// An instance is down.
    Down,
    /// A health that this version does not know.
    #[serde(other)]
    Unknown,
}

impl MachineHealth {
    /// Returns the health as it appears in JSON.
    pub fn as_str(self) -> &'static str {
        ["up", "maintenance", "degraded", "down", "unknown"][self as usize]
    }

    /// Returns `true` unless the service is up or in maintenance.
    pub fn is_failing(self) -> bool {
        !matches!(self, Self::Up | Self::Maintenance)
    }
}

/// The state of a machine with regard to a key.
// Reports store the position of a variant, so a new one goes directly before `Unknown`.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum MachineState {
    /// The machine runs the key's value.
    Current,
    /// The machine has not yet tried the key's value.
    Pending,
    /// The machine is testing a version.
    Trying,
    /// The key's bundle failed on this machine, which does not try it again.
    Rejected,
    /// The machine has failed to apply the value, and may still succeed.
    Failing,
    /// Another program has changed the files.
    Modified,
    /// `sync` or `render` has stopped.
    NoConsumer,
    /// The node offers the service but has never reported, or this version does not know its state.
    #[default]
    #[serde(other)]
    Unknown,
}

impl MachineState {
    /// Returns the state as it appears in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Pending => "pending",
            Self::Trying => "trying",
            Self::Rejected => "rejected",
            Self::Failing => "failing",
            Self::Modified => "modified",
            Self::NoConsumer => "no-consumer",
            Self::Unknown => "unknown",
        }
    }
}

/// The reason that a machine does not run a value. Only the consumer's log has the details, because they can be secret.
// Reports store the position of a variant, so a new one goes directly before `Unknown`.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum MachineCause {
    /// The `--check` command failed.
    Check,
    /// The `--exec` command failed.
    Command,
    /// The service did not pass its health checks.
    Health,
    /// No other node acknowledged the trial.
    Uplink,
    /// The consumer, its node or the machine stopped during the trial, or the key changed.
    Interrupted,
    /// The service has no health check.
    Unchecked,
    /// A template could not be rendered.
    Template,
    /// The files could not be written.
    Disk,
    /// The value is not a bundle, has an unknown format, or contains an unsafe path.
    Invalid,
    /// The key has been deleted.
    Deleted,
    /// `render` could not update its file or its service.
    Render,
    /// The service failed when the files of the previous bundle were removed, or it still holds their directory.
    OldFiles,
    /// The machine could no longer open a connection to a seed or hub, or accept one from a peer.
    NewConnection,
    /// The new values of the registers that the templates read failed their trial.
    Data,
    /// The machine's node lacks chunks of the bundle. The state is `pending`, unless the bundle is already installed.
    Chunks,
    /// A cause that this version does not know.
    #[default]
    #[serde(other)]
    Unknown,
}
