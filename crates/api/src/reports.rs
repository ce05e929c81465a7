//! The requests with which `sync` and `render --staged` report to their node.
//!
//! These Rust types are internal, and are not covered by the compatibility promise.

use crate::inventory::{MachineCause, MachineState};
use crate::json::Json;
use serde::{Deserialize, Serialize};

/// Body of `PUT inventory`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReportBody {
    /// The consumer's state.
    pub report: MachineReport,
    /// The `stamp` of the previous response, or an empty string at first. Null if the consumer needs no value.
    pub known_stamp: Option<String>,
    /// The progress of `sync`. Null for other consumers.
    #[serde(default)]
    pub trial: Option<TrialProgress>,
}

/// The state of a consumer's trial, and its requests to the node. The node does not store it.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct TrialProgress {
    /// The phase of the trial.
    pub phase: TrialPhase,
    /// How long the consumer may keep its turn while others wait, in milliseconds.
    pub turn_limit_ms: u64,
    /// Only checks that started at or after this time can fail a rollout of the key. Null if none can.
    pub failures_count_from_us: Option<u64>,
    /// Whether the node must test new connections to its seeds or hubs.
    pub needs_dial: bool,
    /// Whether that test must omit the contacts that the node has saved before a restart.
    pub needs_uplink: bool,
    /// Whether the node must ask its peers to open new connections to it.
    pub needs_dial_back: bool,
    /// Whether the node must compare its store with that of a peer.
    pub needs_catch_up: bool,
    /// The trial needs a run of each health check that starts at or after this time. Null if it needs none.
    pub needs_check_at_us: Option<u64>,
}

/// The phase of a trial. The trials of one service take turns on a machine.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum TrialPhase {
    /// The consumer needs no turn.
    #[default]
    Idle,
    /// The consumer waits for its turn.
    Waiting,
    /// The consumer uses its turn.
    Running,
    /// The consumer uses its turn, and tests the service without the old files.
    WithoutOldFiles,
    /// The staged bundle has passed, so the rollout can pass on this machine.
    Passed,
}

/// The state of one directory or file.
// Nodes store this struct as an extensible record, so a new field goes at the end.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MachineReport {
    /// The service that uses the files.
    pub service: String,
    /// The path, of at most 256 bytes. Together with the service, it identifies the consumer on its node.
    pub path: String,
    /// The keys from which the files were made, at most 32.
    pub keys: Vec<InstalledKey>,
    /// The state of the files.
    pub state: MachineState,
    /// The reason for the state `rejected` or `failing`.
    pub cause: Option<MachineCause>,
    /// The version that has failed, if the state concerns only that one.
    pub failed_version: Option<String>,
    /// Whether the machine has a good bundle to restore, so that it can be a canary.
    pub has_fallback: bool,
    /// Whether the node must wait, for up to two seconds, until another node acknowledges this report.
    pub needs_ack: bool,
    /// Unused. It keeps its position in stored reports.
    #[serde(default)]
    pub knows_options: bool,
    /// The latest version that the machine has rejected, or that has broken its service. The node remembers it until the
    /// machine passes that version.
    #[serde(default)]
    pub rejected_version: Option<String>,
    /// Whether the consumer waits for its admission to a bundle with `max_failures`.
    #[serde(default)]
    pub knows_admission: bool,
    /// The machine's place in the latest deployment that has admitted it.
    #[serde(default)]
    pub place: Option<Place>,
    /// Whether another program has added files to the directory.
    #[serde(default)]
    pub has_added_files: bool,
    /// Whether a template names a set or a counter, which the machine cannot receive because it is a leaf.
    #[serde(default)]
    pub has_partial_data: bool,
    /// Whether the consumer also waits for its admission while its service is unhealthy, and before a retry.
    #[serde(default)]
    pub knows_spare_places: bool,
    /// Like `place`, for a place that the machine has taken while its service was unhealthy.
    #[serde(default)]
    pub spare_place: Option<Place>,
    /// Whether the version of `spare_place` has broken the service at a time when that was healthy.
    #[serde(default)]
    pub has_broken_service: bool,
    /// Whether the machine has its place, and waits for the admission of another attempt or prepares the files for one.
    #[serde(default)]
    pub is_starting: bool,
    /// From a consumer of 0.8.0, the keys that a template names and that the node does not have. For a leaf, `has_partial_data` is set if one of them is
    /// a set or a counter, or if they exceed 32 keys or 2,048 bytes. Members do not store them.
    #[serde(default)]
    pub absent_keys: Vec<String>,
}

