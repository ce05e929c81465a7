//! The protocol between the UI and the worker: each command receives one report, encoded with postcard. Times
//! are microseconds of simulated time. Frames are defined in `frame`.

pub use crate::lab::wire::frame::*;
pub use crate::lab::wire::operation::Operation;
use crate::lab::wire::recording_summary::RecordingSummary;
use rumormill_sim::Scenario;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The exportable data of the current run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub now_us: u64,
    /// The current branch's operations, including future ones.
    pub log: Vec<(u64, Operation)>,
    /// A row for every node.
    pub rows: Vec<Row>,
    /// The run up to now as a scenario file, without the leading comments.
    pub scenario: String,
}

/// The result of replaying a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replayed {
    /// The trace hash.
    pub hash: u64,
    /// The trace as JSON Lines with a header, if requested.
    pub lines: String,
}

/// A command from the UI to the worker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Starts a run, replacing the previous one.
    Start {
        /// The run number, echoed in each frame.
        run: u32,
        /// Nodes, tuning, network and seed. The scenario's actions are not serialised.
        #[serde(with = "bare")]
        scenario: Box<Scenario>,
        /// Timed operations that replace the scenario's actions.
        script: Vec<(u64, Operation)>,
        /// Whether to keep snapshots for backward seeking.
        goes_back: bool,
        look: ReportOptions,
    },
    /// Advances towards `to_us` for at most one tick.
    Advance {
        /// The target time.
        to_us: u64,
        look: ReportOptions,
    },
    /// Handles the next event.
    Step {
        look: ReportOptions,
    },
    /// Goes back by one event.
    StepBack {
        look: ReportOptions,
    },
    /// Seeks within the current branch. If one tick is not enough, [`Command::Advance`] continues.
    Seek {
        to_us: u64,
        look: ReportOptions,
    },
    /// Starts an identical branch at the current position.
    Fork {
        look: ReportOptions,
    },
    /// Switches to another branch, at the same time if it extends that far.
    Switch {
        branch: u32,
        look: ReportOptions,
    },
    /// Applies operations now. Doing so in the past starts a branch.
    Do {
        /// The operations, in order.
        operations: Vec<Operation>,
        look: ReportOptions,
    },
    /// Releases spare memory while the Lab is hidden.
    Rest {
        look: ReportOptions,
    },
    ReportOptions(ReportOptions),
    /// Runs a named scenario, independently of the current run, and reports its trace hash.
    TraceHash {
        /// The request ID.
        id: u32,
        name: String,
    },
    /// Opens a recording, replacing the previous one.
    Open {
        /// The recording's number, echoed in each frame.
        run: u32,
        name: String,
        bytes: Vec<u8>,
    },
    /// Exports the current run.
    Record,
    /// Replays a run up to `to_us`, independently of the current run.
    Rerun {
        /// As for [`Command::Start`].
        #[serde(with = "bare")]
        scenario: Box<Scenario>,
        /// Timed operations.
        script: Vec<(u64, Operation)>,
        to_us: u64,
        /// Whether to return the trace in addition to its hash.
        with_lines: bool,
    },
}

/// Selects the optional contents of a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportOptions {
    /// Whether to include text: totals, events, and the data selected by `node` and `rows`.
    pub text: bool,
    /// The inspected node.
    pub node: Option<u32>,
    /// The first visible row and the row count.
    pub rows: Option<(u32, u32)>,
    /// The write by which nodes are coloured. If absent or no longer tracked, the latest is used.
    pub write: Option<u64>,
    /// The view-specific data to include.
    pub view: ViewRequest,
    /// The inspected message.
    pub message: Option<MessageRef>,
}

/// Identifies a message in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageRef {
    /// By [`Flight::id`].
    Id(u64),
    /// By sender and sequence number, as in events.
    Number(u32, u64),
}

/// A request for view-specific data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ViewRequest {
    #[default]
    Nothing,
    /// Each node's push targets.
    Links,
    /// The sender from which each node received the write.
    Propagation,
    /// The membership matrix, starting at this node.
    Beliefs(u32),
    /// The matrix of recent writes, starting at this node.
    Writes(u32),
    /// Messages between these nodes within this many microseconds before now.
    Lanes(Vec<u32>, u64),
}

/// Maximum number of matrix rows and columns.
pub const MATRIX_NODES_MAX: u32 = 100;

/// The number of recent writes that are tracked.
pub const WRITES_MAX: u32 = 8;

/// A response from the worker to the UI.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// The current state.
    Frame(Box<Frame>),
    /// The run failed to start, and the previous one remains.
    NotStarted(String),
    /// There is no run yet.
    Idle,
    /// The response to [`Command::TraceHash`].
    TraceHash {
        /// The request ID.
        id: u32,
        /// The hash or an error.
        hash: Result<u64, String>,
    },
    /// The response to [`Command::Open`].
    Opened {
        /// The command's number, because the UI may have sent another file since.
        run: u32,
        /// The recording's summary, or the file name and error. On error, the previous recording stays open.
        opened: Result<Box<RecordingSummary>, (String, String)>,
    },
    /// The response to [`Command::Record`].
    Record(Box<Record>),
    /// The response to [`Command::Rerun`].
    Replayed(Result<Replayed, String>),
}

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(message).expect("serialising to memory cannot fail")
}

/// Decodes a command, executes it with `execute` and encodes the report.
pub fn respond(bytes: &[u8], execute: impl FnOnce(Command) -> Report) -> Vec<u8> {
    let report = match decode(bytes) {
        Ok(command) => execute(command),
        Err(error) => Report::NotStarted(format!("failed to decode the command: {error}")),
    };
    encode(&report)
}

/// Decodes a command or report.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    postcard::from_bytes(bytes).map_err(|error| error.to_string())
}

/// Serialises a scenario without its actions. Their JSON values are not supported by postcard, and decoding
/// them would enlarge the worker considerably.
mod bare {
    use super::Scenario;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(in crate::lab) fn serialize<S: Serializer>(scenario: &Scenario, to: S) -> Result<S::Ok, S::Error> {
        let Scenario {
            name,
            seed,
            nodes,
            names,
            tuning,
            first_round,
            limits,
            ahead,
            network,
            start,
            acts: _,
            until_us,
        } = scenario;
        ((name, seed, nodes, names, tuning, limits, ahead), (first_round, network, start, until_us))
            .serialize(to)
    }

    pub(in crate::lab) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Box<Scenario>, D::Error> {
        let ((name, seed, nodes, names, tuning, limits, ahead), (first_round, network, start, until_us)) =
            Deserialize::deserialize(from)?;
        let acts = Vec::new();
        Ok(Box::new(Scenario {
            name,
            seed,
            nodes,
            names,
            tuning,
            first_round,
            limits,
            ahead,
            network,
            start,
            acts,
            until_us,
        }))
    }
}
