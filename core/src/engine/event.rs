//! Engine events and traces.
//!
//! The simulator, live nodes, the dashboard and trace files share this schema. Events are purely
//! informational and never affect the engine.

use crate::id::{Address, Generation, Incarnation, NodeId};
use crate::membership::member::Status;
use crate::membership::metadata::Health;
use crate::state::key::{Key, Kind};
use crate::time::{Duration, Instant};
use crate::transport::limiter::Purpose;
use crate::wire::{Cause, CloseCode, MessageKind};
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Something that the engine did or observed. Traces store these events.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// A gossip round started.
    Round {
        /// The round's sequence number on this node.
        number: u64,
    },
    /// A message was sent. Emitted only while tracing is enabled.
    Sent {
        /// The recipient. `None` for a handshake with a peer whose name is not yet known, that is, on an
        /// incoming link or a link to a seed.
        to: Option<NodeId>,
        /// The sender's message number, or 0 for a handshake.
        number: u64,
        /// The kind of message.
        kind: MessageKind,
        /// The size of the frame, in bytes.
        bytes: u32,
        /// The number of writes in the message.
        writes: u32,
        /// The reason for sending the message.
        cause: Cause,
    },
    /// A message was received. Emitted only while tracing is enabled.
    Received {
        /// The sender.
        from: NodeId,
        /// The sender's message number, or 0 for a handshake.
        number: u64,
        /// The kind of message.
        kind: MessageKind,
        /// The size of the frame, in bytes.
        bytes: u32,
        /// Whether the message contained anything new.
        news: bool,
    },
    /// The rate limiter deferred a message. It is sent when a token becomes available.
    Throttled {
        /// The recipient.
        to: NodeId,
        /// The purpose of the message.
        purpose: Purpose,
    },
    /// A link was established.
    LinkUp {
        /// The peer.
        peer: NodeId,
        /// Whether this node dialled the link.
        dialed: bool,
    },
    /// A link was closed or broke, or a dial failed.
    LinkDown {
        /// The peer, if known.
        peer: Option<NodeId>,
        /// The close code, if either end closed the link deliberately.
        code: Option<CloseCode>,
        /// A human-readable reason.
        reason: Cow<'static, str>,
    },
    /// A member's status or incarnation changed.
    Member {
        /// The member.
        id: NodeId,
        /// Its current incarnation.
        incarnation: Incarnation,
        /// Its current status.
        status: Status,
        /// Its previous status, or `None` if it was unknown.
        was: Option<Status>,
    },
    /// The value of a key changed.
    Changed {
        /// The key.
        key: Key,
        /// The kind of value.
        kind: Kind,
        /// The peer that sent the change, or `None` for a local write.
        from: Option<NodeId>,
    },
    /// Another node uses this node's name.
    NameTaken {
        /// The other node's incarnation.
        incarnation: Incarnation,
        /// The other node's address.
        address: Option<Address>,
        /// Whether this node keeps the name. If not, it has stopped.
        kept: bool,
    },
    /// This node has stopped. The engine ignores all further input.
    Stopped,
    /// A service changed, or its health changed because its node's status did.
    Service {
        /// The node that offers the service.
        node: NodeId,
        /// The ID of the instance, which defaults to the service's name.
        name: Box<str>,
        /// Its current health, or `None` if it was withdrawn.
        health: Option<Health>,
        /// A human-readable reason. May be empty.
        reason: Cow<'static, str>,
    },
    /// Writes arrived with timestamps implausibly far in the future.
    ///
    /// The writes are applied, but this node's hybrid logical clock does not advance to them. Either the
    /// writer's clock or this node's clock is wrong.
    ClockAhead {
        /// The peer that sent the writes, which may not be their writer.
        from: NodeId,
        /// The number of such writes.
        writes: u32,
    },
}

/// An event in a cluster's trace.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TraceEvent {
    /// An event from a node's engine.
    Node(Event),
    /// A node started or restarted.
    Started {
        /// The node's new generation.
        generation: Generation,
    },
    /// A node stopped without leaving.
    Crashed,
    /// The network dropped a frame that the node had sent.
    Lost {
        /// The intended recipient.
        to: NodeId,
        /// The sender's message number, or 0 for a handshake.
        number: u64,
        /// The kind of message.
        kind: MessageKind,
        /// Why the frame was dropped.
        fate: DropReason,
    },
    /// The record's node was partitioned from the listed nodes. If the record has no node, the listed nodes
    /// were partitioned from all others.
    Cut(Box<[NodeId]>),
    /// All partitions were healed.
    Healed,
    /// A client submitted a write to the node.
    Wrote {
        /// The key.
        key: Key,
        /// A human-readable description of the write.
        what: String,
    },
    /// The number of early events that were discarded from the trace. A node discards message and round
    /// events first, so some of the discarded events are later than this record.
    Skipped(u64),
    /// A node restarted with the data that it had when it stopped.
    Recovered {
        /// The node's new generation.
        generation: Generation,
    },
    /// The node's process was suspended. Incoming frames are queued.
    Paused,
    /// The node's process was resumed.
    Resumed,
    /// The node handles all input with a delay.
    Slowed {
        /// The delay in microseconds. 0 ends the slowdown.
        delay_us: Duration,
    },
    /// The offset or the rate of the node's clock was changed.
    ClockSet {
        /// How far the clock is ahead of true time, in microseconds.
        ahead_us: i64,
        /// How much too fast the clock runs, in parts per million.
        drift_ppm: i32,
    },
    /// A frame that the node had sent was delivered twice.
    Duplicated {
        /// The recipient.
        to: NodeId,
        /// The sender's message number.
        number: u64,
        /// The kind of message.
        kind: MessageKind,
    },
    /// All frames from the record's node to the named node are dropped.
    CutOneWay(NodeId),
    /// The partition between the record's node and the named node was healed.
    Mended(NodeId),
}

/// The reason why a frame was dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DropReason {
    /// Random packet loss.
    Loss,
    /// A network partition.
    Cut,
    /// The receiver had crashed, or the link had closed.
    Gone,
    /// A user dropped the frame manually.
    Dropped,
}

/// One line of a trace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceRecord {
    /// The time on the recorder's clock, in microseconds.
    pub at: Instant,
    /// The node, or `None` for an event of the network itself.
    pub node: Option<NodeId>,
    /// The event.
    pub event: TraceEvent,
}

/// The version of the trace file format.
pub const TRACE_VERSION: u32 = 1;

/// The first line of a trace file. Each following line is one [`TraceRecord`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceHeader {
    /// [`TRACE_VERSION`]. It comes first so that the file type can be recognised from the first bytes.
    pub rumormill_trace: u32,
    /// A human-readable description of the recording.
    pub of: String,
    /// Whether all nodes know each other from the start, in which case the trace has no events for their
    /// joining.
    #[serde(default)]
    pub known: bool,
    /// Whether live nodes recorded the trace. Such a trace has no events for crashes, and a node's first
    /// start in it may not be its first generation.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub live: bool,
}

/// A complete trace: the records that follow the header in a trace file.
pub type Trace = Vec<TraceRecord>;
