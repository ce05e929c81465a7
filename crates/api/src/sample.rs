//! The request with which the dashboard's Gossip tab reads one member. This module is internal, and can change in any version.

use crate::demo::gossip::DemoStatus;
use crate::json::Json;
use crate::room::Audience;
use crate::status::StatusView;
use rumormill_core::{Event, LimiterConfig, MessageKind, NodeId, Status, Strategy, TraceEvent, TraceRecord};
use serde::{Deserialize, Serialize};

pub use crate::facts::WriteId;

/// Maximum length of a value's JSON text in a sample, in bytes. The dashboard polls many members, and shows only one line.
pub const VALUE_BYTES_MAX: usize = 1_024;

/// Maximum number of messages in a sample. The writer of one write in a cluster of 24 nodes sends fewer.
pub const MESSAGES_MAX: usize = 32;

/// Maximum number of changes of the key in a sample.
pub const CHANGES_MAX: usize = 16;

/// The interval at which the dashboard queries each member, in milliseconds.
pub const INTERVAL_MS: u64 = 400;

/// That interval during a flood of writes, when the nodes need their time for the writes.
pub const FLOOD_INTERVAL_MS: u64 = 2_000;

/// The path at which one node samples another.
pub const PATH: &str = "/api/v1/trace/sample";

/// Number of random bits in the number of a writer. The remaining bits are the generation of its node.
pub const WRITER_RANDOM_BITS: u32 = 15;

/// A request on `/observe`, whose reply is a [`Sample`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SampleRequest {
    pub id: u64,
    /// The member to read, which may be the observed node.
    #[serde(rename = "sample")]
    pub member: NodeId,
    /// The key to read from the member's store.
    pub key: Option<String>,
    /// The node to look up in the member's member list.
    pub subject: Option<NodeId>,
    /// Requests the member's [`Activity`] after this position, which makes the member trace its messages for ten seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Cursor>,
}

/// A position in a member's trace and in its facts. They use different clocks. The default precedes all records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    pub trace_us: u64,
    pub facts_us: u64,
}

/// The state of one member at one time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub strategy: Strategy,
    pub limiter: LimiterConfig,
    /// The remaining tokens, or `None` if there is no limit.
    pub tokens: Option<u32>,
    /// The number of sends that the rate limiter has deferred since the member started.
    pub deferred: u64,
    /// `None` if the key has no value.
    pub entry: Option<SampledEntry>,
    /// `None` if the member does not know the subject.
    pub subject_status: Option<Status>,
    /// `None` unless the request has a cursor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<Activity>,
    /// Present if the member is the observed node, and belongs to a demo that runs in one process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub demo: Option<DemoStatus>,
    /// Present if the member is the observed node, its demo has a room, and the key is that of the room's rumors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room: Option<Audience>,
}

impl Sample {
    /// Returns the parts of a sample that a status contains.
    pub fn new(status: &StatusView) -> Self {
        Self {
            strategy: status.tuning.strategy,
            limiter: status.tuning.limiter,
            tokens: status.totals.tokens,
            deferred: status.totals.throttled,
            entry: None,
            subject_status: None,
            activity: None,
            demo: None,
            room: None,
        }
    }
}

/// The messages and changes of a member since the previous sample.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// The time of the sample on the member's clock, in microseconds since the Unix epoch.
    pub at_us: u64,
    /// The cursor for the next request.
    pub cursor: Cursor,
    /// The newest messages that the member has sent, oldest first.
    pub messages: Vec<SentMessage>,
    /// Whether the member has sent more than [`MESSAGES_MAX`] messages.
    pub is_truncated: bool,
    /// The newest changes of the key, oldest first.
    pub changes: Vec<KeyChange>,
}

impl Activity {
    /// Returns the messages among the `records` that follow the cursor, without changes.
    pub fn new(records: &[TraceRecord], after: Cursor, at_us: u64) -> Self {
        let mut cursor = after;
        if let Some(newest) = records.last() {
            cursor.trace_us = newest.at.as_micros();
        }
        let new_records = records.iter().rev().take_while(|record| record.at.as_micros() > after.trace_us);
        let mut messages: Vec<SentMessage> =
            new_records.filter_map(SentMessage::of).take(MESSAGES_MAX + 1).collect();
        // The first sample finds the messages of earlier observers, which need not have been frequent.
        let is_truncated = messages.len() > MESSAGES_MAX && after.trace_us > 0;
        messages.truncate(MESSAGES_MAX);
        messages.reverse();
        Self { at_us, cursor, messages, is_truncated, changes: Vec::new() }
    }
}

/// A trace record of a sent message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentMessage {
    pub at_us: u64,
    pub to: NodeId,
    pub kind: MessageKind,
}

impl SentMessage {
    /// Returns the message in a record, if a sample reports it.
    pub fn of(record: &TraceRecord) -> Option<Self> {
        let TraceEvent::Node(Event::Sent { to: Some(to), kind, .. }) = &record.event else { return None };
        // The traffic that dashboards cause would make an idle cluster look busy.
        if kind.is_for_observers() {
            return None;
        }
        Some(Self { at_us: record.at.as_micros(), to: to.clone(), kind: *kind })
    }
}

/// A fact about a change of the key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyChange {
    pub at_us: u64,
    /// The peer that sent the change, or `None` if the member made it.
    pub from: Option<NodeId>,
    /// `None` if the value has expired.
    pub write: Option<WriteId>,
}

/// The entry that a read of the key returns. For an application's own state, it is the text and the hash of the whole state.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SampledEntry {
    pub value: SampledValue,
    /// Members that read the same value have the same version.
    pub version: String,
    /// The timestamp of a register's write, in microseconds since the Unix epoch.
    pub stamp_us: Option<u64>,
    /// The number of writes that an application's own state has seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SampledValue {
    Json(Json),
    /// The value exceeds [`VALUE_BYTES_MAX`].
    Large {
        bytes: u64,
    },
}
