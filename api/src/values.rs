//! The bodies of the HTTP API that hold values. They stand here once and are made twice: with values as programs count with
//! them, and in [`exact`] as text, in which numbers keep every digit.

use serde_json::Value;

macro_rules! bodies {
    ($value:ident) => {
        use crate::http::SetKind;
        use rumormill_core::{Kind, NodeId};
        use serde::{Deserialize, Deserializer, Serialize};

        /// `GET keys?prefix=&limit=&after=`.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct KeyList {
            /// The entries, by key.
            pub keys: Vec<EntryView>,
            /// Where to go on (`after=`), if there is more than was asked for.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub next: Option<String>,
        }

        /// An entry of the store. `GET keys/{key}` and the answer to a `PUT`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct EntryView {
            /// The key.
            pub key: String,
            /// `register`, `counter`, `multi-value` or `set`.
            #[cfg_attr(feature = "openapi", schema(value_type = String))]
            pub kind: Kind,
            /// The register's value, the counter's sum, the list of values that a
            /// multi-value register holds (more than one is a conflict), or the list
            /// of a set's elements.
            pub value: $value,
            /// Who wrote a register.
            #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
            pub author: Option<NodeId>,
            /// When a register was written, by the hybrid clock.
            pub stamp_us: Option<u64>,
            /// When the entry will read as nothing, by the asked node's clock; never,
            /// if none.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub expires_us: Option<u64>,
            /// Names what was read: 16 hexadecimal digits, equal on all nodes that
            /// read the same. Also the entry's `ETag`; a write can be made to depend
            /// on it with `If-Match`.
            #[serde(default)]
            pub version: String,
        }

        /// Body of `PUT keys/{key}`.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(deny_unknown_fields)]
        pub struct SetBody {
            /// The new value: any JSON of 64 KiB at most.
            pub value: $value,
            /// For how long it is to be read, in milliseconds, from a millisecond to
            /// a year; for ever, if none. Only for registers.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub ttl_ms: Option<u64>,
            /// What is written. Default `register`.
            #[serde(default)]
            pub kind: SetKind,
        }

        /// `GET sets/{name}`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct SetView {
            /// The set's key.
            pub name: String,
            /// Its elements, each once.
            pub elements: Vec<$value>,
        }

        /// Body of `POST sets/{name}`: one element comes or goes.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "kebab-case", try_from = "SetChangeFields")]
        pub enum SetChange {
            /// Add it: any JSON of 64 KiB at most.
            Add($value),
            /// Remove it, as far as the asked node has seen it added.
            Remove($value),
        }

        /// A [`SetChange`] as it stands in a body, where there may be too much or too little.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct SetChangeFields {
            #[serde(default, deserialize_with = "even_null")]
            add: Option<$value>,
            #[serde(default, deserialize_with = "even_null")]
            remove: Option<$value>,
        }

        /// A field that is there, whatever it holds: `null` is an element like any other.
        fn even_null<'de, D: Deserializer<'de>>(field: D) -> Result<Option<$value>, D::Error> {
            $value::deserialize(field).map(Some)
        }

        impl TryFrom<SetChangeFields> for SetChange {
            type Error = &'static str;

            fn try_from(fields: SetChangeFields) -> Result<Self, Self::Error> {
                match (fields.add, fields.remove) {
                    (Some(element), None) => Ok(Self::Add(element)),
                    (None, Some(element)) => Ok(Self::Remove(element)),
                    _ => Err("write either \"add\" or \"remove\", with one element"),
                }
            }
        }

        /// One event of `GET watch?prefix=`: a key reads differently now. The entry is
        /// as it stands when the event is sent.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct WatchEvent {
            /// Where to go on after a broken connection (`Last-Event-ID`). None where
            /// going on from here would leave something out.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub id: Option<String>,
            /// When the asked node learned it.
            pub at_us: u64,
            /// From which member it came; none for a write of the asked node.
            #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
            pub from: Option<NodeId>,
            /// The key.
            pub key: String,
            /// What kind of entry it is, or was.
            #[cfg_attr(feature = "openapi", schema(value_type = String))]
            pub kind: Kind,
            /// The entry; none if it is gone: deleted, or its time is over.
            pub entry: Option<EntryView>,
        }
    };
}

bodies!(Value);

/// The same bodies, and the messages of `/observe`, for whoever hands values on, or shows them to people.
pub mod exact {
    pub use crate::observe::exact::{Command, Reply, Request, ServerMessage, TimedRequest};
    use serde_json::value::{RawValue, to_raw_value};

    /// Any JSON, as text.
    #[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
    #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(value_type = Object))]
    #[serde(transparent)]
    pub struct Json(pub Box<RawValue>);

    impl PartialEq for Json {
        fn eq(&self, other: &Self) -> bool {
            self.0.get() == other.0.get()
        }
    }

    impl Eq for Json {}

    impl From<serde_json::Value> for Json {
        fn from(value: serde_json::Value) -> Self {
            Self(to_raw_value(&value).expect("JSON encodes"))
        }
    }

    bodies!(Json);
}
