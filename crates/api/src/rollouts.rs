//! Staged rollouts, and the consumers that apply their values.
//!
//! Values are raw JSON text, so numbers lose no precision. A binary value is a list of bytes.

use crate::json::{Json, deserialize_present};
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// Body of `POST rollouts/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RolloutRequest {
    /// The new value.
    pub value: Json,
    /// Whether `value` is a list of bytes that is stored as a binary value.
    #[serde(default)]
    pub binary: bool,
    /// The service whose nodes participate.
    pub service: String,
    /// The sizes of the waves, as counts or as percentages of all participants. The remaining participants form a last
    /// wave. Defaults to `1,10%,100%`.
    pub waves: Option<String>,
    /// How long each participant must run the value, in milliseconds. Defaults to 30 seconds.
    pub soak_ms: Option<u64>,
    /// Time limit of the whole rollout, in milliseconds. Defaults to 15 minutes.
    pub deadline_ms: Option<u64>,
    /// How long a participant tolerates failed checks after it has staged the value, in milliseconds. By default, it
    /// does so while the consumers' commands run, for up to 10 seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warm_up_ms: Option<u64>,
    /// Whether to accept unhealthy participants. The value must make them healthy.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub repair: bool,
    /// Whether to start although this node is cut off, because the other nodes no longer exist.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub alone: bool,
    /// Nodes that do not participate. They receive the value at the commit.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub without: Vec<NodeId>,
    /// Whether to accept participants whose service has no health check.
    #[serde(default)]
    pub unchecked: bool,
    /// Whether to return the waves and obstacles without starting the rollout.
    #[serde(default)]
    pub dry_run: bool,
    /// The `plan` of a dry run. The start fails if the key or the waves have changed since then.
    pub plan: Option<String>,
}

impl RolloutRequest {
    /// Creates a request with the default waves and times.
    pub fn new(service: &str, value: Json) -> Self {
        Self {
            value,
            binary: false,
            service: service.to_owned(),
            waves: None,
            soak_ms: None,
            deadline_ms: None,
            warm_up_ms: None,
            repair: false,
            alone: false,
            without: Vec::new(),
            unchecked: false,
            dry_run: false,
            plan: None,
        }
    }
}

/// Response to `POST rollouts/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RolloutStart {
    /// `false` for a dry run.
    pub started: bool,
    /// The rollout. Its ID is empty for a dry run.
    pub rollout: RolloutView,
    /// The value that the rollout replaces.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub stable: Option<Json>,
    /// Whether `stable` is binary.
    pub stable_binary: bool,
    /// A hash of the waves and of the key's current version.
    pub plan: String,
    /// The participants that would prevent the start.
    pub obstacles: Vec<Obstacle>,
    /// The nodes that the rollout does not fully protect.
    pub warnings: Option<Vec<RolloutWarning>>,
}

/// Nodes that a rollout omits, or that weaken its guarantees.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RolloutWarning {
    /// Names of the nodes.
    pub nodes: Vec<String>,
    /// One of `excluded`, `left` and `forgotten`.
    pub cause: String,
    /// A sentence that names the nodes and the consequence.
    pub detail: String,
}

/// A participant that prevents the start of a rollout.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Obstacle {
    /// Name of the node.
    pub node: String,
    /// One of `down`, `unresponsive`, `no-consumer`, `unhealthy` and `no-check`.
    pub cause: String,
    /// A sentence that names the node, the cause and the remedy.
    pub detail: String,
}

/// Response to `GET rollouts`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RolloutList {
    /// The latest rollout of each key, without its value. Running rollouts come first, and then the newest.
    pub rollouts: Vec<RolloutView>,
    /// Number of rollouts that the list omits, because it has at most 100.
    pub omitted: u64,
}

/// The rollouts that another operation, such as a rollback, aborts.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AbortedRollouts {
    /// The rollouts without their values, sorted by key. After a dry run, they are still running.
    pub rollouts: Vec<RolloutView>,
    /// Whether the cluster has other nodes and none of them has confirmed the abort. The rollouts may then still commit.
    pub unconfirmed: bool,
}

/// The effect of a token's revocation on the rollouts that the responding node knows.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevokedRollouts {
    /// The rollouts that the token had started.
    pub aborted: AbortedRollouts,
    /// The running rollouts whose node has recorded no token ID. They continue.
    pub unattributed: Vec<RolloutView>,
}

