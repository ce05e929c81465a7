//! Maps Maelstrom's workloads to the store. Broadcast and the grow-only set use a set, and both counter
//! workloads use a counter. Each operation is answered immediately from local state, which these workloads
//! allow.

use super::protocol::{Code, ReplyBody};
use rumormill_core::store::{Key, Value as Stored, WriteError};
use rumormill_core::{Engine, Instant, Store};
use serde_json::Value;
use std::fmt;
use std::str::FromStr;

/// A Maelstrom workload. It affects only reads before the first write, because the read requests for an empty
/// set and for an unused counter are identical.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Workload {
    /// `broadcast`: a read returns the messages.
    Broadcast,
    /// `g-set`: a read returns the elements.
    Set,
    /// `g-counter` or `pn-counter`: a read returns a number.
    Counter,
}

impl Workload {
    /// Maelstrom's names for the supported workloads that have a read operation.
    pub const NAMES: [(&'static str, Self); 4] = [
        ("broadcast", Self::Broadcast),
        ("g-set", Self::Set),
        ("g-counter", Self::Counter),
        ("pn-counter", Self::Counter),
    ];

    fn key(self) -> Key {
        let name = match self {
            Self::Broadcast => "broadcast",
            Self::Set => "set",
            Self::Counter => "counter",
        };
        Key::new(name).expect("the name is a valid key")
    }

    /// Infers the workload from the keys that have been written. Defaults to a counter.
    fn infer(engine: &Engine<Store>) -> Self {
        let written = |workload: &Self| engine.state().get(&workload.key()).next().is_some();
        [Self::Broadcast, Self::Set].into_iter().find(written).unwrap_or(Self::Counter)
    }
}

impl FromStr for Workload {
    type Err = UnknownWorkload;
    fn from_str(name: &str) -> Result<Self, UnknownWorkload> {
        let known = Self::NAMES.into_iter().find(|(known, _)| *known == name);
        known.map(|(_, workload)| workload).ok_or(UnknownWorkload)
    }
}

/// The name is not in [`Workload::NAMES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownWorkload;

impl fmt::Display for UnknownWorkload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Workload::NAMES.map(|(name, _)| name);
        write!(f, "must be one of {}; omit it for echo and unique-ids", names.join(", "))
    }
}

impl std::error::Error for UnknownWorkload {}

pub(super) fn broadcast(engine: &mut Engine<Store>, message: &Value, now: Instant) -> ReplyBody {
    insert_element(engine, Workload::Broadcast, message, now)
        .map_or_else(|refused| refused, |()| ReplyBody::BroadcastOk)
}

pub(super) fn on_add(
    engine: &mut Engine<Store>,
    element: Option<&Value>,
    delta: Option<i64>,
    now: Instant,
) -> ReplyBody {
    let done = match (element, delta) {
        (Some(element), None) => insert_element(engine, Workload::Set, element, now),
        (None, Some(0)) => Ok(()),
        (None, Some(by)) => {
            let added = engine.increment(&Workload::Counter.key(), by, None, now);
            added.map(drop).map_err(error_reply)
        }
        _ => Err(ReplyBody::Error {
            code: Code::MalformedRequest,
            text: "add requires either an element (for a set) or a delta (for a counter)".to_owned(),
        }),
    };
    done.map_or_else(|refused| refused, |()| ReplyBody::AddOk)
}

pub(super) fn on_read(engine: &Engine<Store>, workload: Option<Workload>) -> ReplyBody {
    let workload = workload.unwrap_or_else(|| Workload::infer(engine));
    let key = workload.key();
    let elements = || engine.state().elements(&key).iter().map(Stored::to_json).collect::<Vec<_>>();
    match workload {
        Workload::Broadcast => ReplyBody::Messages { messages: elements() },
        Workload::Set => ReplyBody::Reading { value: elements().into() },
        Workload::Counter => ReplyBody::Reading { value: engine.state().counter(&key).unwrap_or(0).into() },
    }
}

fn insert_element(
    engine: &mut Engine<Store>,
    workload: Workload,
    element: &Value,
    now: Instant,
) -> Result<(), ReplyBody> {
    let element = Stored::json(element)
        .map_err(|error| ReplyBody::Error { code: Code::MalformedRequest, text: error.to_string() })?;
    engine.add(&workload.key(), &element, None, now).map(drop).map_err(error_reply)
}

fn error_reply(error: WriteError) -> ReplyBody {
    ReplyBody::Error { code: Code::PreconditionFailed, text: error.to_string() }
}
