//! What the page and the worker that carries the tab's member say to each other, in postcard. Only types.

use rumormill_core::{Incarnation, Kind, NodeId, Status, Tuning};
use serde::{Deserialize, Serialize};

/// What the page asks of the member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Order {
    /// Become a member. Only the first such order of a worker counts.
    Join(Box<Join>),
    /// Change the store, as a member does.
    Write {
        /// The page's number for it, repeated in the report.
        id: u64,
        key: String,
        change: Change,
    },
    Leave,
}

/// Who joins which cluster, and where.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Join {
    pub cluster: String,
    /// The member's name, a dot, and what proves to nodes that it is its own.
    pub badge: String,
    /// Gossip addresses of members, the one to try first in front.
    pub at: Vec<String>,
    /// How the member gossips: as the observed node does.
    pub tuning: Tuning,
    /// Addresses among these, and what opens a socket at each, if it takes anything.
    pub passes: Vec<(String, String)>,
}

impl Join {
    pub fn name(&self) -> Option<NodeId> {
        self.badge.split('.').next().and_then(|name| NodeId::new(name).ok())
    }
}

/// What may be done to a key. Values are JSON text, because JSON values do not travel in postcard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Set a register, perhaps with a time to live in milliseconds.
    Set(String, Option<u64>),
    /// Write to a multi-value register, in place of all that the member has seen there.
    Put(String),
    Increment(i64),
    Add(String),
    Remove(String),
    /// Delete whatever can be read under the key.
    Delete,
}

/// What the member tells the page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// How it stands. At once after every order, and else a few times a second while things happen.
    Standing(Box<Standing>),
    /// What came of a write.
    Wrote {
        /// The page's number for it.
        id: u64,
        /// What is read there now, or why nothing changed.
        outcome: Result<Reads, String>,
    },
    /// It cannot even begin.
    Impossible(String),
}

/// What is read under a key after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reads {
    pub changed: bool,
    /// What is read now, as JSON text, and its kind; none if nothing is.
    pub now: Option<(Kind, String)>,
}

/// How the member stands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Standing {
    pub name: NodeId,
    /// What it holds itself to be.
    pub status: Status,
    /// Which life of it.
    pub incarnation: Incarnation,
    /// Through which member it takes part, once it does.
    pub host: Option<NodeId>,
    /// Members with an open link to it.
    pub linked: Vec<NodeId>,
    /// Members that it holds active, itself included.
    pub active: u32,
    /// Members that it knows.
    pub known: u32,
    /// Entries of its store.
    pub keys: u32,
    /// Hash of what it has seen.
    pub store: u64,
    /// Messages sent and received, and their bytes.
    pub sent: (u64, u64),
    /// Messages received, and their bytes.
    pub received: (u64, u64),
    /// Suspicions of it that it has denied.
    pub refutations: u64,
    /// Why the latest link broke or could not be made, while there is none.
    pub trouble: Option<String>,
    /// The latest change of its store.
    pub heard: Option<Heard>,
    /// How it ended, if it has.
    pub end: Option<End>,
}

/// A change of the member's store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub key: String,
    /// What is read there, as JSON text; none if nothing is.
    pub value: Option<String>,
    /// From whom it came; none for its own write.
    pub from: Option<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    Left,
    NameTaken,
}
