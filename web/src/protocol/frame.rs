//! Frames: the descriptions of the cluster at one time that the worker sends to the UI for display. Times are
//! microseconds of simulated time.

use crate::draw::nodes::WriteState;
use crate::draw::uplinks::Uplinks;
use crate::protocol::diagnostics::{Explanation, StatusGroup, Timers};
use crate::protocol::event_text::Line;
use crate::protocol::operation::TimedOperation;
use crate::protocol::service::ServiceFrame;

use crate::protocol::paths::{NodeFaults, Path};
use rumormill_core::event::DropReason;
use rumormill_core::{Cause, Generation, Incarnation, LimiterConfig, MessageKind, NodeId, Status};
use serde::{Deserialize, Serialize};

/// The state that determines how a node is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The node's actual state, which may differ from its status in other nodes' member lists.
    pub state: NodeState,
    /// Whether the node has the write that the UI highlights.
    pub write: WriteState,
}

/// A node's actual state, regardless of other nodes' views.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum NodeState {
    Alive,
    /// The node is running, but has not received anything from another member yet.
    Joining,
    /// The node has crashed.
    Down,
    /// The node has left the cluster gracefully.
    Left,
    /// The process is suspended.
    Paused,
    /// The node has not joined the cluster yet. Used only in recordings.
    Absent,
    /// The node is running, but has lost interest in spreading its writes.
    Uninterested,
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
            Self::Uninterested => "lost interest",
        }
    }

    pub fn is_up(self) -> bool {
        matches!(self, Self::Alive | Self::Joining | Self::Paused | Self::Uninterested)
    }
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flight {
    pub from: u16,
    pub to: u16,
    pub sent_us: u64,
    pub transit_us: u32,
    /// Whether this kind of message can carry writes.
    pub payload: bool,
    pub lost: bool,
    /// The message's ID, which is unique within the simulation run.
    pub id: u64,
}

/// The cluster's state at one time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Frame {
    pub run: u32,
    pub now_us: u64,
    /// The number of events that the simulation has handled, if a seek to `now_us` may stop at another event of that instant.
    pub event: Option<u64>,
    /// The simulated time of the next scheduled event, if any.
    pub next_us: Option<u64>,
    /// How long the worker took to produce this frame, in microseconds of real time.
    pub took_us: u32,
    /// The state with which each node is drawn, by node index.
    pub marks: Vec<Mark>,
    /// For each node, whether the first running node considers it an active member. The broadcast tree is
    /// drawn from this list. Empty if unknown.
    pub active_members: Vec<bool>,
    /// For each node, the side of the network partition that it is on; empty without a partition.
    pub groups: Vec<u8>,
    /// The network paths between pairs of nodes that are blocked or slow; at most
    /// [`PATHS_MAX`](crate::protocol::paths::PATHS_MAX) of each kind.
    pub paths: Vec<Path>,
    /// Messages in flight, oldest first.
    pub flights: Vec<Flight>,
    /// The number of in-flight messages omitted from `flights` because there are too many to draw.
    pub flights_omitted: u32,
    /// Recently delivered or lost messages. Empty unless the UI requested data for the sequence diagram.
    pub finished_flights: Vec<Flight>,
    /// The time from which `finished_flights` is complete. Messages that arrived earlier have been discarded.
    pub messages_complete_from_us: u64,
    /// How far the latest write has spread through the cluster.
    pub spread: Spread,
    /// The chart samples taken since the previous frame was sent.
    pub samples: Vec<Sample>,
    /// The operations applied to the cluster since the previous frame, with their times.
    pub applied_operations: Vec<TimedOperation>,
    /// All operations of the current history, including future ones. Present only if the user has changed them, or has
    /// switched to another history, since the previous frame.
    pub script: Option<Vec<TimedOperation>>,
    /// The error message, if an operation that the user requested was rejected.
    pub rejection: Option<String>,
    /// The furthest simulated time that playback has reached in the current history.
    pub end_us: u64,
    /// After a seek, the time of the snapshot that the worker restored. The worker sends the events after
    /// that time again.
    pub restored_us: Option<u64>,
    /// The simulation's alternative histories. Present only if one was added or selected since the previous
    /// frame.
    pub branch_update: Option<Box<BranchData>>,
    /// The data for the panels and tables, if the UI requested it. It is not needed for animation.
    pub text: Option<Box<Text>>,
    pub uplinks: Uplinks,
    /// The state of the simulated service if the run has one, or that of the recorded services.
    pub service: Option<ServiceFrame>,
}

