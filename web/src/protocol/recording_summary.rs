//! The summary of a recording, which the worker sends after opening a file.

use crate::format::{seconds, time_of_day};
use rumormill_core::{Instant, NodeId};
use serde::{Deserialize, Serialize};

/// A summary of a recording for the UI.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingSummary {
    pub name: String,
    /// A description of what was recorded, such as "the Lab, 50 nodes, seed 42"; empty if the file has none.
    pub description: String,
    /// The playback position at which the recording is first shown, in microseconds. It is the time of the
    /// latest incident. Without incidents, it is just before the last write, or else the start.
    pub initial_position_us: u64,
    pub names: Vec<NodeId>,
    /// The number of nodes that contributed trace events to the recording, as opposed to only being mentioned
    /// in other nodes' events.
    pub own: u32,
    pub records: u64,
    /// The number of messages that were recorded by both the sender and the receiver.
    pub messages: u64,
    /// The recording's duration in microseconds.
    pub span_us: u64,
    /// The length of a gossip round in microseconds.
    pub round_us: u64,
    /// For wall-clock recordings, the Unix time of the first record in microseconds. Other times are relative
    /// to it.
    pub first_us: Option<u64>,
    /// Whether the recording comes from real nodes, which have separate clocks and do not always trace
    /// messages.
    pub is_live: bool,
    /// One sentence for each kind of missing or unreadable data.
    pub gaps: Vec<String>,
    /// The members whose traces could not be collected.
    pub missing: Vec<NodeId>,
    /// The latest incidents, oldest first.
    pub incidents: Vec<Incident>,
}

/// The start of a failure in a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub at_us: u64,
    /// Whether a node or a service instance is down, as opposed to suspected or degraded.
    pub is_critical: bool,
    pub text: String,
}

impl RecordingSummary {
    /// Formats a time of this recording.
    pub fn time(&self, at_us: u64) -> String {
        format_time(self.first_us, at_us)
    }
}

/// Formats `at_us` as a time of day if `epoch_us`, the Unix time of time 0, is known. Otherwise, formats it as
/// seconds since the start.
pub fn format_time(epoch_us: Option<u64>, at_us: u64) -> String {
    match epoch_us {
        Some(epoch_us) => time_of_day(Instant::from_micros(epoch_us.saturating_add(at_us))),
        None => seconds(at_us),
    }
}
