//! The frame types that the worker sends to the UI. Times are microseconds of simulated time.

use crate::draw::nodes::WriteState;
use crate::lab::wire::diagnostics::{Explanation, StatusGroup, Timers};
use crate::lab::wire::operation::Operation;
use crate::lab::wire::paths::{NodeFaults, Path};
use crate::ui::event_text::Line;
use rumormill_core::event::Fate;
use rumormill_core::{Cause, Generation, Incarnation, LimiterConfig, MessageKind, NodeId, Status};
use serde::{Deserialize, Serialize};

/// A node's drawn state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The actual state.
    pub state: NodeState,
    /// Whether the node has the requested write.
    pub news: WriteState,
}

/// A node's actual state, regardless of other nodes' views.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeState {
    Alive,
    /// Running, but has not received anything from another member yet.
    Joining,
    /// Crashed.
    Down,
    /// Left gracefully.
    Left,
    /// The process is suspended.
    Paused,
    /// Has not joined yet. Used only in recordings.
    Absent,
}

impl NodeState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Joining => "joining",
            Self::Down => "down",
            Self::Left => "left",
            Self::Paused => "paused",
            Self::Absent => "not joined",
        }
    }

    pub fn is_up(self) -> bool {
        matches!(self, Self::Alive | Self::Joining | Self::Paused)
    }
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flight {
    pub from: u16,
    pub to: u16,
    pub sent_us: u64,
    pub travels_us: u32,
    /// Whether the message can carry state.
    pub payload: bool,
    pub lost: bool,
    /// An ID that is unique within the run.
    pub id: u64,
}

/// The cluster's state at one time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Frame {
    pub run: u32,
    pub now_us: u64,
    /// The time of the next event.
    pub next_us: Option<u64>,
    /// The worker's processing time, in microseconds of real time.
    pub took_us: u32,
    /// Node states by index.
    pub marks: Vec<Mark>,
    /// Which nodes the first running node considers active, which determines the tree. Empty if unknown.
    pub held: Vec<bool>,
    /// Each node's partition group; empty without a partition.
    pub groups: Vec<u8>,
    /// Individually cut paths and slow paths; at most [`PATHS_MAX`](crate::lab::wire::paths::PATHS_MAX) of
    /// each.
    pub paths: Vec<Path>,
    /// Messages in flight, oldest first.
    pub flights: Vec<Flight>,
    /// The number of in-flight messages omitted because of the drawing limit.
    pub flights_unseen: u32,
    /// Delivered and lost messages, if lanes were requested.
    pub landed: Vec<Flight>,
    /// Messages that arrived before this time are not retained.
    pub landed_from_us: u64,
    /// The propagation of the latest write.
    pub spread: Spread,
    /// Chart samples since the last frame.
    pub samples: Vec<Sample>,
    /// Operations since the last frame, with their times.
    pub done: Vec<(u64, Operation)>,
    /// Why the requested operation was rejected.
    pub refused: Option<String>,
    /// The latest time played on the current branch.
    pub end_us: u64,
    /// After a seek, the time from which events are resent.
    pub turned_us: Option<u64>,
    /// The branches, if the list or the current branch changed.
    pub course: Option<Box<BranchData>>,
    /// Text data, if requested.
    pub text: Option<Box<Text>>,
}

/// A run's branches and the current branch's data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BranchData {
    /// All branches in creation order.
    pub branches: Vec<Branch>,
    /// The current branch.
    pub current: u32,
    /// The branch's chart samples, replacing all earlier ones.
    pub samples: Vec<Sample>,
    /// The branch's operations, replacing all earlier ones.
    pub done: Vec<(u64, Operation)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The name, derived from the operation that created the branch.
    pub name: String,
    /// The parent branch; `None` for the first.
    pub parent: Option<u32>,
    /// The time at which it diverges from its parent.
    pub from_us: u64,
    /// The latest time played.
    pub end_us: u64,
}