/// A rollout, as the responding node sees it.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RolloutView {
    /// ID of the rollout, equal on all nodes.
    pub id: String,
    /// Key of the register.
    pub key: String,
    /// The service whose nodes participate.
    pub service: String,
    /// Whether the rollout is running, or how it ended.
    pub state: RolloutState,
    /// The new value. Absent in a list, and after the rollout has ended.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub value: Option<Json>,
    /// The value of a failed rollout, until it is erased together with the failure's output. Absent in a list.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub failed_value: Option<Json>,
    /// Whether `value` or `failed_value` is binary.
    pub binary: bool,
    /// A 16-bit hash of the new value, for an hour after a failure. The dashboard warns before it writes that value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<u16>,
    /// Name of the access token that started the rollout. Empty if the client used no named token.
    pub token: String,
    /// Time of the start, in microseconds since the Unix epoch.
    pub started_us: u64,
    /// Time of the end, in the same unit. Null until a node has recorded it.
    pub ended_us: Option<u64>,
    /// How long each participant must run the value, in milliseconds.
    pub soak_ms: u64,
    /// Time limit of the whole rollout, in milliseconds.
    pub deadline_ms: u64,
    /// Whether a participant without a health check can pass.
    pub unchecked: bool,
    /// The warm-up in milliseconds. Null for the default.
    pub warm_up_ms: Option<u64>,
    /// Whether unhealthy participants start.
    #[serde(default)]
    pub repair: bool,
    /// The participants of each wave.
    pub waves: Vec<Vec<ParticipantView>>,
    /// Why the rollout failed, was aborted or was cancelled. A committed rollout has this if a failure or an abort was
    /// concurrent with the commit.
    pub failure: Option<FailureView>,
    /// Whether the rollout recently failed or was committed despite a failure, and the key has not been written since.
    pub is_incident: bool,
    /// In the response to an abort, whether another node has confirmed it or the cluster has no other node. An
    /// unconfirmed abort may not stop the rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub abort_confirmed: Option<bool>,
}

/// The state of a rollout.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RolloutState {
    /// The rollout has not ended.
    Running,
    /// All participants passed, and the value was written to the key.
    Committed,
    /// A participant failed, or the deadline passed.
    Failed,
    /// An operator aborted the rollout.
    Aborted,
    /// The key was written or deleted during the rollout.
    Cancelled,
    /// A state that this version does not know.
    #[default]
    #[serde(other)]
    Unknown,
}

impl RolloutState {
    /// Returns the state as it appears in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Committed => "committed",
            Self::Failed => "failed",
            Self::Aborted => "aborted",
            Self::Cancelled => "cancelled",
            Self::Unknown => "unknown",
        }
    }
}

/// One participant of a rollout.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ParticipantView {
    /// Name of the node.
    pub node: String,
    /// The node's latest report. Unless the rollout is running, no participant stages its value.
    pub state: ParticipantState,
    /// Whether a running rollout waits because this node is suspected, is down, has left, is unknown or has restarted.
    #[serde(default)]
    pub is_down: bool,
}

/// The latest report of a participant.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ParticipantState {
    /// The node has not reported a start.
    Waiting,
    /// The node has passed the value to its consumers.
    Started,
    /// The service was healthy with the value for the whole soak.
    Passed,
    /// The rollout failed on this node.
    Failed,
    /// The report may have expired, or this version does not know its state.
    #[default]
    #[serde(other)]
    Unknown,
}

impl ParticipantState {
    /// Returns the state as it appears in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Started => "started",
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
        }
    }
}

/// The reason that a rollout was stopped.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FailureView {
    /// The participant that failed, or the one for which the rollout was waiting at the deadline.
    pub node: Option<String>,
    /// One of `check`, `command`, `consumer`, `restart`, `disk`, `deadline`, `abort` and `write`.
    pub cause: String,
    /// A sentence that names the cause and the node.
    pub detail: String,
    /// The output of the check or command. May be empty, and may have several lines.
    pub output: String,
}

/// Body of `PUT consumers/{id}`: the complete state of a consumer.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ConsumerBody {
    /// The service that the consumer configures.
    pub service: String,
    /// The keys that the consumer uses.
    #[serde(default)]
    pub keys: Vec<String>,
    /// The prefixes under which the consumer uses all keys.
    #[serde(default)]
    pub prefixes: Vec<String>,
    /// ID of the rollout that was staged in the previous response.
    pub received: Option<String>,
    /// ID of the rollout whose value the service has used without interruption since the consumer applied it.
    pub applied: Option<String>,
    /// ID of a rollout whose value the consumer could not apply, or has removed.
    pub failed: Option<String>,
    /// The explanation of `failed`. The node keeps the first 1,024 bytes.
    #[serde(default)]
    pub output: String,
}

/// Response to `PUT consumers/{id}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ConsumerView {
    /// The value that the consumer must use instead of the stable one. Null if there is none.
    pub staged: Option<StagedValue>,
    /// Whether reads on this node now return the value of the rollout `received`.
    pub committed: bool,
}

/// An uncommitted value for a consumer.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StagedValue {
    /// ID of the rollout.
    pub rollout: String,
    /// Key of the register.
    pub key: String,
    /// The new value.
    pub value: Json,
    /// Whether the value is binary.
    pub binary: bool,
    /// Time until the deadline, in milliseconds. The consumer must then restore the stable value.
    pub remaining_ms: u64,
    /// Whether the rollout replaces a broken value. The consumer should then not wait for a command that applies that value.
    #[serde(default)]
    pub repair: bool,
}

impl StagedValue {
    /// Creates a staged JSON value.
    pub fn new(rollout: String, key: String, value: Json, remaining_ms: u64) -> Self {
        Self { rollout, key, value, binary: false, remaining_ms, repair: false }
    }
}
