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
    /// Main actions and settings, or the summary of a recording.
    #[default]
    Home,
    /// The selected node, or the inspected message.
    Chosen,
    /// The remaining settings.
    Settings,
    Events,
    /// Counters, theoretical predictions and sweep results.
    Figures,
}

/// A quick action that needs no selected node. Playback resumes to show its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuickAction {
    /// Writes a new value.
    Write,
    Crash,
    /// Splits the network in half.
    Cut,
    Heal,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Simulates a cluster handed over by another section.
    TakeOver(Box<Handoff>),
    /// Opens a file as a recording.
    OpenFile(Box<Given>),
    /// Dismisses the file error.
    DismissFile,
    /// Opens a link, or reports why it is invalid.
    OpenLink(Result<Box<Opened>, String>),
    /// Opens, advances or closes the story.
    Story(Move),
    /// Selects a preset by name.
    Preset(String),
    Edit(Edit),
    /// Starts a new run with the current setup.
    NewRun,
    /// Restarts the run without the manual actions.
    StartOver,
    /// Starts a new run with another seed.
    NewSeed(u32),
    /// Opens the sweep's run with this seed.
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
    /// Seeks to the latest time played.
    ToEnd,
    /// Starts a branch at the current time.
    Fork,
    /// Switches to another branch.
    Branch(u32),
    /// Enables or disables slow motion while messages are in flight.
    SlowMotion(bool),
    /// Sets the speed, as a base-10 exponent.
    Speed(f64),
    /// Selects a node, or clears the selection.
    Select(Option<u32>),
    /// Moves the selection by this many nodes.
    SelectBy(i64),
    /// Moves the selection by this many rows.
    SelectByRows(i64),
    /// Applies an operation to the cluster.
    Do(Operation),
    /// Applies a fault to the given node, or to the selected one.
    Fault(&'static Fault, Option<u32>),
    /// Performs a quick action.
    Try(QuickAction),
    CutHalves,
    /// Writes the form's key and value on the selected node.
    Write,
    /// Deletes the form's key on the selected node.
    DeleteKey,
    /// Drops the inspected message, or the selected node's next message.
    DropNext,
    /// Prompts for the second node of a link fault.
    PromptOther(&'static Fault),
    /// Edits the name of the second node.
    Other(String),
    /// Confirms the second node and applies the pending fault.
    OtherNamed,
    /// Increments the form's counter on the selected node.
    Increment,
    Key(String),
    Value(String),
    Counter(String),
    /// Switches the view.
    ViewKind(ViewKind),
    /// Applies the view and selection from the URL.
    ViewQuery(ViewQuery),
    /// Sets the visible duration in microseconds.
    Window(u64),
    /// Colours nodes by this write, or by the latest one if `None`.
    ByWrite(Option<u64>),
    /// Inspects a message, or stops inspecting.
    Message(Option<MessageRef>),
    /// Inspects the message with this sender and sequence number.
    MessageOf(NodeId, u64),
    /// Switches the side panel.
    Side(Side),
    /// Closes the most recently opened panel.
    Back,
    /// Toggles the step buttons.
    Steps,
    /// Shows the selected node's membership view instead of the actual states.
    Beliefs(bool),
    Filter(FilterEdit),
    /// Restricts the event list to the selected node.
    OnlySelected(bool),
    /// Switches to a page of the table.
    Page(u32),
    /// Dismisses the error message.
    Dismiss,
    /// Dismisses the link notice.
    DismissLink,
    Help(bool),
    Meter,
    /// Enables or disables single-key shortcuts.
    Keys(bool),
}

/// The form for writing on a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    pub key: String,
    pub value: String,
    pub counter: String,
    /// The second node of a link fault, as typed.
    pub other: String,
    /// The fault that is waiting for its second node.
    pub between: Option<&'static Fault>,
    /// The number of values suggested so far.
    proposed: usize,
}

/// Values suggested in turn, so that repeated writes differ.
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
    /// Suggests the next value, unless the user has entered one.
    pub fn propose(&mut self) {
        if PROPOSALS.contains(&self.value.as_str()) {
            self.proposed += 1;
            self.value = PROPOSALS[self.proposed % PROPOSALS.len()].into();
        }
    }
}
