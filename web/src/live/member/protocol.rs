//! The messages between the page and the worker that runs this tab's member. They are encoded with postcard.

use rumormill_api::room::Arrival;
use rumormill_core::{Incarnation, Kind, NodeId, Status, Tuning};
use serde::{Deserialize, Serialize};

/// A command from the page to the member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Instruction {
    /// Joins a cluster. The command is ignored if the worker has already started a member.
    Join(Box<Join>),
    /// Writes to the member's store.
    Write {
        /// The page's request ID, which `Report::Wrote` repeats.
        id: u64,
        key: String,
        change: Change,
    },
    Leave,
}

/// The parameters for joining a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Join {
    pub cluster: String,
    /// The member's credential: its name, a dot, and the proof that the name was issued to it.
    pub badge: String,
    /// The gossip addresses of the seed nodes, in order of preference.
    pub seed_urls: Vec<String>,
    /// The gossip settings, copied from the connected node.
    pub tuning: Tuning,
    /// Pairs of an address in `seed_urls` and its access token, for the addresses that have one.
    pub tokens: Vec<NodeToken>,
}

/// The token for the node at a URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeToken {
    pub url: String,
    pub token: String,
}

impl Join {
    pub fn name(&self) -> Option<NodeId> {
        self.badge.split('.').next().and_then(|name| NodeId::new(name).ok())
    }
}

/// A write operation on a key. Values are JSON text, because postcard cannot deserialise arbitrary
/// JSON values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Sets a register, with an optional TTL in milliseconds.
    Set(String, Option<u64>),
    /// Writes a multi-value register, superseding all values that the member has seen.
    Put(String),
    Increment(i64),
    Add(String),
    Remove(String),
    /// Deletes all values under the key.
    Delete,
}

/// A message from the member to the page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    /// The member's status. It is sent after every command, and a few times per second while the engine
    /// is active.
    Status(Box<MemberStatus>),
    /// The result of a write.
    Wrote {
        /// The request ID from `Instruction::Write`.
        id: u64,
        /// The key's value after the write, or the error.
        outcome: Result<WriteResult, String>,
    },
    /// The member could not start, or could not decode a command.
    Failed(String),
}

/// The state of a key after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteResult {
    pub changed: bool,
    /// The kind of the key's value and its JSON text, or `None` if the key has no value.
    pub current: Option<CurrentValue>,
}

/// The value of a key after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentValue {
    pub kind: Kind,
    pub json: String,
}

/// A status report of this tab's member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MemberStatus {
    pub name: NodeId,
    /// The member's status in its own member list.
    pub status: Status,
    /// The member's SWIM incarnation number.
    pub incarnation: Incarnation,
    /// The node through which the member is connected to the cluster, if any.
    pub host: Option<NodeId>,
    /// The peers to which the member has an open link.
    pub linked: Vec<NodeId>,
    /// Number of active members in the member's list, including itself.
    pub active: u32,
    /// Total number of members in the member's list.
    pub known: u32,
    /// Number of entries in the member's store.
    pub keys: u32,
    /// Hash of the writes that the member's store has seen.
    pub store: u64,
    /// Number of messages sent, and their total size in bytes.
    pub sent: Traffic,
    /// Number of messages received, and their total size in bytes.
    pub received: Traffic,
    /// Number of suspicions that the member has refuted.
    pub refutations: u64,
    /// The reason for the latest link failure, if the member has no open link.
    pub error: Option<String>,
    /// The write that the member has for the key of a room's rumors.
    pub arrival: Option<Arrival>,
    /// The reason why the member stopped, if it has.
    pub end: Option<End>,
}

/// The traffic in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    pub messages: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    Left,
    NameTaken,
}
