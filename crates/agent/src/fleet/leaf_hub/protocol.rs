//! The messages between a leaf and its hub. Each is one WebSocket message, encoded as an extensible record.
//!
//! Apart from `Grant`, `Refused` and one `NewAdvice` after each `Status`, the hub sends only responses. A leaf has at most one
//! outstanding request for data, one `Watch` and one `Status`, so a slow leaf costs its hub no queue.

use rumormill_api::inventory::MachineHealth;
use rumormill_api::leaves::LeafGrant;
use rumormill_api::reports::{Admission, MachineReport};
use rumormill_core::record::{self, Record};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, NodeId, Writer};
use serde::{Deserialize, Serialize};

pub const SUBPROTOCOL: &str = "rumormill.leaf.v1";

/// Maximum size of a message from a leaf.
pub const LEAF_MESSAGE_BYTES_MAX: usize = 32 << 10;

/// Maximum size of a message from a hub. It exceeds a full response and the value that overflows it.
pub const HUB_MESSAGE_BYTES_MAX: usize = 256 << 10;

/// The default interval of an idle leaf's [`LeafMessage::Status`]. It is below the 60 s after which nginx closes an idle connection.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(50);

/// The longest interval that a leaf accepts. It leaves a message [`RESPONSE_TIMEOUT`] before [`SILENCE_MAX`].
pub const HEARTBEAT_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// How long a leaf waits for a response. The largest takes 12 s at 64 kbit/s.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The time without a message after which a hub closes a connection.
pub const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Maximum number of keys or chunks in a request.
pub(crate) const REQUEST_ITEMS_MAX: usize = 64;

pub(crate) const REPORTS_MAX: usize = 8;

/// Maximum encoded size of all reports of a leaf. Every member stores them.
pub(crate) const REPORTS_BYTES_MAX: usize = 4 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeafMessage {
    /// Begins a session. A connection that only tests the network ends without it.
    Hello,
    /// Requests [`HubMessage::Ack`]. `None` means that the reports are unchanged.
    Status { reports: Option<Vec<Record<LeafReport>>> },
    /// Requests [`HubMessage::Changed`], once a key in the grant has changed.
    Watch,
    /// Requests [`HubMessage::Entries`] for the keys in `cached`, and for all other keys in `range`.
    Compare { cached: Vec<CachedKey>, range: Option<KeyRange> },
    /// Requests [`HubMessage::Chunks`].
    Chunks { key: Key, hashes: Vec<[u8; 32]> },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HubMessage {
    /// The response to `Hello`. The hub repeats it when the grant changes.
    Grant { hub: NodeId, grant: Record<LeafGrant>, stamp_us: u64 },
    /// The reason for which the hub closes the connection.
    Refused { reason: String },
    Ack {
        /// The time over which this hub's leaves should spread their next dials, in seconds.
        redial_spread_s: u32,
        advice: Vec<Record<KeyAdvice>>,
        /// As in [`HubMessage::Entries`].
        settled_s: u32,
    },
    /// `None` if any key may have changed.
    Changed { keys: Option<Vec<Key>> },
    Entries {
        /// The keys for which the hub's register differs from the leaf's.
        entries: Vec<Record<Entry>>,
        /// The last key that the response covers, or `None` if it covers the whole request.
        through: Option<Key>,
        /// How long the hub has been in contact with all members that may have a write which it lacks, in seconds.
        settled_s: u32,
    },
    /// The first few of the requested chunks, each `None` if the hub lacks it.
    Chunks { chunks: Vec<Option<Value>> },
    /// Asks for a `Status`, because a consumer need no longer wait.
    NewAdvice,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeafReport {
    pub report: Record<MachineReport>,
    /// Whether all instances of the report's service are up. `None` if the leaf has none.
    is_healthy: Option<bool>,
    /// Refines an `is_healthy` of `false`. The stored reports of 0.5.0 omit it.
    health: Option<MachineHealth>,
}

impl LeafReport {
    pub fn new(report: MachineReport, health: Option<MachineHealth>) -> Self {
        let is_healthy = health.map(|health| health == MachineHealth::Up);
        Self { report: Record(report), is_healthy, health }
    }

    /// Returns `None` if the leaf has no instance of the report's service.
    pub(crate) fn health(&self) -> Option<MachineHealth> {
        let coarse = if self.is_healthy? { MachineHealth::Up } else { MachineHealth::Down };
        Some(self.health.unwrap_or(coarse))
    }
}

/// Returns the encoded size of the reports without their absent keys, which a hub does not store.
pub(crate) fn stored_size(reports: &[Record<LeafReport>]) -> usize {
    let mut reports = reports.to_vec();
    for Record(sent) in &mut reports {
        sent.report.0.absent_keys.clear();
    }
    record::encode(&reports).len()
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteId {
    pub writer: Writer,
    pub sequence: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CachedKey {
    pub key: Key,
    /// The latest write that the leaf has received.
    pub write: Option<WriteId>,
    /// Whether the leaf has that write's value. Otherwise it has been deleted, or has expired.
    pub is_present: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    pub after: Option<Key>,
    pub through: Option<Key>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub key: Key,
    /// Whether the hub has seen the write that the leaf has named.
    pub has_seen_cached: bool,
    pub write: Option<Record<HubWrite>>,
    /// Whether the key has no register, but a kind that no leaf receives. The hub sends such an entry in each comparison.
    pub is_omitted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HubWrite {
    pub id: WriteId,
    pub stamp_us: u64,
    pub value: Value,
    pub ttl: Option<Duration>,
}

/// The state of the cluster that the consumers of one key need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyAdvice {
    pub key: Key,
    pub purged_until_us: u64,
    /// Present if the key's bundle has `max_failures`. It must stay the last field, so that it can grow.
    pub spread: Option<SpreadAdvice>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpreadAdvice {
    pub version: String,
    pub is_halted: bool,
    pub position_ppm: Option<u32>,
    /// Present if machines wait for their admission. A consumer without an entry must wait.
    pub offers: Option<Vec<PlaceOffer>>,
    /// Whether `offers` also applies to a consumer whose service is unhealthy.
    pub covers_unhealthy: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceOffer {
    /// A hash of the consumer's service and path.
    pub consumer: u64,
    pub admission: Admission,
}