/// The branches (alternative histories) of a simulation run, and the current branch's chart data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BranchData {
    /// All alternative histories of the run, in creation order.
    pub branches: Vec<Branch>,
    /// The index in `branches` of the alternative history that is being played.
    pub current: u32,
    /// All chart samples of the history that is being played. They replace the samples that the UI has
    /// stored.
    pub samples: Vec<Sample>,
    /// All operations of the history that is being played, with their times. They replace the operations that
    /// the UI has stored.
    pub applied_operations: Vec<TimedOperation>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The display name of this alternative history, derived from the operation that created it.
    pub name: String,
    /// The index of the history from which this one was forked; `None` for the simulation's original history.
    pub parent: Option<u32>,
    /// The simulated time at which this history diverges from the one that it was forked from.
    pub from_us: u64,
    /// The furthest simulated time that playback has reached in this history.
    pub end_us: u64,
}

/// How far the latest write has spread through the cluster, and the conditions that affect its progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// The simulated time of the latest write; `None` if nothing has been written.
    pub since_us: Option<u64>,
    /// The index of the node that made the latest write.
    pub origin: u32,
    /// The number of running nodes that have the latest write.
    pub informed: u32,
    pub up: u32,
    /// The time at which all running nodes first had the latest write; `None` while one lacks it.
    pub complete_us: Option<u64>,
    /// The maximum number of hops that the latest write took to reach a running node.
    pub hops: u32,
    /// The traffic that has followed the latest write. A recording does not state it.
    pub sent: Option<Sent>,
    /// Whether all running nodes have the same state.
    pub converged: bool,
    /// Whether any message that carries writes is in flight or waiting to be sent.
    pub pending: bool,
    /// Whether the gossip strategy includes anti-entropy repair.
    pub has_anti_entropy: bool,
    /// Whether nodes can lose interest in a rumor, and all have.
    pub has_died_out: bool,
    /// Whether the network is partitioned.
    pub is_partitioned: bool,
    /// The number of node pairs whose path is individually blocked in one or both directions.
    pub paths_cut: u32,
}

impl Spread {
    pub fn has_cuts(&self) -> bool {
        self.is_partitioned || self.paths_cut > 0
    }
}

/// One data point of the chart: how many nodes have the latest write, and the cluster's traffic counters, at
/// one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub at_us: u64,
    /// The number of running nodes that have the latest write.
    pub informed: u32,
    pub up: u32,
    /// The number of messages sent since the run started.
    pub messages: u64,
    /// The number of messages sent since the run started whose kind can carry writes.
    pub payload: u64,
    /// The number of bytes sent since the run started.
    pub bytes: u64,
    /// The number of messages delivered since the run started whose kind can carry writes.
    pub payload_delivered: u64,
}

/// The data for the text panels and tables, which the UI requests less often than animation data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Text {
    /// The cluster's traffic and event counters since the run started.
    pub totals: Totals,
    /// The event log lines produced since the previous `Text` was sent, oldest first.
    pub lines: Vec<Line>,
    /// The details of the node that the user has selected, if any.
    pub node: Option<Box<Detail>>,
    /// The rows on the visible page of the node table.
    pub rows: Vec<Row>,
    /// The recent writes whose propagation is tracked, newest first.
    pub writes: Vec<WriteLine>,
    /// The additional data that the selected visualisation needs, such as a matrix.
    pub view_data: ViewData,
    /// The node that the most peers suspect of having failed, if any, and the number of those peers.
    pub suspect: Option<Suspect>,
    /// The details of the message that the user has selected, if they are still available.
    pub message: Option<Box<MessageLine>>,
}

/// A node, and the number of peers that suspect it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspect {
    pub node: NodeId,
    pub peers: u32,
}

