//! Request and response bodies of the HTTP API. Bodies that contain stored values are defined in
//! [`values`](crate::values).
//!
//! Fields that end in `_us` are timestamps in microseconds since the Unix epoch, and fields that end in `_ms`
//! are durations in milliseconds. Hashes are 16 hexadecimal digits. "This node" is the node that handles the
//! request.

use crate::role::Role;
use crate::rollouts::RevokedRollouts;
use crate::sync::SyncView;
use rumormill_core::membership::OUTBOUND_ONLY_TAG;
use rumormill_core::{Generation, Incarnation, NodeId, Status, Tags};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub use crate::status::{DiskView, Protection, RepairView, StatusView, StoreView, Totals};
pub use crate::values::{EntryView, KeyList, SetBody, SetChange, SetKind, SetView, WatchEvent};

/// Request body of `POST codes`, which creates a one-time login code for the dashboard.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CodeBody {
    /// Role granted to the dashboard that presents the code.
    pub role: Role,
    /// Validity period of the code, in milliseconds. The default is one minute and the maximum is one hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// Name that the history records for the session's writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

impl CodeBody {
    /// Requests a code with the default validity period and without a name.
    pub fn new(role: Role) -> Self {
        Self { role, ttl_ms: None, name: None }
    }
}

/// Request and response body of `POST revocations`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevokeBody {
    /// The access token to revoke, or its ID. The response contains the ID.
    pub token: String,
    /// The effect on rollouts. Present only in the response to a request with `?rollouts=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(read_only))]
    pub rollouts: Option<RevokedRollouts>,
}

impl RevokeBody {
    /// Creates a request.
    pub fn new(token: String) -> Self {
        Self { token, rollouts: None }
    }
}

/// Response to `POST codes`: a one-time login code for the dashboard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CodeView {
    /// The code, which the dashboard exchanges for an access token. Null if the node has no cluster key and
    /// therefore requires no login.
    pub code: Option<String>,
}

/// Response to `GET minutes`: per-minute statistics for the last 24 hours.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MinuteList {
    /// One record per minute, oldest first.
    pub minutes: Vec<MinuteView>,
}

/// A node's activity during one minute, and its state at the end of that minute.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MinuteView {
    /// End of the minute, in microseconds since the Unix epoch.
    pub until_us: u64,
    /// Number of writes that the node saw, including its own.
    pub writes: u64,
    /// Bytes sent.
    pub sent_bytes: u64,
    /// Bytes received.
    pub received_bytes: u64,
    /// Number of sends that the rate limiter deferred.
    pub throttled: u64,
    /// Number of probes that timed out.
    pub probes_failed: u64,
    /// Number of connections that were lost or could not be established.
    pub links_broken: u64,
    /// Number of active members, including suspects.
    pub members_active: u32,
    /// Number of entries in the store.
    pub keys: u64,
    /// Total size of all keys and values, in bytes.
    pub store_bytes: u64,
}

/// Response to `GET members`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberList {
    /// All known members, sorted by name.
    pub members: Vec<MemberView>,
    /// For each member that is down, the time since it was marked as down, in milliseconds. Absent if there is none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub down_for_ms: BTreeMap<String, u64>,
}

/// A cluster member as seen by this node.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberView {
    /// Name of the member.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: NodeId,
    /// Membership status of the member.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub status: Status,
    /// Start time of the member, in milliseconds since the Unix epoch. It distinguishes restarts of the same
    /// member.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub generation: Generation,
    /// SWIM incarnation number. It increases each time the member refutes a report that it is suspect or
    /// down.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub incarnation: Incarnation,
    /// Tags of the member.
    pub tags: Tags,
    /// Address that the member advertises to its peers.
    pub address: Option<String>,
    /// Whether the member is this node.
    pub is_self: bool,
    /// Whether this node is currently connected to the member.
    pub linked: bool,
    /// How long this node has been waiting for a response from the member, in milliseconds. Null if no
    /// response is outstanding.
    pub unanswered_ms: Option<u64>,
    /// Latest status report of the member. Null if none was requested: nodes request reports only while an
    /// observer is connected.
    pub report: Option<ReportView>,
}

impl MemberView {
    /// Creates the view of a member without tags, an address, a link or a report.
    pub fn new(id: NodeId, status: Status, generation: Generation, incarnation: Incarnation) -> Self {
        Self {
            id,
            status,
            generation,
            incarnation,
            tags: Tags::new(),
            address: None,
            is_self: false,
            linked: false,
            unanswered_ms: None,
            report: None,
        }
    }

