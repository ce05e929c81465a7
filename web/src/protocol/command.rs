//! The protocol between the UI and a worker. The worker responds to each `Request` with one
//! `Report`, and both are encoded with postcard. Times are microseconds of simulated time.

use crate::protocol::frame::{Frame, Row};
use crate::protocol::operation::Operation;
use crate::protocol::operation::TimedOperation;
use crate::protocol::point::Point;
use crate::protocol::recording_summary::RecordingSummary;
use rumormill_sim::Scenario;
use rumormill_sim::experiment::Spread;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::ops::Range;

/// The data that the user can export from the current simulation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub now_us: u64,
    /// See [`Frame::event`].
    pub event: Option<u64>,
    /// All operations of the history that is being played, each with its simulated time. Operations after
    /// `now_us` are included.
    pub log: Vec<TimedOperation>,
    /// The number of operations in `log` that the run has reached. Further ones can be due at `now_us`.
    pub applied_count: usize,
    /// The rows of the node table, one for every node.
    pub rows: Vec<Row>,
    /// The simulation up to `now_us` as the text of a scenario file, without the file's header comments.
    pub scenario: String,
}

impl Record {
    /// Returns the operations that the scenario file contains.
    pub fn applied_operations(&self) -> &[TimedOperation] {
        &self.log[..self.applied_count]
    }
}

/// The result of replaying a simulation from its start to compute its event trace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replayed {
    /// A hash of all events in the replayed simulation. Identical simulations have the same hash.
    pub hash: u64,
    /// The simulation's event trace as JSON Lines with a header; empty unless the UI requested it.
    pub lines: String,
}

/// A message from the UI to a worker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub command: Command,
    /// The data to include if the response is a [`Frame`].
    pub options: ReportOptions,
}

impl Request {
    pub fn new(command: impl Into<Command>, options: ReportOptions) -> Self {
        Self { command: command.into(), options }
    }
}

/// A command for a worker. A worker responds with [`Report::Rejected`] to a command that it cannot execute.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Playback(PlaybackCommand),
    Simulation(SimCommand),
    /// Opens a recording, replacing the previous one.
    Open {
        /// A number that identifies this recording. The worker returns it in each `Frame`.
        run: u32,
        name: String,
        bytes: Vec<u8>,
    },
}

/// A command that applies to both simulations and recordings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum PlaybackCommand {
    /// Advances playback towards `to_us`. The worker stops early if it exceeds its time or event
    /// budget.
    Advance {
        /// The simulated time to reach, in microseconds.
        to_us: u64,
    },
    /// Advances playback by one event.
    Step,
    /// Rewinds playback by one event.
    StepBack,
    /// Jumps to `to_us` in the run's current history. If the worker exceeds its time budget first, the UI
    /// continues with [`PlaybackCommand::Advance`].
    Seek { to_us: u64 },
    /// Reports the current state without changing it.
    Report,
    /// Requests the data for export.
    Record,
}

/// A command that only the simulation worker executes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SimCommand {
    /// Starts a simulation run, replacing the previous one.
    Start {
        /// A number that identifies this simulation. The worker returns it in each `Frame`, so that the UI
        /// can ignore frames of earlier simulations.
        run: u32,
        /// The cluster to simulate: its nodes, gossip settings, network settings and random seed. The
        /// scenario's actions are not serialised.
        #[serde(with = "super::bare")]
        scenario: Box<Scenario>,
        /// The operations to apply, each with its simulated time in microseconds. They are used instead of
        /// the actions in `scenario`.
        script: Vec<TimedOperation>,
        /// Whether the worker keeps snapshots of the simulation, so that the user can seek backwards.
        is_seekable: bool,
    },
    /// Starts a new branch (an alternative history) from the current state, without applying an operation.
    Fork,
    /// Switches to another of the simulation's alternative histories. The simulated time stays the same
    /// unless that history ends earlier.
    Switch { branch: u32 },
    /// Applies operations at the current simulated time. If the simulation has been rewound, this starts an
    /// alternative history.
    Do {
        /// The operations to apply, in order.
        operations: Vec<Operation>,
    },
    /// Moves to the position after this number of events, without leaving the current instant.
    SeekEvent { event: u64 },
    /// Discards most simulation snapshots to release memory while the Lab is hidden.
    Rest,
    /// Simulates a named scenario, independently of the current simulation, and reports the hash of its event
    /// trace.
    TraceHash {
        /// An ID that the worker returns with the hash, so that the caller can match the response.
        id: u32,
        name: String,
    },
    /// Replays a simulation up to `to_us` to compute its event trace and hash. The current simulation is not
    /// affected.
    Rerun {
        /// The cluster to simulate: its nodes, gossip settings, network settings and random seed. The
        /// scenario's actions are not serialised.
        #[serde(with = "super::bare")]
        scenario: Box<Scenario>,
        /// The operations to apply, each with its simulated time in microseconds.
        script: Vec<TimedOperation>,
        to_us: u64,
        /// Whether to return the trace in addition to its hash.
        with_lines: bool,
    },
    /// Simulates a whole run, and measures its write. The current simulation is not affected.
    Measure { point: Box<Point>, seed: u64 },
}

