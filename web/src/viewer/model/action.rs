//! The user actions that apply to both simulations and recordings.

use super::view_query::ViewQuery;
use super::zoom::Zoom;
use crate::draw::views::ViewKind;
use crate::protocol::MessageRef;
use crate::protocol::event_text::FilterEdit;
use rumormill_core::NodeId;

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

#[derive(Clone, Debug, PartialEq)]
pub enum ViewAction {
    PlayPause,
    Pause,
    StepEvent,
    /// Advances playback by one gossip interval.
    StepRound,
    BackEvent,
    /// Rewinds playback by one gossip interval.
    BackRound,
    Seek(u64),
    /// Seeks to the furthest time that playback has reached.
    ToEnd,
    /// Zooms or pans the timeline of a recording.
    Zoom(Zoom),
    /// Fits the timeline of a simulation to the selected write, or shows the whole run again.
    FitWrite,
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
    Help(bool),
    Meter,
}