    /// Returns `true` if the member is a node that accepts no links. Any other member without an address is a browser
    /// client.
    pub fn is_outbound_only(&self) -> bool {
        self.address.is_none() && self.tags.contains_key(OUTBOUND_ONLY_TAG)
    }

    /// Returns the names of the members to which an outbound-only member keeps links.
    pub fn hubs(&self) -> Vec<&str> {
        match self.tags.get(OUTBOUND_ONLY_TAG) {
            Some(names) if self.address.is_none() => names.split_terminator(',').collect(),
            _ => Vec::new(),
        }
    }
}

/// Status that a member reported about itself.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReportView {
    /// Time at which this node received the report, in microseconds since the Unix epoch.
    pub at_us: u64,
    /// Number of writes that the member had seen.
    pub version: u64,
    /// Hash of the writes that the member had seen.
    pub store: String,
    /// Whether the reported hash equals the current hash of this node.
    pub in_sync: bool,
    /// Number of active members in the member's list, including itself.
    pub active: u32,
    /// Number of members in the member's list, in any status.
    pub known: u32,
    /// Number of messages that the member had sent.
    pub sent_messages: u64,
    /// Bytes that the member had sent.
    pub sent_bytes: u64,
    /// Number of sends that the member's rate limiter had deferred.
    pub throttled: u64,
    /// Remaining rate-limiter tokens of the member. Null if its rate limiting is disabled.
    pub tokens: Option<u32>,
}

/// Response to `GET seen/{node}/{generation}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SeenView {
    /// Sequence number up to which this node has seen every write of the given node and generation.
    pub writes: u32,
}

/// Response to `DELETE keys/{key}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeleteView {
    /// The key from the request.
    pub key: String,
    /// Whether an entry existed and was deleted.
    pub deleted: bool,
}

/// Response to `POST sets/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SetChanged {
    /// Key of the set.
    pub name: String,
    /// Whether the set changed. False if an added element was already present or a removed element was
    /// absent.
    pub changed: bool,
}

/// Response to `GET counters/{name}` and `POST counters/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CounterView {
    /// Key of the counter.
    pub name: String,
    /// Value of the counter on this node.
    pub value: i64,
}

/// Request body of `POST counters/{name}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CounterBody {
    /// Amount to add. A negative amount subtracts. Defaults to 1.
    #[serde(default = "default_increment")]
    pub by: i64,
}

fn default_increment() -> i64 {
    1
}

/// Request body of `POST join`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct JoinBody {
    /// Address of a member of the cluster to join.
    pub url: String,
}

/// Response to `POST join`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct JoiningView {
    /// The member that responded at the address. Absent if there is no response yet, in which case the node
    /// keeps retrying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub found: Option<NodeId>,
}

/// A change in the status of a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberEvent {
    /// Time at which this node learned of the change, in microseconds since the Unix epoch.
    pub at_us: u64,
    /// Name of the member.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: NodeId,
    /// SWIM incarnation number of the member.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub incarnation: Incarnation,
    /// The new status.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub status: Status,
    /// The previously reported status. Null if the member was unknown.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub was: Option<Status>,
}

/// An error response in the `application/problem+json` format (RFC 9457).
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Problem {
    /// URI reference that identifies the problem type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Short, human-readable summary of the problem type.
    pub title: String,
    /// HTTP status code.
    pub status: u16,
    /// Explanation of this occurrence of the problem and how to resolve it.
    pub detail: String,
    /// The current entry, if a conditional write failed and the entry exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current: Option<Box<EntryView>>,
    /// The state of the node's first sync, if the problem type is `not-ready`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<Box<SyncView>>,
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
    /// Whether a client can sign in only with a link from the application, as on a node from `rumormill-replica`.
    #[doc(hidden)]
    #[cfg_attr(feature = "openapi", schema(ignore))]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_link: bool,
}

impl Problem {
    /// Creates a problem without further fields.
    pub fn new(kind: String, title: String, status: u16, detail: String) -> Self {
        Self {
            kind,
            title,
            status,
            detail,
            current: None,
            sync: None,
            reason: None,
            cluster: None,
            needs_link: false,
            earlier_us: None,
            later_us: None,
        }
    }
}
