//! What the user can do in the Lab, as data.

use crate::browser::files::Given;
use crate::lab::model::faults::Fault;
use crate::lab::model::handover::Handover;
use crate::lab::model::story::Move;
use crate::lab::wire::protocol::{MessageRef, Operation};
use crate::lab::wire::setup::Edit;
use crate::share::link::Opened;
use crate::ui::sentences::FilterEdit;
use rumormill_core::NodeId;

pub use crate::lab::model::view_kind::{ViewKind, ViewQuery};

/// What stands beside the picture.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Side {
    /// What can be done, and the settings that matter most; of a recording, what it is.
    #[default]
    Home,
    /// The selected node, or the inspected message.
    Chosen,
    /// All other settings.
    Settings,
    Events,
    /// Counts, and what theory and other seeds say.
    Figures,
}

/// What can be done to the cluster without choosing a node. Time goes on then, so that one sees what comes of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trial {
    /// Somebody learns something new.
    Write,
    Crash,
    /// The network falls into two halves.
    Cut,
    Heal,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Wants a cluster to be simulated that is like one elsewhere.
    TakeOver(Box<Handover>),
    /// Gave a file to be looked at as a recording.
    OpenFile(Box<Given>),
    /// Put away what is said of a file that could not be opened.
    DismissFile,
    /// Opened a link to a run, or one that cannot be opened, and why.
    OpenLink(Result<Box<Opened>, String>),
    /// Opened the story, went on in it, or closed it.
    Story(Move),
    /// Chose a preset by its name.
    Preset(String),
    Edit(Edit),
    /// Wants a new run of the setup as it stands.
    NewRun,
    /// Wants to see the run from its start, without what was done to it by hand.
    StartOver,
    /// Wants another seed, and a new run with it.
    NewSeed(u32),
    /// Wants to see a run of a sweep: the setup with its seed, and a new run of it.
    Open(u64),
    PlayPause,
    Pause,
    StepEvent,
    /// Lets one interval pass.
    StepRound,
    BackEvent,
    /// Goes back by one interval.
    BackRound,
    Seek(u64),
    /// Goes to the end of what was played.
    ToEnd,
    /// Begins a branch here.
    Fork,
    /// Looks at another branch.
    Branch(u32),
    /// Wants to see messages travel, however quick they are, or time at its true scale.
    Legible(bool),
    /// Changed the speed: the exponent of ten.
    Speed(f64),
    /// Selected a node, or none.
    Select(Option<u32>),
    /// Moved the selection by so many nodes.
    SelectBy(i64),
    /// Moved the selection by so many rows, where nodes stand in rows.
    SelectByRows(i64),
    /// Does something to the cluster.
    Do(Operation),
    /// Does something to a node; to the selected one, if none is named.
    Fault(&'static Fault, Option<u32>),
    /// Does something to the cluster without choosing a node.
    Try(Trial),
    CutHalves,
    /// Writes what stands in the form at the selected node.
    Write,
    /// Deletes the key in the form at the selected node.
    DeleteKey,
    /// Takes the inspected message out, or the next one that the selected node sends or gets.
    DropNext,
    /// Wants to name the other node of a link, for this.
    AskOther(&'static Fault),
    /// Named the other node of a link.
    Other(String),
    /// Has named the other node, and wants what was asked for.
    OtherNamed,
    /// Adds one to the counter in the form at the selected node.
    Increment,
    Key(String),
    Value(String),
    Counter(String),
    /// Looks at the cluster in another way.
    ViewKind(ViewKind),
    /// The page's address says how to look, and at whom.
    ViewQuery(ViewQuery),
    /// Looks at a longer or a shorter time, in microseconds.
    Window(u64),
    /// Colours the nodes by who has this write; by the latest, if none.
    ByWrite(Option<u64>),
    /// Inspects a message, or none.
    Message(Option<MessageRef>),
    /// Inspects the message of an event: its sender and the sender's number.
    MessageOf(NodeId, u64),
    /// Wants something else beside the picture.
    Side(Side),
    /// Closes what was opened last.
    Back,
    /// Showed or hid the buttons for single steps.
    Steps,
    /// Wants to see what the selected node believes, or what is true.
    Beliefs(bool),
    Filter(FilterEdit),
    /// Wants only events of the selected node, or all.
    OnlySelected(bool),
    /// Turned to a page of the table.
    Page(u32),
    /// Put the message away.
    Dismiss,
    /// Put what is said of the link away.
    DismissLink,
    Help(bool),
    Meter,
    /// Switched the single keys on or off.
    Keys(bool),
}

/// The form with which one writes at a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    pub key: String,
    pub value: String,
    pub counter: String,
    /// The other node of a link, as typed.
    pub other: String,
    /// What is to be done once the other node is named.
    pub between: Option<&'static Fault>,
    /// How many values were proposed.
    proposed: usize,
}

/// Values that are proposed one after the other, so that writing again writes something new.
const PROPOSALS: [&str; 6] = ["red", "blue", "green", "amber", "violet", "white"];

impl Default for Form {
    fn default() -> Self {
        Self {
            key: "color".into(),
            value: PROPOSALS[0].into(),
            counter: "visits".into(),
            other: "1".into(),
            between: None,
            proposed: 0,
        }
    }
}

impl Form {
    /// Proposes the next value. One of the user's own stays.
    pub fn propose(&mut self) {
        if PROPOSALS.contains(&self.value.as_str()) {
            self.proposed += 1;
            self.value = PROPOSALS[self.proposed % PROPOSALS.len()].into();
        }
    }
}
