//! The summary of a recording, which the worker sends after opening a file.

use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// A summary of a recording for the UI.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingSummary {
    pub name: String,
    /// The recording's origin; empty if the file does not state it.
    pub of: String,
    /// The initial position: just before the last write for long live recordings.
    pub opens_us: u64,
    pub names: Vec<NodeId>,
    /// The number of nodes that have their own records.
    pub own: u32,
    pub records: u64,
    /// The number of messages with both ends recorded.
    pub messages: u64,
    /// The duration in microseconds.
    pub span_us: u64,
    /// The round length in microseconds.
    pub round_us: u64,
    /// For wall-clock recordings, the Unix time of the first record in microseconds. Other times are relative
    /// to it.
    pub first_us: Option<u64>,
    /// Whether it comes from real nodes, which have separate clocks and do not always trace messages.
    pub is_live: bool,
    /// One sentence for each kind of missing or unreadable data.
    pub gaps: Vec<String>,
}
