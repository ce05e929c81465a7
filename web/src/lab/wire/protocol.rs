//! What the page and the worker say to each other: commands one way, one report for each the other way, in postcard.
//! Only types and their encoding; times are microseconds of simulated time. What a frame shows is told in `frame`.

pub use crate::lab::wire::frame::*;
use crate::replay::recording::Facts;
use rumormill_core::Tuning;
use rumormill_sim::{Network, Scenario};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// Everything of the run in sight that can be kept or handed on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub now_us: u64,
    /// What is done on the branch in sight, also after this moment.
    pub log: Vec<(u64, Operation)>,
    /// Every node.
    pub rows: Vec<Row>,
    /// The run up to this moment as a scenario file, but for its first lines.
    pub scenario: String,
}

/// A run that was played again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retraced {
    /// The hash of its trace.
    pub hash: u64,
    /// The trace as lines of JSON, the header first, if it was asked for.
    pub lines: String,
}

/// What the page asks of the worker.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Begin a run, in place of the one before.
    Start {
        /// The page's number for the run, repeated in its frames.
        run: u32,
        /// Nodes, tuning, network and seed. Its acts do not travel.
        #[serde(with = "bare")]
        scenario: Box<Scenario>,
        /// What is done when, in place of the scenario's acts.
        script: Vec<(u64, Operation)>,
        /// Will anyone go back in it? Only then copies are kept on the way.
        goes_back: bool,
        look: Look,
    },
    /// Let time pass until then, or as far as one tick gets.
    Advance {
        /// When to stop.
        to_us: u64,
        look: Look,
    },
    /// Let the next event happen.
    Step {
        look: Look,
    },
    /// Go to the moment before the last event.
    StepBack {
        look: Look,
    },
    /// Go to a time of this branch, or as far as one tick gets: from there on [`Command::Advance`] goes on.
    Seek {
        to_us: u64,
        look: Look,
    },
    /// Begin a branch here, on which nothing else is different yet.
    Fork {
        look: Look,
    },
    /// Look at another branch, at the same time if it goes so far.
    Switch {
        branch: u32,
        look: Look,
    },
    /// Do something to the cluster, now. Where time has been before, that begins a branch.
    Do {
        /// What, one after the other.
        operations: Vec<Operation>,
        look: Look,
    },
    /// Give back what memory can be spared: nobody looks.
    Rest {
        look: Look,
    },
    Look(Look),
    /// Run a scenario that the simulator knows by name to its end, apart from the cluster in sight, and tell its hash.
    TraceHash {
        /// The page's number for the question.
        id: u32,
        name: String,
    },
    /// Look at a recording, in place of the run or recording before.
    Open {
        /// The page's number for it, repeated in its frames.
        run: u32,
        name: String,
        bytes: Vec<u8>,
    },
    /// Hand over everything of the run in sight that can be kept.
    Record,
    /// Play a run again from its start to a moment, apart from the cluster in sight.
    Retrace {
        /// As for [`Command::Start`].
        #[serde(with = "bare")]
        scenario: Box<Scenario>,
        /// What is done when.
        script: Vec<(u64, Operation)>,
        to_us: u64,
        /// The trace too, or only its hash?
        with_lines: bool,
    },
}

/// What a report shall hold besides the frame.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    /// Texts too: totals, events, and what `node` and `rows` ask for?
    pub text: bool,
    /// The node that is inspected.
    pub node: Option<u32>,
    /// The nodes whose rows are in sight: the first, and how many.
    pub rows: Option<(u32, u32)>,
    /// Which write the nodes are coloured by; the latest, if it is none or none of those that are watched.
    pub write: Option<u64>,
    /// What a view needs that the ring does not.
    pub view: Asked,
    /// The message that is inspected.
    pub message: Option<MessageRef>,
}

/// Names a message of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageRef {
    /// As it was drawn: [`Flight::id`].
    Id(u64),
    /// As the events tell of it: who sent it, and the sender's number.
    Number(u32, u64),
}

/// What a view needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Asked {
    #[default]
    Nothing,
    /// To whom each node sends what is new.
    Links,
    /// From whom each node learned the write.
    Way,
    /// What nodes hold of each other, from this one on.
    Beliefs(u32),
    /// Which of the latest writes nodes have, from this one on.
    Writes(u32),
    /// The messages among these nodes, sent not earlier than so many microseconds ago.
    Lanes(Vec<u32>, u64),
}

