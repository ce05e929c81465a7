//! The messages of the `Live` component.

use super::member;
use super::model::at_risk::Run;
use super::model::message::Message;
use super::model::shortcuts::Intent;
use super::model::time::Turn;
use super::session::Word;
use crate::lab::model::view_kind::ViewKind;
use crate::share::dialog as share;
use crate::ui::event_text::FilterEdit;
use rumormill_api::exact::Command;
use rumormill_core::NodeId;
use serde_json::{Map, Value};

/// The panel that is shown next to the cluster diagram.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Beside {
    /// The key list, the write form and the links to the other panels.
    #[default]
    Keys,
    /// The details of the selected member.
    Member,
    /// The table of all members.
    Members,
    /// The propagation of the latest write.
    Spread,
    Events,
    /// The members' services and their health.
    Services,
    /// The observed node's message and byte rates.
    Traffic,
    /// This tab's membership status and controls.
    Tab,
}

impl Beside {
    /// Returns a one-word name of the panel, for CSS and tests.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Keys => "keys",
            Self::Member => "member",
            Self::Members => "members",
            Self::Spread => "spread",
            Self::Events => "events",
            Self::Services => "services",
            Self::Traffic => "traffic",
            Self::Tab => "tab",
        }
    }
}

/// A user action or session event that the `Live` component handles.
#[derive(Debug)]
pub enum Msg {
    /// An event from a socket or an HTTP probe, with the sequence number of its source.
    Word(u64, Word),
    /// The periodic timer fired, which happens ten times per second.
    Tick,
    /// The text in the address field changed.
    Typed(String),
    /// Connects to the address in the address field.
    Connect,
    /// Connects to the given address, which has not been parsed yet.
    ConnectTo(String),
    Disconnect,
    /// Retries the connection immediately.
    Now,
    /// Another tab has shared its access token.
    LetIn,
    /// Dismisses the notice that a different cluster now responds at the address.
    AcceptCluster,
    /// Dismisses the warning that the observed node may be partitioned.
    AcceptMinority,
    /// Dismisses the warning that writes of this node generation may be lost.
    AcceptLoss(Run),
    /// Selects a member, or clears the selection.
    Select(Option<NodeId>),
    /// Switches the diagram to the given view.
    Show(ViewKind),
    /// Sets the time window of the sequence diagram, in microseconds.
    Window(u64),
    /// Sets the tracked key, by which members are coloured. `None` tracks the most recently written key.
    Seek(Option<String>),
    Beside(Beside),
    /// Toggles whether the key list uses the full width.
    Wide,
    /// Extends the timeline to this many hours. `None` shows only this tab's history.
    Hours(Option<u64>),
    /// Shows or hides the timeline's step buttons.
    Steps,
    /// Shows the address field, so that the user can connect to another node.
    Elsewhere,
    /// Hides the address field and stays connected to the current node.
    Here,
    /// Sends a write to the observed node or to this tab's member, with an optional TTL in milliseconds.
    Command((Command, Option<u64>)),
    /// An event from the worker of this tab's member, with that worker's sequence number.
    Tab(u64, member::Word),
    /// Joins the cluster with this tab as a member.
    Join,
    /// Makes this tab's member leave the cluster.
    Leave,
    /// Sets whether writes go through this tab's member instead of the observed node.
    WriteAsTab(bool),
    /// Copies the observed cluster into the Lab.
    WhatIf,
    /// Collects the members' traces and opens them in Replay.
    Replay,
    /// Dismisses the notice for a failed replay or a failed switch to another member.
    Unmade,
    /// Dismisses the failover notice.
    Moved,
    /// Opens the details of a gossip message, or closes them.
    Message(Option<Message>),
    /// Opens the details of a gossip message that the user clicked in the diagram.
    MessageOfPicture(Option<Message>),
    /// Sets whether the other members are polled for their events.
    FromAll(bool),
    Filter(FilterEdit),
    /// Performs an action on the timeline.
    Turn(Turn),
    Key(Intent),
    /// Performs an action of the share dialog.
    Share(share::Intent),
    /// Reports whether copying to the clipboard succeeded.
    Copied(share::Copied),
    Help(bool),
    /// Toggles between UTC and local time.
    Utc,
    /// Enables or disables single-key shortcuts.
    Keys(bool),
    /// Opens or closes the configuration dialog.
    Configure(bool),
    /// Applies configuration changes to the given members.
    Tune(Vec<NodeId>, Map<String, Value>),
}
