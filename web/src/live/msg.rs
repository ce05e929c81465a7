//! All that can be asked of the Live place.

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

/// What stands beside the picture.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Beside {
    /// Keys and counters, and the ways to all else.
    #[default]
    Keys,
    /// The selected member.
    Member,
    /// All members, as a list.
    Members,
    /// How the latest write spread.
    Spread,
    Events,
    /// What programs say of themselves.
    Services,
    /// Messages and bytes.
    Traffic,
    /// This tab as a member.
    Tab,
}

impl Beside {
    /// In a word, for styles and tests.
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

/// What the user or the session tells the place.
#[derive(Debug)]
pub enum Msg {
    /// The socket or a probe said something, in this turn of the session.
    Word(u64, Word),
    /// A tenth of a second passed.
    Tick,
    /// The address field changed.
    Typed(String),
    /// Connect to what the field holds.
    Connect,
    /// Connect to this address, as a person or a node wrote it.
    ConnectTo(String),
    Disconnect,
    /// Try again at once.
    Now,
    /// Another tab has given what opens sockets.
    LetIn,
    /// It is known that the cluster is another one.
    AcceptCluster,
    /// It is known that the observed node reaches few.
    AcceptMinority,
    /// It is known that writes of this run may be lost.
    AcceptLoss(Run),
    /// Look at this member; none looks at the observed node.
    Select(Option<NodeId>),
    /// Show the members so.
    Show(ViewKind),
    /// Show so much time, in microseconds.
    Window(u64),
    /// Colour members by who has what stands under this key, or by nothing of the kind.
    Seek(Option<String>),
    Beside(Beside),
    /// Give the keys the whole width, or no longer.
    Wide,
    /// Let the bar go back so many hours, or as far as the page has watched.
    Hours(Option<u64>),
    /// Show the buttons for single steps, or no longer.
    Steps,
    /// Type the address of another node.
    Elsewhere,
    /// Stay with this one.
    Here,
    /// Ask the node to write, or the tab's member; perhaps with a time to live, in milliseconds.
    Command((Command, Option<u64>)),
    /// The worker of the tab's member said something, in this turn.
    Tab(u64, member::Word),
    /// Let this tab be a member.
    Join,
    /// Let this tab's member leave.
    Leave,
    /// Let this tab's member write, rather than the node.
    WriteAsTab(bool),
    /// Simulate a cluster like the one in sight.
    WhatIf,
    /// Play what the members remember.
    Replay,
    /// It is known what could not be made for another place.
    Unmade,
    /// It is known that another node is observed.
    Moved,
    /// Look at this message, or at none.
    Message(Option<Message>),
    /// Look at this one, which was pointed at in the picture.
    MessageOfPicture(Option<Message>),
    /// Ask the other members what happens at them, or no longer.
    FromAll(bool),
    Filter(FilterEdit),
    /// Look at another moment.
    Turn(Turn),
    Key(Intent),
    /// The user hands on what is in sight.
    Share(share::Intent),
    /// A copy was made, or denied.
    Copied(share::Copied),
    Help(bool),
    /// Show times in UTC, or no longer.
    Utc,
    /// Let single keys work, or not.
    Keys(bool),
    /// Show how the node is configured, or no longer.
    Configure(bool),
    /// Change the configuration of these members.
    Tune(Vec<NodeId>, Map<String, Value>),
}