/// Most nodes in a matrix, each way.
pub const MATRIX_NODES_MAX: u32 = 100;

/// Of how many of the latest writes it is known who has them.
pub const WRITES_MAX: u32 = 8;

/// Something done to the cluster from outside. Stored links number these by their order: a new one stands last.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// Set a register at a node. Text that is JSON is that value, any other text is a string.
    Write {
        node: u32,
        key: String,
        value: String,
    },
    /// Write to a multi-value register at a node: concurrent writes are all kept.
    Put {
        node: u32,
        key: String,
        /// The value, as for [`Operation::Write`].
        value: String,
    },
    /// Add to a counter at a node.
    Increment {
        node: u32,
        key: String,
        by: i64,
    },
    /// Delete whatever can be read under a key at a node.
    Delete {
        node: u32,
        key: String,
    },
    /// Stop a node without a word.
    Crash(u32),
    /// Start a node that is not up, without its data.
    Restart(u32),
    /// Start a node that is not up, with the data that it had.
    RestartWithData(u32),
    /// Stop a node's process: it handles nothing until it is resumed.
    Pause(u32),
    Resume(u32),
    /// Let a node handle everything later than it could.
    Slow {
        node: u32,
        /// How much later, in microseconds; 0 ends it.
        delay_us: u64,
    },
    /// Set a node's clock to the true time and so much.
    Skew {
        node: u32,
        /// How far it is ahead, in microseconds; negative is behind.
        skew_us: i64,
    },
    /// Let a node say goodbye and stop.
    Leave(u32),
    /// Cut these nodes off from all others. An earlier cut stays: each of its parts is cut too.
    Cut(Vec<u32>),
    /// Let nothing pass from one node to the other; back it does.
    CutOneWay {
        from: u32,
        /// Who gets nothing.
        to: u32,
    },
    /// Let messages between two nodes take a time of their own.
    DelayLink {
        a: u32,
        b: u32,
        /// How long, in microseconds; none: as everywhere.
        latency_us: Option<u64>,
    },
    /// Take a message out that is under way, by its number in the run.
    Drop(u64),
    Heal,
    /// Let all nodes gossip in another way.
    Tune(Tuning),
    /// Let the network treat frames in another way.
    Network(Network),
    /// Add an element to a set at a node.
    Add {
        node: u32,
        key: String,
        /// The element, as the value for [`Operation::Write`].
        element: String,
    },
    /// Let the nodes stand in zones.
    Zones {
        /// How many nodes each zone has, from the first node on. Those that are left are one more.
        sizes: Vec<u32>,
        /// How long messages take from one zone to another, in microseconds.
        latency_us: u64,
    },
    /// Let a node stand far from all others.
    Move {
        node: u32,
        /// How much longer its messages take, either way, in microseconds; 0 brings it back.
        away_us: u64,
        /// Where it is drawn, seen from its zone: degrees, clockwise from the right.
        degrees: i16,
    },
}

/// What the worker tells the page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// How things stand.
    Frame(Box<Frame>),
    /// The run could not begin; the one before stands.
    NotStarted(String),
    /// There is no run yet.
    Idle,
    /// The answer to [`Command::TraceHash`].
    TraceHash {
        /// The page's number for the question.
        id: u32,
        /// The hash, or why there is none.
        hash: Result<u64, String>,
    },
    /// The answer to [`Command::Open`].
    Opened {
        /// The number of its command: a page may have sent another file since.
        run: u32,
        /// The recording is open; or it is not: the file's name, and why. What was there before still is then.
        opened: Result<Box<Facts>, (String, String)>,
    },
    /// The answer to [`Command::Record`].
    Record(Box<Record>),
    /// The answer to [`Command::Retrace`], or why there is none.
    Retraced(Result<Retraced, String>),
}

pub fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(message).expect("encoding to memory does not fail")
}

/// What a worker answers to an encoded command: the encoded report of what `obey` makes of it.
pub fn answer(bytes: &[u8], obey: impl FnOnce(Command) -> Report) -> Vec<u8> {
    let report = match decode(bytes) {
        Ok(command) => obey(command),
        Err(error) => Report::NotStarted(format!("the command could not be read: {error}")),
    };
    encode(&report)
}

/// Reads a command or a report; what is wrong with it as text.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    postcard::from_bytes(bytes).map_err(|error| error.to_string())
}

/// A scenario without its acts: their values are JSON, which does not travel in postcard, and the code that reads acts
/// would be a good part of the worker.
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
