//! The `/observe` socket: a dashboard's view of a cluster through one node.
//! JSON text frames. The node speaks first ([`ServerMessage::Snapshot`]); the observer
//! may ask at any time. A slow observer loses trace records, never the newest
//! state, and is told how many it lost.

use crate::http::{EntryView, MemberView, StatusView};
use rumormill_core::{Generation, Kind, NodeId, TraceRecord};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// The WebSocket subprotocol of `/observe`. Where a cluster has a key, a page offers a token or a code as a second
/// one, because browsers let pages send nothing else; the node never chooses that.
pub const OBSERVE_SUBPROTOCOL: &str = "rumormill.observe.v1";

/// The messages that hold values. Like the bodies in [`crate::values`] they are made twice, and both are the same JSON.
macro_rules! messages {
    ($value:ident) => {
        /// What a node tells an observer.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum ServerMessage {
            /// What opens the next sockets. Before everything else where this one was opened with a code; and later for other
            /// members, to whoever came in by a token.
            Token {
                /// The token. It is for this page only.
                token: String,
                /// The only member at which it is good, and not longer than the one by which the page came in.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                at: Option<NodeId>,
            },
            /// Everything, at the start.
            Snapshot {
                /// The node's clock.
                at_us: u64,
                /// The node.
                status: Box<StatusView>,
                /// All members.
                members: Vec<MemberView>,
                /// All entries.
                entries: Vec<EntryView>,
                /// A name for a page that takes part, with the proof that it is its own; none for whoever may not. It is offered
                /// as a subprotocol of `/gossip`. What stands before the first dot is the name.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                badge: Option<String>,
            },
            /// What is different now. At most ten a second, and one a second when
            /// nothing happens: the observer's proof that it still sees the present.
            Update {
                /// The node's clock.
                at_us: u64,
                /// The node.
                status: Box<StatusView>,
                /// Members whose view changed.
                members: Vec<MemberView>,
                /// Entries that read differently.
                entries: Vec<EntryView>,
                /// Entries that are gone: deleted, or their time is over.
                #[serde(default)]
                gone: Vec<Gone>,
            },
            /// What happened, oldest first.
            Trace {
                /// The records.
                #[serde(deserialize_with = "understood")]
                records: Vec<TraceRecord>,
                /// Records that were dropped before these, because there were too many
                /// or the observer is slow.
                dropped: u64,
            },
            /// The answer to a request.
            Answer {
                /// The request's number.
                id: u64,
                /// What came of it.
                reply: Reply,
            },
            /// The node stops; nothing follows.
            Goodbye {
                /// Who says so.
                node: NodeId,
                /// Why.
                reason: String,
            },
        }

        /// What came of a request.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Reply {
            /// The entry as it reads now.
            Done(EntryView),
            /// Nothing can be read there now.
            Gone {
                /// Was there anything to change?
                changed: bool,
            },
            /// What was to be shown, as the API shows it.
            Shown($value),
            /// Refused, and why; nothing changed.
            Refused(String),
        }

        /// What an observer asks of a node.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct Request {
            /// The observer's own number for it, repeated in the answer.
            pub id: u64,
            /// What is asked.
            pub command: Command,
        }

        /// A [`Request`] that may have a deadline, and give what it sets a time to live. Without them both are the same JSON;
        /// with either, nodes of version 0.1.0 refuse it.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct TimedRequest {
            /// As [`Request::id`].
            pub id: u64,
            /// What is asked.
            pub command: Command,
            /// How long the value of a [`Command::Set`] is to be read. Any other command is refused with it.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub ttl_ms: Option<u64>,
            /// After this moment on the node's clock it is refused. A write that waited at a frozen node, or behind a cut,
            /// would otherwise replace what was written meanwhile.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub deadline_us: Option<u64>,
        }

        /// See [`Request`].
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case", deny_unknown_fields)]
        pub enum Command {
            /// Set a register.
            Set {
                /// The key.
                key: String,
                /// The new value.
                value: $value,
            },
            /// Write to a multi-value register, in place of all that the node has seen
            /// there: so a conflict is resolved.
            Put {
                /// The key.
                key: String,
                /// The new value.
                value: $value,
            },
            /// Add an element to a set.
            Add {
                /// The set's key.
                key: String,
                /// The element.
                element: $value,
            },
            /// Remove an element from a set, as far as the node has seen it added.
            Remove {
                /// The set's key.
                key: String,
                /// The element.
                element: $value,
            },
            /// Delete whatever can be read under a key.
            Delete {
                /// The key.
                key: String,
            },
            /// Show what a member sees. The observed node asks it, so that an observer
            /// needs to reach no other.
            Query {
                /// The member; the observed node itself is one.
                at: NodeId,
                /// What.
                query: PeerQuery,
            },
            /// Change the configuration of a member, as `PATCH config` does: all that
            /// is named, or nothing.
            Configure {
                /// The member; the observed node itself is one.
                at: NodeId,
                /// The fields and their new values.
                changes: Map<String, Value>,
            },
            /// Add to a counter.
            Increment {
                /// The counter's key.
                key: String,
                /// How much; negative subtracts.
                by: i64,
            },
        }

        impl Command {
            /// The key that it changes; empty where it changes none.
            pub fn key(&self) -> &str {
                match self {
                    Self::Set { key, .. }
                    | Self::Put { key, .. }
                    | Self::Add { key, .. }
                    | Self::Remove { key, .. }
                    | Self::Delete { key }
                    | Self::Increment { key, .. } => key,
                    Self::Query { .. } | Self::Configure { .. } => "",
                }
            }

            /// The kind of entry that it writes; none where it writes none, and for a delete, which takes any.
            pub fn kind(&self) -> Option<Kind> {
                match self {
                    Self::Set { .. } => Some(Kind::Register),
                    Self::Put { .. } => Some(Kind::MultiValue),
                    Self::Add { .. } | Self::Remove { .. } => Some(Kind::Set),
                    Self::Delete { .. } | Self::Query { .. } | Self::Configure { .. } => None,
                    Self::Increment { .. } => Some(Kind::Counter),
                }
            }
        }
    };
}

