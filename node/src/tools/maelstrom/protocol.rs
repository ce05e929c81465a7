//! Maelstrom's message types. Each line is a JSON object with `src`, `dest` and `body`.
//!
//! The operations are implemented in `workloads`, and the content of gossip messages is defined in `links`.
//!
//! Source: Maelstrom's `doc/protocol.md` and `doc/workloads.md`.

use super::links::BatchPart;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One input or output line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Message<B> {
    /// The sending node or client.
    pub(super) src: String,
    /// The receiving node or client.
    pub(super) dest: String,
    pub(super) body: B,
}

/// A request from a client or a node. Unknown fields are ignored, as the protocol requires.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(super) struct Request {
    /// The ID to return as `in_reply_to`.
    pub(super) msg_id: Option<u64>,
    #[serde(flatten)]
    pub(super) body: RequestBody,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum RequestBody {
    /// Assigns this node's name and lists all nodes.
    Init {
        node_id: String,
        node_ids: Vec<String>,
    },
    /// Suggests neighbours. They are ignored, because the engine computes its own tree.
    Topology {},
    Echo {
        echo: Value,
    },
    /// Requests a globally unique ID.
    Generate {},
    Broadcast {
        message: Value,
    },
    /// Adds `element` to a set or `delta` to a counter.
    Add {
        element: Option<Value>,
        delta: Option<i64>,
    },
    Read {},
    /// Gossip from another node.
    Rumormill {
        parts: Vec<BatchPart>,
    },
    #[serde(other)]
    Unknown,
}

/// A message to another node.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "type", rename = "rumormill")]
pub(super) struct Gossip {
    pub(super) parts: Vec<BatchPart>,
}

/// A reply to a client.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Reply {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) in_reply_to: Option<u64>,
    #[serde(flatten)]
    pub(super) body: ReplyBody,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum ReplyBody {
    InitOk,
    TopologyOk,
    EchoOk {
        echo: Value,
    },
    GenerateOk {
        id: String,
    },
    BroadcastOk,
    AddOk,
    /// The result of a read in the broadcast workload.
    #[serde(rename = "read_ok")]
    Messages {
        messages: Vec<Value>,
    },
    /// The result of reading a set or a counter.
    #[serde(rename = "read_ok")]
    Reading {
        value: Value,
    },
    Error {
        code: Code,
        text: String,
    },
}

/// The Maelstrom error codes that this node uses. All are definite, which means that the operation had no
/// effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
pub(super) enum Code {
    NotSupported = 10,
    TemporarilyUnavailable = 11,
    MalformedRequest = 12,
    PreconditionFailed = 22,
}

impl Serialize for Code {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_u16(*self as u16)
    }
}
