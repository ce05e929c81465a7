//! The protocol of the `/observe` WebSocket, through which a dashboard observes a cluster from one node.
//!
//! Messages are JSON text frames. The node starts by sending a [`ServerMessage::Snapshot`], and the observer
//! can send requests at any time. If the observer is too slow, the node drops trace records and reports how
//! many it dropped. The latest state is always delivered.

use crate::facts::FactList;
use crate::http::MemberView;
use crate::status::StatusView;
use crate::values::EntryView;
use rumormill_core::{Generation, Kind, NodeId, TraceRecord};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// The WebSocket subprotocol of `/observe`.
///
/// If the cluster has a key, the dashboard offers an access token or a login code as a second subprotocol,
/// because browsers cannot set other headers on a WebSocket request. The node never selects the second one.
pub const OBSERVE_SUBPROTOCOL: &str = "rumormill.observe.v1";

/// A message from a node to an observer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServerMessage<V = Value> {
    /// An access token for later connections.
    ///
    /// This is the first message if the connection was authenticated with a login code. An observer
    /// that authenticated with a token can later receive tokens for other members.
    Token {
        /// The access token, intended only for this observer.
        token: String,
        /// The only member that accepts the token. Such a token expires no later than the one that
        /// the observer presented.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at: Option<NodeId>,
    },
    /// The complete state, sent at the start of the connection.
    Snapshot {
        /// Current time on the node's clock, in microseconds since the Unix epoch.
        at_us: u64,
        /// Status of the node.
        status: Box<StatusView>,
        /// All known members.
        members: Vec<MemberView>,
        /// All entries of the store.
        entries: Vec<EntryView<V>>,
        /// Credential with which the observer can join as a browser client, by offering it as a
        /// subprotocol of `/gossip`. The part before the first dot is the client's node name. Absent
        /// if the observer is not allowed to join.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        badge: Option<String>,
    },
    /// The changes since the previous snapshot or update. Sent at most ten times per second, and once
    /// per second as a heartbeat when nothing changes.
    Update {
        /// Current time on the node's clock, in microseconds since the Unix epoch.
        at_us: u64,
        /// Status of the node.
        status: Box<StatusView>,
        /// Members that changed.
        members: Vec<MemberView>,
        /// Entries that changed.
        entries: Vec<EntryView<V>>,
        /// Entries that were deleted or have expired.
        #[serde(default)]
        gone: Vec<Gone>,
    },
    /// A batch of trace records.
    Trace {
        /// The node's new facts. A message with facts has no records.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        facts: Option<FactList>,
        /// The records, oldest first. Records of unknown kinds are skipped when deserializing.
        #[serde(deserialize_with = "known_records")]
        records: Vec<TraceRecord>,
        /// Number of records dropped before this batch because there were too many or the observer
        /// was too slow.
        dropped: u64,
    },
    /// The response to a request.
    #[doc(alias = "response")]
    Answer {
        /// ID of the request.
        id: u64,
        /// Result of the request.
        reply: Reply<V>,
    },
    /// The node is shutting down. This is the last message.
    #[doc(alias = "shutdown")]
    Goodbye {
        /// Name of the node.
        node: NodeId,
        /// Reason for the shutdown.
        reason: String,
    },
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply<V = Value> {
    /// The write succeeded. Contains the resulting entry.
    Done(EntryView<V>),
    /// The write succeeded, and the key now has no entry.
    Gone {
        /// Whether the write changed anything.
        changed: bool,
    },
    /// The result of a query, in the format of the HTTP API.
    Shown(V),
    /// The request was rejected and had no effect. Contains the reason.
    Refused(String),
}

/// A request from an observer to a node.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request<V = Value> {
    /// ID chosen by the observer and repeated in the response.
    pub id: u64,
    /// The command to execute.
    pub command: Command<V>,
    /// TTL of the value written by [`Command::Set`], in milliseconds. Any other command with a TTL is
    /// rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// Time on the node's clock after which the request is rejected, in microseconds since the Unix
    /// epoch. This prevents a write that was delayed by a paused node or a partition from overwriting
    /// newer writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_us: Option<u64>,
}