/// The additional data that a particular visualisation needs, in response to a `ViewRequest`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewData {
    #[default]
    Nothing,
    /// The links over which nodes push writes, as pairs of sender and receiver indices.
    Links(Vec<(u32, u32)>),
    /// For each node, the peer from which it received the highlighted write. The writer's entry is its own
    /// index, and the entry is `None` for a node that lacks the write.
    Propagation(Vec<Option<u32>>),
    /// The membership matrix: each row contains the statuses that one node reports for the members.
    Beliefs(Matrix),
    /// Which writes each node has, in the order of [`Text::writes`].
    Writes(Matrix),
    /// For each node in the sequence diagram, the time at which it received the highlighted write.
    Lanes(Vec<Option<u64>>),
}

/// A table with one row per node and one column per member or write. Cells are in row-major order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matrix {
    /// The index of the node that the first row describes.
    pub first: u32,
    /// The number of cells per row.
    pub columns: u32,
    pub cells: Vec<MatrixCell>,
}

/// One matrix cell: the information that the row's node has about the column's member or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MatrixCell {
    /// The node in this matrix row is not running.
    NotRunning,
    /// The node in this matrix row does not know the column's member or write.
    No,
    /// The node in this matrix row has the column's write.
    Yes,
    /// The recording does not show whether the node in this matrix row has the column's write.
    Unrecorded,
    /// The status of the column's member in the member list of the row's node.
    Status(Status),
}

/// A summary of a write, including how many nodes have received it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteLine {
    /// The write's position among all writes of the simulation or recording, starting at 1.
    pub number: u64,
    pub at_us: u64,
    /// The index of the writer.
    pub node: u32,
    /// Whether `at_us` is the time of the write. Otherwise it is the time of the first recorded receipt.
    pub is_recorded: bool,
    pub key: String,
    /// The number of running nodes that have the write.
    pub informed: u32,
}

/// The details of a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageLine {
    /// The message's sender, receiver, send time and transit time.
    pub flight: Flight,
    pub kind: MessageKind,
    pub cause: Cause,
    /// The sequence number that the sender assigned to this message.
    pub number: u64,
    pub bytes: u32,
    /// The key and value of each contained write; at most [`CARRIED_SHOWN_MAX`].
    pub carried_writes: Vec<CarriedWrite>,
    /// The number of writes in the message, including superseded writes and those omitted from `carried_writes`.
    pub writes: u32,
    /// The drop reason, if the message was lost.
    pub fate: Option<DropReason>,
}

/// A write in a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedWrite {
    pub key: String,
    pub description: String,
}

/// Maximum number of writes listed per message.
pub const CARRIED_SHOWN_MAX: usize = 12;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// The number of messages that all nodes have sent.
    pub messages: u64,
    /// The number of sent messages whose kind can carry writes.
    pub payload: u64,
    /// The number of bytes that all nodes have sent.
    pub bytes: u64,
    pub lost: u64,
    /// The number of sends that the nodes' rate limiters have deferred.
    pub throttled: u64,
    /// The number of simulation events handled.
    pub events: u64,
}

/// The cluster's total traffic since a write was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    /// Whether the write has reached all running nodes. If so, the counts end at that time instead of now.
    pub is_complete: bool,
    /// The number of messages of all kinds sent since the write.
    pub messages: u64,
    /// The number of messages sent since the write whose kind can carry writes.
    pub payload: u64,
    /// The total size in bytes of the messages sent since the write.
    pub bytes: u64,
}

/// A row of the node table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub node: u32,
    pub id: NodeId,
    pub state: NodeState,
    /// Whether the node has the highlighted write. CSV exports use the latest write.
    pub write: WriteState,
    /// The number of running nodes that suspect this node.
    pub suspected_by: u32,
    /// Whether the node's internal state is known. If not, `keys`, `active`, `links`, `sent` and `throttled`
    /// are meaningless.
    pub has_internals: bool,
    /// The number of entries in the node's store.
    pub keys: u32,
    /// The number of members that the node considers active.
    pub active: u32,
    pub links: u32,
    /// The number of messages that the node has sent since it last started.
    pub sent: u64,
    /// The number of sends that the node's rate limiter has deferred.
    pub throttled: u64,
}

