//! Request and response bodies of the HTTP API. Bodies that contain stored values are defined in
//! [`values`](crate::values).
//!
//! Fields that end in `_us` are timestamps in microseconds since the Unix epoch, and fields that end in `_ms`
//! are durations in milliseconds. Hashes are 16 hexadecimal digits. "This node" is the node that handles the
//! request.

use crate::role::Role;
use rumormill_core::membership::OUTBOUND_ONLY_TAG;
use rumormill_core::{Generation, Incarnation, NodeId, Status, Tags, Tuning};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

pub use crate::extension::KeyPage;
pub use crate::values::{EntryView, KeyList, SetBody, SetChange, SetView, WatchEvent};

/// Response to `GET status`: the state of this node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StatusView {
    /// Name of the node.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// Name of the cluster.
    pub cluster: String,
    /// Start time of the node, in milliseconds since the Unix epoch. It distinguishes restarts of the same
    /// node.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub generation: Generation,
    /// SWIM incarnation number. It increases each time the node refutes a report that it is suspect or down.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub incarnation: Incarnation,
    /// Membership status of the node in its own member list.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub status: Status,
    /// Address that the node advertises to its peers.
    pub address: Option<String>,
    /// Rumormill version of the node.
    pub version: String,
    /// Operating system process ID.
    pub pid: u32,
    /// How the node is protected from unauthorised access.
    pub protection: Protection,
    /// Public identifiers of the node's active cluster keys, oldest first. They do not reveal the keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
    /// Expiry time of the TLS certificate, in microseconds since the Unix epoch. Absent if the node generated
    /// its own certificate or does not use TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_expires_us: Option<u64>,
    /// Time since the node started, in milliseconds.
    pub uptime_ms: u64,
    /// Time of this response on the node's clock, in microseconds since the Unix epoch. 0 if the node's
    /// version does not report it.
    #[serde(default)]
    pub at_us: u64,
    /// Number of members in each status.
    #[cfg_attr(feature = "openapi", schema(value_type = BTreeMap<String, u32>))]
    pub members: BTreeMap<Status, u32>,
    /// Settings that can be changed at run time.
    #[cfg_attr(feature = "openapi", schema(value_type = Object))]
    #[serde(deserialize_with = "known_fields")]
    pub tuning: Tuning,
    /// Store statistics.
    pub store: StoreView,
    /// Disk status. Null if the node does not persist its data.
    #[serde(default)]
    pub disk: Option<DiskView>,
    /// Traffic and activity statistics.
    pub totals: Totals,
}

/// Deserializes a `Tuning` and ignores unknown fields, which a newer node may send.
fn known_fields<'de, D: Deserializer<'de>>(tuning: D) -> Result<Tuning, D::Error> {
    let mut fields = serde_json::Map::deserialize(tuning)?;
    let known = serde_json::to_value(Tuning::default()).expect("Tuning is serializable");
    fields.retain(|name, _| known.get(name).is_some());
    serde_json::from_value(fields.into()).map_err(serde::de::Error::custom)
}

/// Request body of `POST codes`, which creates a one-time login code for the dashboard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CodeBody {
    /// Role granted to the dashboard that presents the code.
    pub role: Role,
    /// Validity period of the code, in milliseconds. The default is one minute and the maximum is one hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
}

/// Request and response body of `POST revocations`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevokeBody {
    /// The access token to revoke, or its ID. The response contains the ID.
    pub token: String,
}

/// Response to `POST codes`: a one-time login code for the dashboard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CodeView {
    /// The code, which the dashboard exchanges for an access token. Null if the node has no cluster key and
    /// therefore requires no login.
    pub code: Option<String>,
}

/// Status of a node's persistent storage.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DiskView {
    /// Number of times the node has committed changes to disk.
    pub commits: u64,
    /// The current write error. Null if writes succeed.
    pub refused: Option<String>,
}

/// How a node is protected from unauthorised access.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Protection {
    /// Access requires the cluster key or a token signed with it.
    Key,
    /// The node has no cluster key and is reachable only from its own machine.
    Loopback,
    /// The node is unprotected: any client that can reach it can read and write.
    None,
}

/// Statistics of a node's store.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StoreView {
    /// Number of entries of all kinds.
    pub keys: u32,
    /// Total size of all keys and values, in bytes.
    pub bytes: u64,
    /// Number of writes that the node has seen.
    pub version: u64,
    /// Hash of the writes that the node has seen. Nodes that have seen the same writes have the same hash.
    pub hash: String,
    /// Progress of anti-entropy repair. Present only during a repair that takes several messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<RepairView>,
}

/// Progress of an anti-entropy repair, in which a new or returning node fetches missing writes from a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[doc(alias = "anti-entropy")]
pub struct RepairView {
    /// The peer that sends the missing writes.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub from: NodeId,
    /// Number of entries on this node.
    pub keys: u64,
    /// Number of entries on the peer.
    pub of: u64,
}

/// Activity counters since the node started, and the current state of its connections.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Totals {
    /// Number of gossip rounds started.
    pub rounds: u64,
    /// Number of messages sent.
    pub sent_messages: u64,
    /// Bytes sent, excluding transport overhead.
    pub sent_bytes: u64,
    /// Number of messages received.
    pub received_messages: u64,
    /// Bytes received, excluding transport overhead.
    pub received_bytes: u64,
    /// Number of sends that the rate limiter deferred.
    pub throttled: u64,
    /// Remaining rate-limiter tokens. Null if rate limiting is disabled.
    pub tokens: Option<u32>,
    /// Number of peer connections, including those that are being established.
    pub links: u32,
    /// Number of members with pending outgoing messages.
    pub pending: u32,
}

/// Response to `GET minutes`: per-minute statistics for the last 24 hours.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MinuteList {
    /// One record per minute, oldest first.
    pub minutes: Vec<MinuteView>,
}

/// A node's activity during one minute, and its state at the end of that minute.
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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberList {
    /// All known members, sorted by name.
    pub members: Vec<MemberView>,
}

/// A cluster member as seen by this node.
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// The kind of entry that `PUT keys/{key}` writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SetKind {
    /// A last-writer-wins register: of concurrent writes, the one with the latest timestamp is read.
    #[default]
    Register,
    /// A multi-value register: all concurrent writes are read until a later write replaces them.
    MultiValue,
    /// Writes each element of the given list to a multi-value register as a concurrent value. Used to restore
    /// a conflict.
    Conflict,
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
}
