//! User actions in the Lab.

use crate::browser::files::Given;
use crate::lab::model::faults::Fault;
use crate::lab::model::handoff::Handoff;
use crate::lab::model::story_state::Move;
use crate::lab::wire::protocol::{MessageRef, Operation};
use crate::lab::wire::setup::Edit;
use crate::share::link::Opened;
use crate::ui::event_text::FilterEdit;
use rumormill_core::NodeId;

pub use crate::lab::model::view_kind::{ViewKind, ViewQuery};

/// The content of the side panel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Side {
    /// The main actions and settings. In Replay, it shows the summary of the recording instead.
    #[default]
    Home,
    /// The inspector for the selected node or message.
    Chosen,
    /// The settings that are not on the home panel.
    Settings,
    Events,
    /// Traffic counters, theoretical predictions, and the results of repeating the run with many seeds.
    Figures,
}

/// A quick action that needs no selected node. Playback resumes to show its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuickAction {
    /// Writes a new value on an automatically chosen running node.
    Write,
    Crash,
    /// Splits the network in half.
    Cut,
    Heal,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Simulates a cluster that another section of the dashboard has passed to the Lab.
    TakeOver(Box<Handoff>),
    /// Opens a file as a recording.
    OpenFile(Box<Given>),
    /// Dismisses the error about a file that failed to open.
    DismissFile,
    /// Opens the run encoded in a shared URL, or reports why the URL is invalid.
    OpenLink(Result<Box<Opened>, String>),
    /// Opens, advances or closes the step-by-step tutorial.
    Story(Move),
    /// Selects a preset by name.
    Preset(String),
    Edit(Edit),
    /// Starts a new run with the current setup.
    NewRun,
    /// Restarts the run from its script, discarding the operations that the user applied.
    StartOver,
    /// Starts a new run with another seed.
    NewSeed(u32),
    /// Starts a run with this seed, which the user picked from the results of a multi-seed sweep.
    Open(u64),
    PlayPause,
    Pause,
    StepEvent,
    /// Advances by one gossip interval.
    StepRound,
    BackEvent,
    /// Goes back by one gossip interval.
    BackRound,
    Seek(u64),
    /// Seeks to the furthest time that playback has reached.
    ToEnd,
    /// Starts a new branch (an alternative history) of the run at the current time.
    Fork,
    /// Switches to the branch of the run's history that has this index.
    Branch(u32),
    /// Enables or disables slow motion while messages are in flight.
    SlowMotion(bool),
    /// Sets the playback speed, as a base-10 exponent: 0 is real time and -1 is ten times slower.
    Speed(f64),
    /// Selects a node, or clears the selection.
    Select(Option<u32>),
    /// Moves the selection by this many nodes.
    SelectBy(i64),
    /// Moves the node selection up or down by this many rows of the cluster diagram.
    SelectByRows(i64),
    /// Applies an operation to the cluster.
    Do(Operation),
    /// Applies a fault to the given node, or to the selected one.
    Fault(&'static Fault, Option<u32>),
    /// Performs one of the home panel's actions, which need no selected node.
    Try(QuickAction),
    CutHalves,
    /// Writes the key and value from the inspector's write form on the selected node.
    Write,
    /// Deletes the key entered in the inspector's write form, on the selected node.
    DeleteKey,
    /// Drops the inspected message, or the selected node's next message.
    DropNext,
    /// Prompts for the second node of a fault that involves two nodes.
    PromptOther(&'static Fault),
    /// Updates the text of the "Other node" field, which names the second node of a two-node fault.
    Other(String),
    /// Submits the "Other node" field, and applies the two-node fault that was waiting for it.
    OtherNamed,
    /// Increments the counter named in the inspector's write form, on the selected node.
    Increment,
    Key(String),
    Value(String),
    Counter(String),
    /// Switches to another visualisation of the cluster.
    ViewKind(ViewKind),
    /// Applies the view and selection from the URL.
    ViewQuery(ViewQuery),
    /// Sets the length of the time window that the sequence diagram shows, in microseconds.
    Window(u64),
    /// Colours the nodes by whether they have the write with this number, or the latest write if `None`.
    ByWrite(Option<u64>),
    /// Inspects a message, or stops inspecting.
    Message(Option<MessageRef>),
    /// Inspects the message with this sender and sequence number.
    MessageOf(NodeId, u64),
    /// Switches the side panel.
    Side(Side),
    /// Closes the most recently opened panel.
    Back,
    /// Shows or hides the time bar's buttons for stepping through events and rounds.
    Steps,
    /// Shows the selected node's membership view instead of the actual states.
    Beliefs(bool),
    Filter(FilterEdit),
    /// Restricts the event list to the selected node.
    OnlySelected(bool),
    /// Switches to a page of the node table.
    Page(u32),
    /// Dismisses the error message.
    Dismiss,
    /// Dismisses the notice that appears after a shared URL is opened.
    DismissLink,
    Help(bool),
    Meter,
    /// Enables or disables single-key shortcuts.
    Keys(bool),
}

/// The inspector's input fields for writes and faults on the selected node.
#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    pub key: String,
    pub value: String,
    pub counter: String,
    /// The text of the "Other node" field, which names the second node of a two-node fault.
    pub other: String,
    /// The two-node fault that will be applied once the user names the second node.
    pub between: Option<&'static Fault>,
    /// The number of example values that have been filled into `value` so far.
    proposed: usize,
}

/// Example values that are filled into the write form in turn, so that repeated writes differ.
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
    /// Fills in the next example value, unless the user has entered a custom value.
    pub fn propose(&mut self) {
        if PROPOSALS.contains(&self.value.as_str()) {
            self.proposed += 1;
            self.value = PROPOSALS[self.proposed % PROPOSALS.len()].into();
        }
    }
}