impl<V> Request<V> {
    /// Creates a request without a TTL or a deadline.
    pub fn new(id: u64, command: Command<V>) -> Self {
        Self { id, command, ttl_ms: None, deadline_us: None }
    }
}

/// The operation of a [`Request`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Command<V = Value> {
    /// Sets a last-writer-wins register.
    Set {
        /// Key of the register.
        key: String,
        /// The new value.
        value: V,
    },
    /// Writes to a multi-value register. The write replaces all values that the node has seen, which
    /// resolves a conflict.
    Put {
        /// Key of the register.
        key: String,
        /// The new value.
        value: V,
    },
    /// Adds an element to a set.
    Add {
        /// Key of the set.
        key: String,
        /// The element to add.
        element: V,
    },
    /// Removes an element from a set. Additions that the node has not seen yet are unaffected.
    Remove {
        /// Key of the set.
        key: String,
        /// The element to remove.
        element: V,
    },
    /// Deletes the entries of all kinds under a key.
    Delete {
        /// The key to delete.
        key: String,
    },
    /// Queries a member. The observed node forwards the query, so the observer needs no other
    /// connection.
    Query {
        /// The member to query, which may be the observed node.
        at: NodeId,
        /// The data to return.
        query: PeerQuery,
    },
    /// Changes the configuration of a member, like `PATCH config`. Either all changes are applied or
    /// none.
    Configure {
        /// The member to configure, which may be the observed node.
        at: NodeId,
        /// The settings and their new values.
        changes: Map<String, Value>,
    },
    /// Adds to a counter.
    Increment {
        /// Key of the counter.
        key: String,
        /// Amount to add. A negative amount subtracts.
        by: i64,
    },
}

impl<V> Command<V> {
    /// Returns the key that the command modifies, or an empty string if it modifies none.
    pub fn key(&self) -> &str {
        match self {
            Self::Set { key, .. }
            | Self::Put { key, .. }
            | Self::Add { key, .. }
            | Self::Remove { key, .. }
            | Self::Delete { key }
            | Self::Increment { key, .. } => key,
            Self::Query { .. } | Self::Configure { .. } => "",
        }
    }

    /// Returns the kind of entry that the command writes. Returns `None` for commands that do not
    /// write, and for a delete, which applies to all kinds.
    pub fn kind(&self) -> Option<Kind> {
        match self {
            Self::Set { .. } => Some(Kind::Register),
            Self::Put { .. } => Some(Kind::MultiValue),
            Self::Add { .. } | Self::Remove { .. } => Some(Kind::Set),
            Self::Delete { .. } | Self::Query { .. } | Self::Configure { .. } => None,
            Self::Increment { .. } => Some(Kind::Counter),
        }
    }
}

/// Deserializes trace records and skips unknown kinds, which a newer node may send.
fn known_records<'de, D: Deserializer<'de>>(records: D) -> Result<Vec<TraceRecord>, D::Error> {
    let records = Vec::<Box<RawValue>>::deserialize(records)?;
    Ok(records.iter().filter_map(|record| serde_json::from_str(record.get()).ok()).collect())
}

/// An entry that was deleted or has expired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(alias = "deleted", alias = "expired")]
pub struct Gone {
    /// Key of the entry.
    pub key: String,
    /// Kind of the entry.
    pub kind: Kind,
}

/// A query that an observer can send to any member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum PeerQuery {
    /// Returns the member list, like `GET members`. The field `status` contains the
    /// response of `GET status`.
    Members,
    /// Returns all known services, like `GET services`.
    Services,
    /// Returns the settings that can be changed at run time, like `GET config`.
    Config,
    /// Returns the newest [`QUERY_RECORDS_MAX`] trace records after a given time, excluding records of
    /// messages and rounds.
    Trace {
        /// Start time on the member's clock, in microseconds since the Unix epoch.
        after_us: u64,
    },
    /// Returns a [`PastView`] with all retained trace records, including records of messages and rounds.
    Past,
    /// Returns a [`PastView`] with the member's clock offset and the newest [`QUERY_RECORDS_MAX`] trace
    /// records after a given time, including records of messages and rounds. Its member list is empty.
    Recent {
        /// Start time on the member's clock, in microseconds since the Unix epoch.
        after_us: u64,
    },
    /// Returns the [`EntryView::version`] of each kind of entry under a key, omitting kinds that have no
    /// entry. Members that read the same value return the same version. An invalid key is rejected.
    Versions {
        /// The key to look up.
        key: String,
    },
    /// Returns an [`ArrivalView`] for the first change of a key after a given time.
    Arrival {
        /// The key to look up.
        key: String,
        /// Start time on the observed node's clock, in microseconds since the Unix epoch.
        after_us: u64,
    },
    /// Returns the recorded incidents, like `GET incidents`.
    Incidents,
    /// Returns per-minute statistics for the last 24 hours, like `GET minutes`.
    Minutes,
    /// Returns the `zone_tag` setting. Only the observed node supports this query.
    ZoneTag,
    /// Returns the sequence number up to which the member has seen every write of a writer, like `GET
    /// seen/{node}/{generation}`.
    Seen {
        /// Node name of the writer.
        node: NodeId,
        /// Generation of the writer.
        generation: Generation,
    },
}

