//! HTTP API bodies that contain stored values.
//!
//! By default a value is a `serde_json::Value`. The types in [`exact`](crate::exact) keep it as raw JSON text, so that numbers
//! lose no precision.

use crate::json::deserialize_present;
use rumormill_core::{Kind, NodeId};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Response to `GET keys?prefix=&limit=&after=`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct KeyList<E = EntryView> {
    /// The entries, sorted by key.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<EntryView>))]
    pub keys: Vec<E>,
    /// Cursor to pass as `after` for the next page of results. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl<E> KeyList<E> {
    /// Creates a page of results.
    pub fn new(keys: Vec<E>, next: Option<String>) -> Self {
        Self { keys, next }
    }
}

/// An entry of the store. Response to `GET keys/{key}` and `PUT keys/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EntryView<V = Value> {
    /// Key of the entry.
    pub key: String,
    /// `register`, `counter`, `multi-value` or `set`.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub kind: Kind,
    /// The value of a register or counter, the list of values of a multi-value register (more than
    /// one indicates a conflict), or the list of elements of a set.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    pub value: V,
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
    /// True if the register contains raw bytes instead of JSON. `value` then lists the bytes as numbers from 0
    /// to 255.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub binary: bool,
}

impl<V> EntryView<V> {
    /// Creates an entry without an author, a timestamp, an expiry time or a version.
    pub fn new(key: String, kind: Kind, value: V) -> Self {
        Self {
            key,
            kind,
            value,
            author: None,
            stamp_us: None,
            expires_us: None,
            version: String::new(),
            binary: false,
        }
    }

    /// Converts the value, and keeps the other fields.
    pub fn map_value<W>(self, convert: impl FnOnce(V) -> W) -> EntryView<W> {
        let Self { key, kind, value, author, stamp_us, expires_us, version, binary } = self;
        EntryView { key, kind, value: convert(value), author, stamp_us, expires_us, version, binary }
    }
}

/// Request body of `PUT keys/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetBody<V = Value> {
    /// The new value: any JSON value of at most 64 KiB.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    pub value: V,
    /// TTL in milliseconds, from one millisecond to one year. Without it the value does not expire.
    /// Allowed only for registers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// Kind of entry to write. Defaults to `register`.
    #[serde(default)]
    pub kind: SetKind,
    /// True if the register contains raw bytes instead of JSON. `value` then lists the bytes as numbers from 0
    /// to 255.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub binary: bool,
}

impl<V> SetBody<V> {
    /// Creates a write of a register without a TTL.
    pub fn new(value: V) -> Self {
        Self { value, ttl_ms: None, kind: SetKind::Register, binary: false }
    }
}

/// Response to `GET sets/{name}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SetView<V = Value> {
    /// Key of the set.
    pub name: String,
    /// The distinct elements of the set.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>))]
    pub elements: Vec<V>,
}

/// Request body of `POST sets/{name}`, which adds or removes one element.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case", try_from = "SetChangeFields<V>")]
pub enum SetChange<V = Value> {
    /// Adds the element: any JSON value of at most 64 KiB.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    Add(V),
    /// Removes the element. Additions that this node has not seen yet are unaffected.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    Remove(V),
}

/// An unvalidated [`SetChange`], in which both fields or neither may be present.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, bound = "V: Deserialize<'de>")]
struct SetChangeFields<V> {
    #[serde(default, deserialize_with = "deserialize_present")]
    add: Option<V>,
    #[serde(default, deserialize_with = "deserialize_present")]
    remove: Option<V>,
}

impl<V> TryFrom<SetChangeFields<V>> for SetChange<V> {
    type Error = &'static str;

    fn try_from(fields: SetChangeFields<V>) -> Result<Self, Self::Error> {
        match (fields.add, fields.remove) {
            (Some(element), None) => Ok(Self::Add(element)),
            (None, Some(element)) => Ok(Self::Remove(element)),
            _ => Err("expected exactly one of the fields \"add\" and \"remove\""),
        }
    }
}

/// An event of `GET watch?prefix=`: an entry has changed. The event contains the state of the entry
/// at the time of sending.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct WatchEvent<V = Value> {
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
    #[cfg_attr(feature = "openapi", schema(value_type = Option<EntryView>))]
    pub entry: Option<EntryView<V>>,
}

impl<V> WatchEvent<V> {
    /// Creates the event of a write that this node has made, without an ID.
    pub fn new(at_us: u64, key: String, kind: Kind, entry: Option<EntryView<V>>) -> Self {
        Self { id: None, at_us, from: None, key, kind, entry }
    }
}

/// The kind of entry that `PUT keys/{key}` writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SetKind {
    /// A last-writer-wins register: of concurrent writes, the one with the latest timestamp is read.
    #[default]
    Register,
    /// A multi-value register: all concurrent writes are read until a later write replaces them.
    MultiValue,
    /// Writes each element of the given list to a multi-value register as a concurrent value. Used to restore
    /// a conflict.
    Conflict,
}
