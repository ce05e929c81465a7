//! Response fields that were added after their response struct was frozen.
//!
//! Callers can construct the released structs, so those cannot gain fields. A new field goes into a
//! non-exhaustive extension struct, and [`Extended`] serialises both as one flat JSON object. Every extension
//! field is optional, because an older node omits it.

use crate::Role;
use crate::incidents::{DeploymentIncident, NodeMaintenance};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A released response struct and its extension, serialised as a single JSON object.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Extended<B, E> {
    /// The fields that all released versions send.
    #[serde(flatten)]
    pub base: B,
    /// The fields that were added later.
    #[serde(flatten)]
    pub extension: E,
}

impl<B, E> Extended<B, E> {
    /// Combines a response with its extension.
    pub fn new(base: B, extension: E) -> Self {
        Self { base, extension }
    }
}

/// The complete response of `GET status`.
pub type ExtendedStatus = Extended<crate::StatusView, StatusExtension>;

/// The fields of `GET status` that [`StatusView`](crate::StatusView) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StatusExtension {
    /// The state of the node's first sync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<crate::SyncView>,
    /// The store's limits and its usage of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<CapacityView>,
    /// The key prefixes to which the client's token is limited. If this field is present, `store.keys` and
    /// `store.bytes` are 0, and `capacity` is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<Vec<String>>,
    /// The number of keys whose latest write no other node is known to have. Only the response to a leave has this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreplicated_keys: Option<u64>,
    /// The latest error for each seed or hub that the node has failed to connect to in the last two minutes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dial_errors: Vec<DialErrorView>,
    /// How far the node's clock is ahead of the median of the peers that it has dialled, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ahead_ms: Option<i64>,
    /// The outbound-only nodes that are connected to this node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outbound_peers: Vec<OutboundPeerView>,
    /// Whether the current or the latest commit to the data directory has taken more than 5 s. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disk_stalled: bool,
    /// The number of connected leaves. Only a hub with the fleet key has this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leaves: Option<u64>,
    /// The connection to the hub. Only a leaf has this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uplink: Option<crate::leaves::UplinkView>,
    /// The misconfigurations that the node has noticed, each with its remedy. The wording can change in any version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The complete response of `GET members`.
pub type ExtendedMemberList = Extended<crate::MemberList, MemberListExtension>;

/// The fields of `GET members` that [`MemberList`](crate::MemberList) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberListExtension {
    /// For each member that is down, the time since it was marked as down, in milliseconds. Absent if there is none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub down_for_ms: BTreeMap<String, u64>,
}

/// A failed attempt to connect to another node.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DialErrorView {
    /// The address that the node dialled.
    pub address: String,
    /// The cause of the failure.
    pub error: String,
    /// The time since the failure, in milliseconds.
    pub age_ms: u64,
}

/// An outbound-only node, as its hub reports it.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct OutboundPeerView {
    /// The node's name.
    pub node: String,
    /// The version of Rumormill that it runs.
    pub version: String,
    /// The time since it started, in milliseconds.
    pub uptime_ms: u64,
}

/// The limits on the size of a node's store, and how much of them is used.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CapacityView {
    /// How full the store is, judged by its size limit (`bytes_max`) or its memory limit (`memory_max`),
    /// whichever is more heavily used.
    pub level: CapacityLevel,
    /// Percentage used of `bytes_max` or of `memory_max`, whichever is higher, rounded down. It can exceed
    /// 100.
    pub used_percent: u32,
    /// Limit on the total size of keys and values (`store.bytes`), in bytes.
    pub bytes_max: u64,
    /// Estimated memory use of the store, in bytes. Tombstones that can be collected early are not included.
    pub memory: u64,
    /// Limit on `memory`, in bytes. Absent if there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_max: Option<u64>,
}

/// How full a store is, judged by its size limit (`store_bytes_max`) or its memory limit
/// (`store_memory_max`), whichever is more heavily used.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum CapacityLevel {
    /// The store uses less than 80% of both its size limit and its memory limit.
    #[default]
    Ok,
    /// The store uses at least 80% of its size limit or of its memory limit.
    NearlyFull,
    /// The store has reached its size limit or its memory limit. Client writes that would grow the store are
    /// rejected.
    Full,
}

/// The fields of an entry, or of a write to a key, that [`EntryView`](crate::EntryView) and
/// [`SetBody`](crate::SetBody) do not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EntryExtension {
    /// True if the register contains raw bytes instead of JSON. `value` then lists the bytes as numbers from 0
    /// to 255.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub binary: bool,
}

/// The fields of an incident that [`IncidentView`](crate::IncidentView) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentExtension {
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

/// An incident with all its fields.
pub type ExtendedIncident = Extended<crate::IncidentView, IncidentExtension>;

/// The complete response of `GET incidents`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = IncidentList))]
pub struct ExtendedIncidentList {
    /// The incidents, oldest first.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<crate::IncidentView>))]
    pub incidents: Vec<ExtendedIncident>,
    /// The nodes that are in maintenance now. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub maintenance: Vec<NodeMaintenance>,
    /// The drift, the halts and the outages of leaves, for the keys in the token's scope: the open ones in the order of their keys,
    /// and then the latest 64 resolved ones from newest to oldest. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<DeploymentIncident>,
}

/// Request body of `POST codes`, which creates a one-time login code for the dashboard.
// `Extended` cannot reject unknown fields, so this struct repeats those of `CodeBody`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CodeBody))]
pub struct NamedCodeBody {
    /// Role granted to the dashboard that presents the code.
    pub role: Role,
    /// Validity period of the code, in milliseconds. The default is one minute and the maximum is one hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// Name that the history records for the session's writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// A [`KeyList`](crate::KeyList) with entries of any type, such as one that includes the [`EntryExtension`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct KeyPage<E> {
    /// The entries, sorted by key.
    pub keys: Vec<E>,
    /// Cursor to pass as `after` for the next page of results. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl<E> KeyPage<E> {
    /// Creates a page of results.
    pub fn new(keys: Vec<E>, next: Option<String>) -> Self {
        Self { keys, next }
    }
}

/// The fields of an error response that [`Problem`](crate::Problem) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ProblemExtension {
    /// The state of the node's first sync, if the problem type is `not-ready`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<Box<crate::SyncView>>,
    /// Why a credential was rejected, if the problem type is `no-token`: `token-unknown`, `token-not-yet-valid`,
    /// `token-expired`, `token-revoked`, `code-invalid` or `code-unredeemed`. Absent if the request had no credential.
    /// For `history-incomplete`, why a time was refused: `unrecorded`, `ambiguous-time`, `evicted` or `behind`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Box<str>>,
    /// The name of the cluster, if the status is 401. `rumormill token --cluster` needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Box<str>>,
    /// If a prefix rollback was refused, the latest earlier time that the node accepts, in microseconds since the
    /// Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_us: Option<u64>,
    /// If a prefix rollback was refused, the earliest later time that the node accepts, in the same unit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub later_us: Option<u64>,
}
