//! HTTP API bodies that contain stored values.
//!
//! A macro defines each body twice. The types in this module use `serde_json::Value`. Those in [`exact`] keep
//! values as raw JSON text, so that numbers lose no precision.

use serde_json::Value;

macro_rules! bodies {
    ($value:ident) => {
        use crate::http::SetKind;
        use rumormill_core::{Kind, NodeId};
        use serde::{Deserialize, Deserializer, Serialize};

        /// Response to `GET keys?prefix=&limit=&after=`.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct KeyList {
            /// The entries, sorted by key.
            pub keys: Vec<EntryView>,
            /// Cursor to pass as `after` for the next page of results. Absent on the last page.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub next: Option<String>,
        }

        /// An entry of the store. Response to `GET keys/{key}` and `PUT keys/{key}`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct EntryView {
            /// Key of the entry.
            pub key: String,
            /// `register`, `counter`, `multi-value` or `set`.
            #[cfg_attr(feature = "openapi", schema(value_type = String))]
            pub kind: Kind,
            /// The value of a register or counter, the list of values of a multi-value register (more than
            /// one indicates a conflict), or the list of elements of a set.
            pub value: $value,
            /// The node that wrote the value. Set only for registers.
            #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
            pub author: Option<NodeId>,
            /// Hybrid logical clock timestamp of the write, in microseconds since the Unix epoch. Set only
            /// for registers.
            pub stamp_us: Option<u64>,
            /// Expiry time on this node's clock, in microseconds since the Unix epoch. Absent if the entry
            /// does not expire.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub expires_us: Option<u64>,
            /// Version of the entry as 16 hexadecimal digits, equal on all nodes that read the same value. It
            /// is also the entry's `ETag`, and can be passed in `If-Match` to make a write conditional.
            #[serde(default)]
            pub version: String,
        }

        /// Request body of `PUT keys/{key}`.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(deny_unknown_fields)]
        pub struct SetBody {
            /// The new value: any JSON value of at most 64 KiB.
            pub value: $value,
            /// TTL in milliseconds, from one millisecond to one year. Without it the value does not expire.
            /// Allowed only for registers.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub ttl_ms: Option<u64>,
            /// Kind of entry to write. Defaults to `register`.
            #[serde(default)]
            pub kind: SetKind,
        }

        /// Response to `GET sets/{name}`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct SetView {
            /// Key of the set.
            pub name: String,
            /// The distinct elements of the set.
            pub elements: Vec<$value>,
        }

        /// Request body of `POST sets/{name}`, which adds or removes one element.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "kebab-case", try_from = "SetChangeFields")]
        pub enum SetChange {
            /// Adds the element: any JSON value of at most 64 KiB.
            Add($value),
            /// Removes the element. Additions that this node has not seen yet are unaffected.
            Remove($value),
        }

        /// An unvalidated [`SetChange`], in which both fields or neither may be present.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct SetChangeFields {
            #[serde(default, deserialize_with = "deserialize_present")]
            add: Option<$value>,
            #[serde(default, deserialize_with = "deserialize_present")]
            remove: Option<$value>,
        }

        /// Deserializes a present field as `Some` even if it is `null`, which is a valid set element.
        fn deserialize_present<'de, D: Deserializer<'de>>(field: D) -> Result<Option<$value>, D::Error> {
            $value::deserialize(field).map(Some)
        }

        impl TryFrom<SetChangeFields> for SetChange {
            type Error = &'static str;

            fn try_from(fields: SetChangeFields) -> Result<Self, Self::Error> {
                match (fields.add, fields.remove) {
                    (Some(element), None) => Ok(Self::Add(element)),
                    (None, Some(element)) => Ok(Self::Remove(element)),
                    _ => Err("expected exactly one of the fields \"add\" and \"remove\""),
                }
            }
        }

        /// An event of `GET watch?prefix=`: an entry has changed. The event contains the state of the entry
        /// at the time of sending.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct WatchEvent {
            /// Position from which to resume after a disconnect, passed as `Last-Event-ID`. Absent if
            /// resuming from this event would skip changes.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub id: Option<String>,
            /// Time at which this node learned of the change, in microseconds since the Unix epoch.
            pub at_us: u64,
            /// The peer that sent the change. Null if this node made the write.
            #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
            pub from: Option<NodeId>,
            /// Key of the entry.
            pub key: String,
            /// Kind of the entry, also if it no longer exists.
            #[cfg_attr(feature = "openapi", schema(value_type = String))]
            pub kind: Kind,
            /// The entry. Null if it was deleted or has expired.
            pub entry: Option<EntryView>,
        }
    };
}

bodies!(Value);

/// Variants of the HTTP bodies and `/observe` messages that keep values as raw JSON text. Use them to forward
/// or display values without losing numeric precision.
pub mod exact {
    pub use crate::observe::exact::{Command, Reply, Request, ServerMessage, TimedRequest};
    use serde_json::value::{RawValue, to_raw_value};

    /// Any JSON value, stored as unparsed text.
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
            Self(to_raw_value(&value).expect("a JSON value is serializable"))
        }
    }

    bodies!(Json);
}
