//! The messages of the `Live` component.

use super::member::tab::WorkerEvent;
use super::model::keys_tab::changes::Undo;
use super::model::link::Link;
use super::model::shortcuts::Shortcut;
use super::session::SessionEvent;
use crate::ui::share;
use rumormill_api::exact::Command;
use rumormill_core::{NodeId, Writer};
use serde_json::{Map, Value};

/// A modal dialog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Modal {
    Help,
    Configure,
    Undo(Undo),
    AbortRollout { key: String, id: String },
}

/// A notice that the user can dismiss.
#[derive(Debug, Clone)]
pub enum Dismissal {
    OtherCluster,
    /// The notice of the connected node's condition, or of a partition.
    Warning,
    Failover,
    Error,
    Unrecorded,
    LostWrites(Writer),
}

/// A user action or session event that the `Live` component handles.
#[derive(Debug)]
pub enum Msg {
    /// An event from a socket or an HTTP probe, with the sequence number of its source.
    Session(u64, SessionEvent),
    /// An event from the worker of the browser node, with that worker's sequence number.
    Worker(u64, WorkerEvent),
    /// The periodic timer fired, which happens ten times per second.
    Tick,
    /// Navigates to a tab or a selection.
    Open(Link),
    /// Changes a search or a filter, without adding a browser history entry.
    Filter(fn(&mut Link) -> &mut String, String),
    /// The text in the address field changed.
    Typed(String),
    /// Connects to the address in the address field.
    Connect,
    /// Switches to the member at the given address.
    ConnectTo(String),
    /// Shows or hides the address field while the dashboard is connected.
    EditAddress(bool),
    Disconnect,
    /// Retries the connection immediately.
    Retry,
    /// Signs in to the current address with an access token or a login code.
    SignIn(String),
    SignOut,
    /// A sign-in link or another tab has changed the credentials.
    CredentialsChanged,
    Dismiss(Dismissal),
    /// Sends a write to the connected node or to the browser node, with an optional TTL in milliseconds.
    Write((Command, Option<u64>)),
    AddSampleData,
    /// Reports a failed action, with a title and an explanation.
    Failed(&'static str, String),
    /// Joins the cluster with this tab as a browser node.
    Join,
    /// Makes the browser node leave the cluster.
    Leave,
    /// Sets whether writes go through the browser node instead of the connected node.
    WriteThroughBrowser(bool),
    /// Copies the cluster into the Lab.
    OpenInLab,
    /// Collects the members' traces and opens them in Replay.
    Replay,
    /// Repeats the latest collection of traces.
    RetryRecording,
    Shortcut(Shortcut),
    /// Performs an action of the share dialog.
    Share(share::Intent),
    /// Reports whether copying to the clipboard succeeded.
    Copied(share::Copied),
    /// Opens a dialog, or closes the open one.
    Modal(Option<Modal>),
    /// Toggles between UTC and local time.
    ToggleUtc,
    /// Enables or disables single-key shortcuts.
    SingleKeys(bool),
    /// Applies configuration changes to the given members.
    Configure(Vec<NodeId>, Map<String, Value>),
}