impl From<PlaybackCommand> for Command {
    fn from(command: PlaybackCommand) -> Self {
        Self::Playback(command)
    }
}

impl From<SimCommand> for Command {
    fn from(command: SimCommand) -> Self {
        Self::Simulation(command)
    }
}

/// Selects which optional data the worker includes in its report to the UI.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportOptions {
    /// Whether to include the data for panels and tables: traffic totals, log events, and the data selected
    /// by `node` and `rows`.
    pub text: bool,
    /// The index of the node that is open in the inspector. The report includes its details.
    pub node: Option<u32>,
    /// The indices of the visible rows of the node table.
    pub rows: Range<u32>,
    /// The number of the write to highlight. If it is `None` or no longer tracked, the latest write is used.
    pub write: Option<u64>,
    /// The additional data that the selected visualisation needs.
    pub view: ViewRequest,
    /// The message that is open in the inspector. The report includes its details.
    pub message: Option<MessageRef>,
}

/// Identifies a message in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageRef {
    /// Identifies the message by its [`Flight::id`](super::Flight::id).
    Id(u64),
    /// Identifies the message by its sender and sequence number, as trace events do.
    Number(u32, u64),
}

/// A request for the additional data that a particular visualisation needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewRequest {
    #[default]
    Nothing,
    /// Requests the peers to which each node pushes writes.
    Links,
    /// Requests the peer from which each node received the highlighted write.
    Propagation,
    /// Requests the membership matrix. The value is the index of the node in the first row.
    Beliefs(u32),
    /// Requests a matrix of which nodes have which recent writes. The value is the index of the node in the
    /// first row.
    Writes(u32),
    /// Requests the sequence diagram's messages. The values are the nodes shown and the length of the time
    /// window in microseconds, which ends now.
    Lanes(Vec<u32>, u64),
}

/// Maximum number of rows, and of columns, in the matrix view.
pub const MATRIX_NODES_MAX: u32 = 100;

/// The number of recent writes whose propagation is tracked.
pub const WRITES_MAX: u32 = 8;

/// A response from the worker to the UI.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// The cluster's state after the command was executed.
    Frame(Box<Frame>),
    /// The command was rejected for the given reason. The worker's state is unchanged.
    Rejected(String),
    /// No simulation or recording is open.
    Idle,
    /// The response to [`SimCommand::TraceHash`].
    TraceHash {
        /// The `id` of the command that requested the hash.
        id: u32,
        /// The hash of the scenario's trace, or an error message.
        hash: Result<u64, String>,
    },
    /// The response to [`Command::Open`].
    Opened {
        /// The `run` number from the `Open` command that this report responds to. The UI needs it to identify
        /// the file, because it may have sent another file since.
        run: u32,
        /// The recording's summary, or the file name and error. On error, the previous recording stays open.
        opened: Result<Box<RecordingSummary>, (String, String)>,
    },
    /// The response to [`PlaybackCommand::Record`].
    Record(Box<Record>),
    /// The response to [`SimCommand::Rerun`].
    Replayed(Result<Replayed, String>),
    /// The response to [`SimCommand::Measure`].
    Measured(Box<Spread>),
}

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(message).expect("serialising to memory cannot fail")
}

/// Decodes a command, executes it with `execute` and encodes the report.
pub fn respond(bytes: &[u8], execute: impl FnOnce(Request) -> Report) -> Vec<u8> {
    let report = match decode(bytes) {
        Ok(request) => execute(request),
        Err(error) => Report::Rejected(format!("failed to decode the command: {error}")),
    };
    encode(&report)
}

/// Decodes a command or report.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    postcard::from_bytes(bytes).map_err(|error| error.to_string())
}