/// The propagation of the latest write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// The time of the write, if any.
    pub since_us: Option<u64>,
    /// The writer.
    pub origin: u32,
    /// The number of running nodes that have the write.
    pub informed: u32,
    pub up: u32,
    /// The time of the last receipt, once all running nodes have the write.
    pub complete_us: Option<u64>,
    /// The maximum number of hops to any node.
    pub hops: u32,
    /// Whether all running nodes have the same state.
    pub converged: bool,
    /// Whether a payload message is in flight or pending.
    pub owed: bool,
    /// Whether the strategy runs anti-entropy repair.
    pub repairs: bool,
    /// Whether the network is partitioned.
    pub cut: bool,
    /// The number of additional paths cut in one or both directions.
    pub paths_cut: u32,
}

impl Spread {
    pub fn has_cuts(&self) -> bool {
        self.cut || self.paths_cut > 0
    }
}

/// A chart sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub at_us: u64,
    /// The number of running nodes that have the latest write.
    pub informed: u32,
    pub up: u32,
    /// Messages sent since the start.
    pub messages: u64,
    /// The number of those messages that can carry state.
    pub payload: u64,
    /// Bytes sent since the start.
    pub bytes: u64,
    /// Payload messages delivered since the start.
    pub arrived: u64,
}

/// The textual part of a frame.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Text {
    /// Counters since the start.
    pub totals: Totals,
    /// Events since the last text, oldest first.
    pub lines: Vec<Line>,
    /// The inspected node.
    pub node: Option<Box<Detail>>,
    /// The visible table rows.
    pub rows: Vec<Row>,
    /// The tracked writes, newest first.
    pub writes: Vec<WriteLine>,
    /// View-specific data.
    pub shown: ViewData,
    /// The most suspected node, if any, and the number of nodes that suspect it.
    pub suspect: Option<(NodeId, u32)>,
    /// The inspected message, if available.
    pub message: Option<Box<MessageLine>>,
}

/// View-specific data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewData {
    #[default]
    Nothing,
    /// Pairs of sender and receiver.
    Links(Vec<(u32, u32)>),
    /// The sender from which each node received the write: itself for the writer, `None` if it lacks the
    /// write.
    Propagation(Vec<Option<u32>>),
    /// Each node's view of the other nodes.
    Beliefs(Matrix),
    /// Which writes each node has, in the order of [`Text::writes`].
    Writes(Matrix),
    /// When each lane's node received the write.
    Lanes(Vec<Option<u64>>),
}

/// Cells in row-major order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matrix {
    /// The node of the first row.
    pub first: u32,
    /// The number of cells per row.
    pub columns: u32,
    pub cells: Vec<MatrixCell>,
}

/// A node's knowledge of a member or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MatrixCell {
    /// The node is not running.
    NotRunning,
    /// The node does not know the member or write.
    No,
    /// The node has the write.
    Yes,
    /// The recording does not show whether the node has the write.
    Unrecorded,
    /// The member's status in the node's view.
    Status(Status),
}

/// A write and its coverage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteLine {
    /// The write's number in the run, starting at 1.
    pub number: u64,
    pub at_us: u64,
    /// The writer, or the first known holder.
    pub node: u32,
    /// Whether the write's origin and time are known.
    pub is_recorded: bool,
    pub key: String,
    /// The number of running nodes that have the write.
    pub informed: u32,
}

/// The details of a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageLine {
    /// The endpoints and timing.
    pub flight: Flight,
    pub kind: MessageKind,
    pub cause: Cause,
    /// The sender's sequence number.
    pub number: u64,
    pub bytes: u32,
    /// The key and value of each contained write; at most [`CARRIED_SHOWN_MAX`].
    pub carried: Vec<(String, String)>,
    /// The total number of writes, including unlisted and superseded ones.
    pub writes: u32,
    /// The drop reason, if the message was lost.
    pub fate: Option<Fate>,
}

/// Maximum number of writes listed per message.
pub const CARRIED_SHOWN_MAX: usize = 12;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Messages sent.
    pub messages: u64,
    /// The number of those messages that can carry state.
    pub payload: u64,
    /// Bytes sent.
    pub bytes: u64,
    pub lost: u64,
    /// Sends deferred by rate limiters.
    pub throttled: u64,
    /// Events handled.
    pub events: u64,
}

