//! User actions in the Lab.

use crate::browser::files::Given;
use crate::handoff::Handoff;
use crate::lab::link::Opened;
use crate::lab::model::faults::Fault;
use crate::lab::model::story_state::Move;
use crate::lab::model::zoom::Zoom;
use crate::protocol::event_text::FilterEdit;
use crate::protocol::{MessageRef, Operation};
use crate::setup::Edit;
use rumormill_core::NodeId;

pub use crate::lab::model::view_kind::{ViewKind, ViewQuery};

/// The content of the side panel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Side {
    /// The default panel, with the most common actions and settings. In the Replay section, it shows a
    /// summary of the open recording instead.
    #[default]
    Home,
    /// The inspector for the selected node or message.
    Chosen,
    /// The panel with the less common simulation settings.
    Settings,
    Events,
    /// The statistics panel: traffic counters, theoretical predictions, and the results of repeating the
    /// simulation with many random seeds.
    Figures,
}

/// An action that the user can apply to the cluster without selecting a node. Playback resumes to show its
/// effect.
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
    /// Opens the simulation encoded in a shared URL, or reports why the URL is invalid.
    OpenLink(Result<Box<Opened>, String>),
    /// Opens, advances or closes the step-by-step tutorial.
    Story(Move),
    /// Loads the predefined simulation (preset) with this name.
    Preset(String),
    Edit(Edit),
    /// Starts a new simulation with the values in the settings panel.
    NewRun,
    /// Restarts the simulation with only its scripted operations, discarding those that the user applied.
    StartOver,
    /// Starts a new simulation with another random seed.
    NewSeed(u32),
    /// Starts a simulation with this random seed. The user picks it in the statistics panel, which compares
    /// the results for many seeds.
    Open(u64),
    PlayPause,
    Pause,
    StepEvent,
    /// Advances the simulation by one gossip interval.
    StepRound,
    BackEvent,
    /// Rewinds the simulation by one gossip interval.
    BackRound,
    Seek(u64),
    /// Seeks to the furthest time that playback has reached.
    ToEnd,
    /// Zooms or pans the timeline of a recording.
    Zoom(Zoom),
    /// Starts an alternative history of the simulation at the current time. The existing history is kept.
    Fork,
    /// Switches to the simulation's alternative history with this index.
    Branch(u32),
    /// Enables or disables slow motion while messages are in flight.
    SlowMotion(bool),
    /// Sets the playback speed, as a base-10 exponent: 0 is real time and -1 is ten times slower.
    Speed(f64),
    /// Selects a node, or clears the selection.
    Select(Option<u32>),
    /// Selects the node whose index differs by this amount from that of the selected node.
    SelectBy(i64),
    /// Moves the node selection up or down by this many rows of the cluster diagram.
    SelectByRows(i64),
    /// Applies an operation to the cluster.
    Do(Operation),
    /// Applies a fault to the given node, or to the selected one.
    Fault(&'static Fault, Option<u32>),
    /// Performs an action that needs no selected node, such as a write or a network partition.
    Try(QuickAction),
    CutHalves,
    /// Writes the key and value from the inspector's write form on the selected node.
    Write,
    /// Deletes the key entered in the inspector's write form, on the selected node.
    DeleteKey,
    /// Drops the in-flight message that the user is inspecting, or otherwise the selected node's next
    /// in-flight message.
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
    /// Applies the visualisation and the selection that the URL query specifies.
    ViewQuery(ViewQuery),
    /// Sets the length of the time window that the sequence diagram shows, in microseconds.
    Window(u64),
    /// Colours the nodes by whether they have the write with this number, or the latest write if `None`.
    ByWrite(Option<u64>),
    /// Opens the message inspector for a message, or closes it if `None`.
    Message(Option<MessageRef>),
    /// Inspects the message with this sender and sequence number.
    MessageOf(NodeId, u64),
    /// Changes which panel is shown next to the cluster diagram.
    Side(Side),
    /// Closes the most recently opened panel.
    Back,
    /// Shows or hides the time bar's buttons for stepping through events and rounds.
    Steps,
    /// Sets whether nodes are drawn with their status in the selected node's member list, instead of their
    /// actual state.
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
    /// The number of example values that have been suggested to the user in the `value` input field so far.
    proposed: usize,
}

/// Example values that the node inspector suggests in turn for the next write, so that repeated writes
/// differ.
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
