//! The response of `GET status`, and its parts.

use crate::condition::NodeCondition;
use crate::leaves::UplinkView;
use crate::sync::SyncView;
use rumormill_core::{Generation, Incarnation, NodeId, Status, Tuning};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// Response to `GET status`: the state of this node.
#[non_exhaustive]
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
    /// Time of this response on the node's clock, in microseconds since the Unix epoch.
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
    /// The node's condition, and the state of its first sync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<SyncView>,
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
    pub uplink: Option<UplinkView>,
    /// The misconfigurations that the node has noticed, each with its remedy. The wording can change in any version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The kind of state of a node from `rumormill-replica`. Such a node has no store.
    #[doc(hidden)]
    #[cfg_attr(feature = "openapi", schema(ignore))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_kind: Option<String>,
}

impl StatusView {
    /// Creates the status of a node that has just started, and has nothing to report.
    pub fn new(node: NodeId, cluster: String, generation: Generation) -> Self {
        Self {
            node,
            cluster,
            generation,
            incarnation: generation.first_incarnation(),
            status: Status::Alive,
            address: None,
            version: String::new(),
            pid: 0,
            protection: Protection::Key,
            keys: Vec::new(),
            certificate_expires_us: None,
            uptime_ms: 0,
            at_us: 0,
            members: BTreeMap::new(),
            tuning: Tuning::default(),
            store: StoreView::default(),
            disk: None,
            totals: Totals::default(),
            sync: None,
            capacity: None,
            scope: None,
            unreplicated_keys: None,
            dial_errors: Vec::new(),
            clock_ahead_ms: None,
            outbound_peers: Vec::new(),
            disk_stalled: false,
            leaves: None,
            uplink: None,
            warnings: Vec::new(),
            state_kind: None,
        }
    }

    /// Returns the node's condition.
    pub fn condition(&self) -> NodeCondition {
        self.sync.as_ref().map_or(NodeCondition::UNKNOWN, SyncView::condition)
    }
}

/// Deserializes a `Tuning` and ignores unknown fields, which a newer node may send.
fn known_fields<'de, D: Deserializer<'de>>(tuning: D) -> Result<Tuning, D::Error> {
    let mut fields = serde_json::Map::deserialize(tuning)?;
    let known = serde_json::to_value(Tuning::default()).expect("Tuning is serializable");
    fields.retain(|name, _| known.get(name).is_some());
    serde_json::from_value(fields.into()).map_err(serde::de::Error::custom)
}

/// Status of a node's persistent storage.
#[non_exhaustive]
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
#[non_exhaustive]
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
#[non_exhaustive]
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