/// When a node received a write, and over how many hops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub at_us: u64,
    pub hops: u32,
}

/// The details of one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Detail {
    pub node: u32,
    pub id: NodeId,
    /// The node's generation, which increases each time it restarts.
    pub generation: Generation,
    pub state: NodeState,
    /// The side of the network partition that the node is on; `None` without a partition.
    pub group: Option<u8>,
    /// The faults injected into the node's process, clock and network paths.
    pub faults: NodeFaults,
    /// The time at which the node received the highlighted write, and the number of hops that the write took.
    pub arrival: Option<Arrival>,
    /// The hops by which the highlighted write reached this node, in order; empty if the node lacks that
    /// write.
    pub path: Vec<Hop>,
    /// The reason that this node has not received the highlighted write; `None` if it has.
    pub missing_reason: Option<Explanation>,
    /// The node's store, member list and counters; `None` if the node is not running.
    pub internals: Option<NodeInternals>,
    /// The other nodes, grouped by the membership status that they report for this node.
    pub peer_views: Vec<StatusGroup>,
}

/// One step of a write's route: a message that delivered the write from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    pub from: u32,
    pub to: u32,
    /// The simulated time at which the message reached node `to`, in microseconds.
    pub at_us: u64,
    /// The kind of the message and the reason that it was sent, if known.
    pub message: Option<HopMessage>,
}

/// The kind of a message, and the reason that it was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HopMessage {
    pub kind: MessageKind,
    pub cause: Cause,
}

/// A running node's internal state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeInternals {
    /// The number of writes that the node's store has seen.
    pub version: u64,
    /// A hash of the writes that the node's store has seen.
    pub hash: u64,
    /// The first entries of the node's store, sorted by key.
    pub entries: Vec<EntryLine>,
    /// The number of store entries that did not fit in `entries`.
    pub entries_omitted: u32,
    /// At most [`MEMBERS_SHOWN_MAX`] members: those that are not alive first, then by name.
    pub members: Vec<MemberLine>,
    /// The number of members that the node considers alive, joining, suspect, down, leaving and left.
    pub status_counts: [u32; 6],
    /// Each node's status in this node's member list, by node index; `None` for an unknown node.
    pub member_statuses: Vec<Option<Status>>,
    /// The configuration of the node's rate limiter.
    pub limiter: LimiterConfig,
    /// The tokens left in the node's rate limiter; `None` without a limit.
    pub tokens: Option<u32>,
    /// The number of sends that the node's rate limiter has deferred.
    pub throttled: u64,
    /// The number of members for which the node has queued updates.
    pub pending: u32,
    /// The indices of the peers to which this node has an established connection.
    pub linked: Vec<u32>,
    /// The number of gossip rounds that the node has started.
    pub rounds: u64,
    /// The node's gossip round, probe and suspicion timers. Recordings do not contain them.
    pub timers: Option<Timers>,
    /// The number of messages that the node has sent and received, in that order.
    pub messages: [u64; 2],
    /// The number of bytes that the node has sent and received, in that order.
    pub bytes: [u64; 2],
}

/// Maximum number of members that the node inspector lists.
pub const MEMBERS_SHOWN_MAX: usize = 200;

/// Maximum number of store entries that the node inspector lists.
pub const ENTRIES_SHOWN_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryLine {
    pub key: String,
    pub is_counter: bool,
    pub value: String,
    /// The node that wrote the value, if the entry is a last-writer-wins register.
    pub author: Option<NodeId>,
}

/// An entry in one node's member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLine {
    /// The member's node index, if it is one of the simulated or recorded nodes.
    pub node: Option<u32>,
    pub id: NodeId,
    /// The status that the inspected node reports for this member.
    pub status: Status,
    /// The member's incarnation number.
    pub incarnation: Incarnation,
    pub linked: bool,
    /// How long the inspected node has been waiting for a response from this member, in microseconds.
    pub unanswered_us: Option<u64>,
}
