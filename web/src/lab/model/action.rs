//! User actions in the Lab.

use crate::handoff::Handoff;
use crate::lab::link::Opened;
use crate::lab::model::faults::Fault;
use crate::lab::model::saved_run::SavedRun;
use crate::protocol::Operation;
use crate::setup::Edit;
use crate::viewer::model::action::ViewAction;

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
    /// Writes or rolls out a new configuration for the simulated service.
    Configure {
        is_bad: bool,
        is_rollout: bool,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Changes the playback position, the selection or the display.
    View(ViewAction),
    /// Simulates a cluster that another section of the dashboard has passed to the Lab.
    TakeOver(Box<Handoff>),
    /// Opens the simulation encoded in a shared URL, or reports why the URL is invalid.
    OpenLink(Result<Box<Opened>, String>),
    /// Continues the run that was on the screen before the page was reloaded.
    Restore(Box<SavedRun>),
    /// Loads the predefined simulation (preset) with this name.
    Preset(String),
    Edit(Edit),
    /// Starts a new simulation with the values in the settings panel.
    NewRun,
    /// Starts the large cluster that is waiting for a confirmation.
    ConfirmStart,
    /// Restarts the simulation with only its scripted operations, discarding those that the user applied.
    StartOver,
    /// Starts a new simulation with another random seed.
    NewSeed(u32),
    /// Repeats the current run, including the user's operations, with this random seed. The user picks it in the
    /// statistics panel, which compares the results for many seeds.
    Open(u64),
    /// Starts an alternative history of the simulation at the current time. The existing history is kept.
    Fork,
    /// Switches to the simulation's alternative history with this index.
    Branch(u32),
    /// Applies an operation to the cluster.
    Do(Operation),
    /// Applies a fault to the given node, or to the selected one.
    Fault(&'static Fault, Option<u32>),
    /// Performs an action that needs no selected node, such as a write or a network partition.
    Try(QuickAction),
    CutHalves,
    /// Partitions the selected node's zone from the others.
    CutZone,
    /// Distributes the nodes evenly over this number of zones.
    ZoneCount(u32),
    /// Updates the text of the field for the latency between zones.
    ZoneLatency(String),
    /// Submits the field for the latency between zones.
    ApplyZoneLatency,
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
    /// Dismisses the notice that appears after a shared URL is opened.
    DismissLink,
}

impl From<ViewAction> for Action {
    fn from(action: ViewAction) -> Self {
        Self::View(action)
    }
}

/// The inspector's input fields for writes and faults on the selected node.
#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    pub key: String,
    pub value: String,
    pub counter: String,
    /// The text of the "Other node" field, which names the second node of a two-node fault.
    pub other_node: String,
    /// The two-node fault that will be applied once the user names the second node.
    pub pending_link_fault: Option<&'static Fault>,
    /// The latency between zones that the user has typed but not submitted yet.
    pub zone_latency: Option<String>,
    /// The number of example values that have been suggested to the user in the `value` input field so far.
    proposal_count: usize,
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
            other_node: "1".into(),
            pending_link_fault: None,
            zone_latency: None,
            proposal_count: 0,
        }
    }
}

impl Form {
    /// Fills in the next example value, unless the user has entered a custom value.
    pub fn propose(&mut self) {
        if PROPOSALS.contains(&self.value.as_str()) {
            self.proposal_count += 1;
            self.value = PROPOSALS[self.proposal_count % PROPOSALS.len()].into();
        }
    }
}