messages!(Value);

pub(crate) mod exact {
    use super::*;
    use crate::exact::{EntryView, Json};

    messages!(Json);
}

/// Records of which a later version may know more kinds: those that this one knows.
fn understood<'de, D: Deserializer<'de>>(records: D) -> Result<Vec<TraceRecord>, D::Error> {
    let records = Vec::<Box<RawValue>>::deserialize(records)?;
    Ok(records.iter().filter_map(|record| serde_json::from_str(record.get()).ok()).collect())
}

/// An entry that is gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gone {
    /// Its key.
    pub key: String,
    /// What kind of entry it was.
    pub kind: Kind,
}

/// What a member can be asked to show.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum PeerQuery {
    /// Its members, as `GET members` has them.
    Members,
    /// All services that it knows, as `GET services` has them.
    Services,
    /// What may change while it runs, as `GET config` has it.
    Config,
    /// What happened at it after this moment on its clock, without messages
    /// and rounds: the newest [`QUERY_RECORDS_MAX`] trace records.
    Trace {
        /// The moment.
        after_us: u64,
    },
    /// All that happened at it as far as it remembers, messages and rounds
    /// included: a [`PastView`].
    Past,
    /// What happened at it after this moment on its clock, messages and rounds
    /// included, on a clock that can be compared: a [`PastView`] without
    /// members, and with the newest [`QUERY_RECORDS_MAX`] records.
    Recent {
        /// The moment.
        after_us: u64,
    },
    /// What it reads under a key, by kind, as [`EntryView::version`] names it:
    /// nothing where it reads nothing. Who reads the same has the same. Text
    /// that is no key is refused.
    Versions {
        /// The key.
        key: String,
    },
    /// When a key first read differently at it after a moment: an
    /// [`ArrivalView`].
    Arrival {
        /// The key.
        key: String,
        /// The moment, on the asked node's clock.
        after_us: u64,
    },
    /// What went wrong, as `GET incidents` has it.
    Incidents,
    /// Its last day, as `GET minutes` has it.
    Minutes,
    /// Its setting `zone_tag`. Only the observed node answers this.
    ZoneTag,
    /// Up to which write it has all that a run of a node has written, as `GET seen/{node}/{generation}` has it.
    Seen {
        /// The writer.
        node: NodeId,
        /// Which run of it.
        generation: Generation,
    },
}

/// What a member remembers, and how it stands now: what [`PeerQuery::Past`] shows.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PastView {
    /// Its members, as `GET members` has them.
    pub members: Vec<MemberView>,
    /// The trace records that it keeps, oldest first, as `GET trace` has them.
    #[serde(deserialize_with = "understood")]
    pub records: Vec<TraceRecord>,
    /// How far its clock is ahead of the observed node's: negative if it is
    /// behind. None where the member is too old to tell its time.
    pub ahead_us: Option<i64>,
    /// By how much that may be wrong: half of the shortest time that asking
    /// both clocks took.
    pub within_us: u64,
}

impl PastView {
    /// A moment of the member's clock on the observed node's, in microseconds. Clocks that are not shown to differ count as
    /// equal: a correction by the error of the reading would put arrivals before their writes.
    pub fn here_us(&self, at_us: u64) -> u64 {
        let ahead_us = self.ahead_us.filter(|ahead_us| ahead_us.unsigned_abs() > self.within_us);
        at_us.saturating_add_signed(ahead_us.unwrap_or_default().saturating_neg())
    }
}

/// When a change arrived at a member, and how its clock differs from the
/// observed node's: what [`PeerQuery::Arrival`] shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrivalView {
    /// When, on the member's clock; none if it did not, as far as its trace
    /// still tells.
    pub at_us: Option<u64>,
    /// From whom it came; none for a write of the member itself.
    pub from: Option<NodeId>,
    /// How far the member's clock is ahead of the observed node's: negative
    /// if it is behind. None where the member is too old to tell its time.
    pub ahead_us: Option<i64>,
    /// By how much that may be wrong: half of the shortest time that asking
    /// both clocks took.
    pub within_us: u64,
}

/// Most records that [`PeerQuery::Trace`] brings.
pub const QUERY_RECORDS_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn answers_of_a_later_version_are_read_as_far_as_they_are_known() {
        let tuning = json!({ "strategy": "tree", "fanout": 2, "spread": 9 });
        let status = json!({
            "node": "a", "cluster": "c", "generation": 1, "incarnation": 1, "status": "alive", "address": null,
            "version": "9", "pid": 1, "protection": "key", "uptime_ms": 1, "members": {}, "tuning": tuning, "more": [],
            "store": { "keys": 0, "bytes": 0, "version": 0, "hash": "" },
            "totals": serde_json::to_value(crate::Totals::default()).expect("it encodes"),
        });
        let status: StatusView = serde_json::from_value(status).expect("the rest is known");
        assert_eq!((status.tuning.fanout, status.tuning.arity), (2, rumormill_core::Tuning::default().arity));
        let told = json!({ "trace": { "dropped": 0, "records": [
            { "at": 1, "node": "a", "event": { "dreamt": {} } }, { "at": 2, "node": "a", "event": "crashed" },
        ] } });
        let told = serde_json::from_str(&told.to_string()).expect("one of them is known");
        let ServerMessage::Trace { records, .. } = told else { panic!("{told:?}") };
        assert_eq!(records.len(), 1);
    }
}