/// Traffic since a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    /// Whether the counts end at the write's completion rather than now.
    pub is_whole: bool,
    /// Messages of all kinds.
    pub messages: u64,
    /// The number of those messages that can carry state.
    pub payload: u64,
    /// Bytes in all messages.
    pub bytes: u64,
}

/// A row of the node table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub node: u32,
    pub id: NodeId,
    pub state: NodeState,
    /// Whether the node has the latest write.
    pub news: WriteState,
    /// The number of running nodes that suspect it.
    pub suspected_by: u32,
    /// Whether the node's internal state is known. If not, the following fields are meaningless.
    pub has_internals: bool,
    /// Entries in its store.
    pub keys: u32,
    /// The number of active members in its view.
    pub active: u32,
    pub links: u32,
    /// Messages sent in the current generation.
    pub sent: u64,
    /// Sends deferred by its rate limiter.
    pub throttled: u64,
}

/// The details of one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Detail {
    pub node: u32,
    pub id: NodeId,
    /// The current generation.
    pub generation: Generation,
    pub state: NodeState,
    /// The partition group.
    pub group: Option<u8>,
    /// Process, clock and path faults.
    pub trouble: NodeFaults,
    /// The time and hop count of its receipt of the latest write.
    pub learned: Option<(u64, u32)>,
    /// The hops that delivered the write, in order; empty if the node lacks it.
    pub path: Vec<Hop>,
    /// Why the node lacks the write, if it does.
    pub why: Option<Explanation>,
    /// The internal state, while the node is running.
    pub inside: Option<NodeInternals>,
    /// Other nodes' views of this node.
    pub peer_views: Vec<StatusGroup>,
}

/// A message that delivered a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    pub from: u32,
    pub to: u32,
    /// The arrival time.
    pub at_us: u64,
    /// The message's kind and cause.
    pub by: Option<(MessageKind, Cause)>,
}

/// A running node's internal state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeInternals {
    /// The number of writes seen.
    pub version: u64,
    /// The hash of the writes seen.
    pub hash: u64,
    /// Entries, sorted by key.
    pub entries: Vec<EntryLine>,
    /// The number of entries omitted.
    pub entries_unseen: u32,
    /// At most [`MEMBERS_SHOWN_MAX`] members: those that are not alive first, then by name.
    pub members: Vec<MemberLine>,
    /// Member counts for alive, joining, suspect, down, leaving and left.
    pub believed: [u32; 6],
    /// Each node's status in this node's view, by index; `None` if unknown.
    pub beliefs: Vec<Option<Status>>,
    /// The current rate limit.
    pub limiter: LimiterConfig,
    /// Remaining tokens; `None` without a limit.
    pub tokens: Option<u32>,
    /// Sends deferred by the rate limiter.
    pub throttled: u64,
    /// The number of members with pending updates.
    pub owed: u32,
    /// Peers with an established link.
    pub linked: Vec<u32>,
    /// Rounds started.
    pub rounds: u64,
    /// Pending timers; not available in recordings.
    pub timers: Option<Timers>,
    /// Messages sent and received.
    pub messages: [u64; 2],
    /// Bytes sent and received.
    pub bytes: [u64; 2],
}

/// Maximum number of members listed per node.
pub const MEMBERS_SHOWN_MAX: usize = 200;

/// Maximum number of entries listed per node.
pub const ENTRIES_SHOWN_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryLine {
    pub key: String,
    pub is_counter: bool,
    pub value: String,
    /// The writer of a register.
    pub author: Option<NodeId>,
}

/// A member in one node's view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLine {
    /// The node's index, if it belongs to the run.
    pub node: Option<u32>,
    pub id: NodeId,
    /// The observed status.
    pub status: Status,
    /// The member's incarnation number.
    pub incarnation: Incarnation,
    pub linked: bool,
    /// How long a response has been outstanding.
    pub silent_us: Option<u64>,
}