/// The result of [`PeerQuery::Past`]: a member's retained trace and its current member list.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PastView {
    /// The member list, as returned by `GET members`.
    pub members: Vec<MemberView>,
    /// The retained trace records, oldest first, as returned by `GET trace`.
    #[serde(deserialize_with = "known_records")]
    pub records: Vec<TraceRecord>,
    /// Offset of the member's clock from the observed node's clock, in microseconds. Positive if the member
    /// is ahead. `None` if it is unknown.
    pub ahead_us: Option<i64>,
    /// Maximum error of the offset, in microseconds: half of the shortest round trip that read both clocks.
    pub within_us: u64,
    /// The member's facts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facts: Option<FactList>,
}

impl PastView {
    /// Converts a time on the member's clock to the observed node's clock, in microseconds.
    ///
    /// An offset within the measurement error is treated as zero, because applying it could place the arrival
    /// of a write before the write itself.
    pub fn here_us(&self, at_us: u64) -> u64 {
        let ahead_us = self.ahead_us.filter(|ahead_us| ahead_us.unsigned_abs() > self.within_us);
        at_us.saturating_add_signed(ahead_us.unwrap_or_default().saturating_neg())
    }
}

/// The result of [`PeerQuery::Arrival`]: the time at which a change reached a member, and that member's clock
/// offset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrivalView {
    /// Arrival time on the member's clock, in microseconds since the Unix epoch. `None` if its retained trace
    /// contains no such change.
    pub at_us: Option<u64>,
    /// The peer that sent the change. `None` if the member made the write itself.
    pub from: Option<NodeId>,
    /// Offset of the member's clock from the observed node's clock, in microseconds. Positive if the member
    /// is ahead. `None` if it is unknown.
    pub ahead_us: Option<i64>,
    /// Maximum error of the offset, in microseconds: half of the shortest round trip that read both clocks.
    pub within_us: u64,
}

/// Maximum number of records returned by [`PeerQuery::Trace`] and [`PeerQuery::Recent`].
pub const QUERY_RECORDS_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn unknown_fields_and_trace_events_from_newer_nodes_are_ignored() {
        let tuning = json!({ "strategy": "tree", "fanout": 2, "spread": 9 });
        let status = json!({
            "node": "a", "cluster": "c", "generation": 1, "incarnation": 1, "status": "alive", "address": null,
            "version": "9", "pid": 1, "protection": "key", "uptime_ms": 1, "members": {}, "tuning": tuning, "more": [],
            "store": { "keys": 0, "bytes": 0, "version": 0, "hash": "" },
            "totals": serde_json::to_value(crate::Totals::default()).expect("Totals is serializable"),
        });
        let status: StatusView = serde_json::from_value(status).expect("unknown fields are ignored");
        assert_eq!((status.tuning.fanout, status.tuning.arity), (2, rumormill_core::Tuning::default().arity));
        let message = json!({ "trace": { "dropped": 0, "records": [
            { "at": 1, "node": "a", "event": { "dreamt": {} } }, { "at": 2, "node": "a", "event": "crashed" },
        ] } });
        let message: ServerMessage =
            serde_json::from_str(&message.to_string()).expect("unknown events are skipped");
        let ServerMessage::Trace { records, .. } = message else { panic!("{message:?}") };
        assert_eq!(records.len(), 1);
    }
}