/// One of the places that limit how many machines try a bundle with `max_failures`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Place {
    /// The version of the bundle.
    pub version: String,
    /// The use that the machine has made of the place.
    pub stage: PlaceStage,
}

/// The use that a machine has made of its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PlaceStage {
    /// The machine starts its trial once the place is granted.
    Claimed,
    /// The machine has started a trial, and has not passed it.
    Started,
    /// The machine has passed its trial.
    Passed,
}

/// Whether a machine may take a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Admission {
    /// No place is available to the machine, so it must withdraw any claim.
    Waiting,
    /// The machine may claim a place, or keep its claim.
    Offered,
    /// The machine may start its trial.
    Granted,
}

/// The version of a key from which files were made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct InstalledKey {
    /// The key.
    pub key: String,
    /// The version of a bundle, or the `stamp_us` of another value.
    pub version: Option<String>,
    /// The revision of a bundle.
    pub revision: Option<String>,
}

/// Response to `PUT inventory`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReportResponse {
    /// Identifies the present value of the report's first key.
    pub stamp: String,
    /// That value. Null if the key has none, or if `known_stamp` is null or up to date.
    pub value: Option<Json>,
    /// The time up to which the history of that key has been purged, in microseconds since the Unix epoch, or 0.
    #[serde(default)]
    pub purged_until_us: u64,
    /// The node's observations.
    pub evidence: Evidence,
}

/// The observations on which a trial depends. Times are in microseconds, on the node's monotonic clock.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Evidence {
    /// The generation of the node. Times of different generations cannot be compared.
    pub generation: u64,
    /// The present time.
    pub now_us: u64,
    /// Whether the node has instances of the service, and all of them are up.
    pub is_healthy: bool,
    /// Whether the node or one of these instances is in maintenance.
    pub is_in_maintenance: bool,
    /// Whether each instance has a health check.
    pub has_checks: bool,
    /// Every check has passed in a run that started at or after this time.
    pub passed_since_us: Option<u64>,
    /// A check has reached its number of failures in runs that started at or after this time.
    pub failed_since_us: Option<u64>,
    /// Whether the node is in contact with another node, or the cluster has no other.
    pub is_connected: bool,
    /// The node's response to `trial`. Null if the request has none, or if the node does not support it.
    #[serde(default)]
    pub trial: Option<TrialEvidence>,
    /// With `needs_ack`, whether another node has acknowledged the report, or the cluster has no other.
    pub is_acknowledged: bool,
    /// Whether the bundle of the report's first key is halted, so that no further machine may start its trial.
    #[serde(default)]
    pub is_halted: bool,
    /// If that bundle has `max_failures`, the part of the spread for which this machine waits, in millionths. The positions of
    /// a key's machines are evenly spaced, from 0 to below 1,000,000.
    #[serde(default)]
    pub spread_position_ppm: Option<u32>,
    /// Whether the machine may try that bundle. Null if only the spread paces the machines.
    #[serde(default)]
    pub admission: Option<Admission>,
    /// Whether the node has no instance of the service.
    #[serde(default)]
    pub lacks_service: bool,
    /// Whether `admission` also applies while the service is unhealthy.
    #[serde(default)]
    pub admission_covers_unhealthy: bool,
    /// Whether `admission` also applies to a machine that already has its place.
    #[serde(default)]
    pub admission_covers_retries: bool,
    /// Whether the node is in contact with a seed or hub that it has dialled. Null if it has none, or if all of them have left.
    #[serde(default)]
    pub has_uplink: Option<bool>,
}

/// The observations that a consumer has requested for its trial. Times are as in `Evidence`.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TrialEvidence {
    /// When the consumer received its turn. Null unless it has the turn.
    pub turn_since_us: Option<u64>,
    /// A connection that was opened at this time reached a seed or hub.
    pub dial_passed_since_us: Option<u64>,
    /// The connections that were opened at this time reached no seed or hub.
    pub dial_failed_since_us: Option<u64>,
    /// When the node last accepted a connection that it had requested.
    pub accepted_us: Option<u64>,
    /// With `needs_dial_back`, whether the node accepts connections and has a peer that it can ask for one.
    pub expects_dial_back: bool,
    /// When the node last had all writes of a peer. This is the present time if the cluster has no other node.
    pub caught_up_us: Option<u64>,
}
