//! The changes that a client can make to a key, and their validation.

use crate::error::{FlushError, NotReady};
use crate::keys::capacity::{ExceededLimit, Growth};
use crate::keys::convert::Entry;
use crate::keys::reserved::is_reserved;
use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_api::stopped::Stopped;
use rumormill_api::{EntryView, exact};
use rumormill_core::membership::member::AHEAD_MAX;
use rumormill_core::store::{
    Addition, InvalidKey, InvalidValue, Key, RESERVED_PREFIX, Store, Value, WriteError,
};
use rumormill_core::{Engine, Generation, Instant, Kind, Status, Writer};
use std::time::Duration;

/// Returns the generation of a node that starts at `start_unix_ms`, and whose store writes as `writer`.
///
/// A loaded store has a later writer than all those of its data directory, so the generation grows even if the clock is behind.
pub fn member_generation(writer: &Writer, start_unix_ms: u64) -> Generation {
    let stored_ms = writer.generation.0 >> WRITER_RANDOM_BITS;
    // Peers would reject the node permanently, and only a faulty peer can have supplied such a writer.
    let is_plausible = stored_ms.saturating_sub(start_unix_ms) < AHEAD_MAX / 2;
    Generation(if is_plausible { stored_ms.max(start_unix_ms) } else { start_unix_ms })
}

/// Maximum TTL: one year.
pub const TTL_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// Minimum TTL. A value with a shorter TTL could expire before it is sent.
pub const TTL_MIN: Duration = Duration::from_millis(1);

/// Maximum number of values that one request appends, which keeps its call to roughly a millisecond.
pub(crate) const APPENDED_VALUES_MAX: usize = 250;

/// An operation on a key.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Sets a register.
    Set {
        /// The new value.
        value: serde_json::Value,
        /// The TTL, measured on each node's own clock. With `None` the value does not expire.
        ttl: Option<Duration>,
    },
    /// Writes to a multi-value register, superseding all values that this node has seen.
    Put(serde_json::Value),
    /// Writes several values to a multi-value register as if they were concurrent.
    PutAll(Vec<serde_json::Value>),
    /// Adds to a counter. A negative number subtracts.
    Increment(i64),
    /// Adds an element to a set.
    Add(serde_json::Value),
    /// Removes an element from a set.
    Remove(serde_json::Value),
    /// Deletes all values under the key.
    Delete,
}

/// A precondition for a write, evaluated against this node's replica only.
///
/// Another node can accept a conflicting write concurrently. A register then keeps the later write, and a
/// multi-value register keeps both.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Condition {
    /// No precondition.
    #[default]
    Always,
    /// The key has no value.
    Absent,
    /// The key has a value.
    Present,
    /// The key's value has one of these versions ([`EntryView::version`]).
    OneOf(Vec<String>),
    /// The key has no value, or its value has none of these versions.
    NoneOf(Vec<String>),
}

/// The result of a successful write.
#[derive(Debug, Clone, PartialEq)]
pub struct Written {
    /// `false` if the operation added an element that was present, removed one that was absent, or deleted a
    /// key without a value.
    pub changed: bool,
    /// The entry after the write. `None` after a delete, and for a set, which can be large.
    pub entry: Option<EntryView>,
}

/// The reason that a write failed. The store is unchanged, except after [`NotSaved`](Self::NotSaved).
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ChangeError {
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] InvalidKey),
    /// The key starts with [`RESERVED_PREFIX`].
    #[error("keys that start with '{RESERVED_PREFIX}' are reserved; choose another key")]
    Own,
    /// The value is too large or too deeply nested.
    #[error(transparent)]
    Value(#[from] InvalidValue),
    /// The TTL is outside the range from [`TTL_MIN`] to [`TTL_MAX`].
    #[error("the TTL must be between {} ms and {} days", TTL_MIN.as_millis(), TTL_MAX.as_secs() / 86_400)]
    Ttl,
    /// The key holds another kind of value, the counter would overflow, or the set is full.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The [`Condition`] is not met.
    #[error("{}", precondition_message(.key, .current.as_deref()))]
    PreconditionFailed {
        /// The key that was written.
        key: Key,
        /// The key's current entry, if it has one.
        current: Option<Box<EntryView>>,
    },
    /// The write would grow a store that has reached `store_bytes_max`.
    // This message and the next omit the sizes, because clients with a scoped token receive them.
    #[error(
        "the store is full: its keys and values have reached `store_bytes_max`; delete keys, give them TTLs, or raise \
         the limit on all nodes"
    )]
    Full {
        /// The total size of the stored keys and values, in bytes.
        bytes: usize,
    },
    /// The write would grow a store whose estimated memory use has reached `store_memory_max`.
    #[error(
        "the store is full: its memory use has reached `store_memory_max`; delete keys, or give all nodes more memory \
         and raise the limit"
    )]
    #[non_exhaustive]
    MemoryFull {
        /// The store's estimated memory use, in bytes.
        memory: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    /// The value is a large bundle, and this node lacks some of its chunks.
    #[error(
        "revision {revision} of '{key}' is stored in chunks, which have been removed or have not reached this node; deploy its files again with `rumormill deploy apply`"
    )]
    #[non_exhaustive]
    MissingChunks {
        /// The key of the bundle.
        key: Key,
        /// The revision of the bundle.
        revision: String,
    },
    /// The node is a leaf, which cannot change the cluster.
    #[error("this node is a leaf, which only mirrors its keys; send the request to a member")]
    Leaf,
    /// The node is leaving or has left its cluster, so the write might not be replicated.
    #[error("the node is leaving the cluster and no longer accepts writes; use another node")]
    Left,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The change is conditional or removes data, and the node lacks data.
    #[error(transparent)]
    NotReady(#[from] NotReady),
    /// The node cannot write to its data directory.
    #[error(
        "nothing was written, because the node cannot save it ({reason}); use another node, or repair the disk"
    )]
    #[non_exhaustive]
    DiskFailing {
        /// The error of the disk.
        reason: String,
    },
    /// The change has taken effect and is being replicated, but it is not on this node's disk. Do not repeat an increment.
    #[error("{}", FlushError::Refused(reason.clone()))]
    #[non_exhaustive]
    NotSaved {
        /// The error of the disk.
        reason: String,
    },
}

impl ExceededLimit {
    pub(crate) fn into_error(self) -> ChangeError {
        match self {
            Self::Bytes { bytes } => ChangeError::Full { bytes },
            Self::Memory { memory, limit } => ChangeError::MemoryFull { memory, limit },
        }
    }
}

fn precondition_message(key: &Key, current: Option<&EntryView>) -> String {
    match current {
        Some(entry) => format!(
            "precondition failed: '{key}' is now a {} with version {}; read it again before retrying",
            entry.kind, entry.version
        ),
        None => format!("precondition failed: '{key}' does not exist"),
    }
}

impl Condition {
    pub(crate) fn is_satisfied_by(&self, current: Option<&Entry>) -> bool {
        match self {
            Self::Always => true,
            Self::Absent => current.is_none(),
            Self::Present => current.is_some(),
            Self::OneOf(versions) => current.is_some_and(|entry| versions.contains(&entry.version)),
            Self::NoneOf(versions) => current.is_none_or(|entry| !versions.contains(&entry.version)),
        }
    }
}

/// A change whose values and TTL have been validated.
#[derive(Debug, Clone)]
pub enum ValidatedChange {
    Set(Value, Option<rumormill_core::Duration>),
    Put(Value),
    PutAll(Vec<Value>),
    Increment(i64),
    Add(Value),
    Remove(Value),
    Delete,
    Append(Addition),
}

#[derive(Debug, thiserror::Error)]
pub enum InvalidAppend {
    #[error(
        "a set or a multi-value register takes at most {APPENDED_VALUES_MAX} values, and a counter one whole number"
    )]
    Shape,
    #[error(transparent)]
    Value(#[from] InvalidValue),
}

impl TryFrom<Change> for ValidatedChange {
    type Error = ChangeError;

    fn try_from(change: Change) -> Result<Self, ChangeError> {
        Ok(match change {
            Change::Set { value, ttl } => Self::set(Value::json_as_written(&value)?, ttl)?,
            Change::Put(value) => Self::Put(Value::json_as_written(&value)?),
            Change::PutAll(values) => {
                Self::PutAll(values.iter().map(Value::json_as_written).collect::<Result<_, _>>()?)
            }
            Change::Increment(by) => Self::Increment(by),
            Change::Add(element) => Self::Add(Value::json(&element)?),
            Change::Remove(element) => Self::Remove(Value::json(&element)?),
            Change::Delete => Self::Delete,
        })
    }
}

impl ValidatedChange {
    pub fn set(value: Value, ttl: Option<Duration>) -> Result<Self, ChangeError> {
        match ttl {
            Some(ttl) if !(TTL_MIN..=TTL_MAX).contains(&ttl) => Err(ChangeError::Ttl),
            ttl => Ok(Self::Set(value, ttl.map(to_engine_duration))),
        }
    }

    /// Returns the change with which a restore adds what only concurrent writes can produce. `offset` is the number of values
    /// that a multi-value register must have.
    pub fn append(kind: Kind, values: &[exact::Json], offset: usize) -> Result<Self, InvalidAppend> {
        if values.len() > APPENDED_VALUES_MAX {
            return Err(InvalidAppend::Shape);
        }
        let parse = if kind == Kind::Set { Value::raw } else { Value::raw_as_written };
        let values: Vec<Value> = values.iter().map(|value| parse(&value.0)).collect::<Result<_, _>>()?;
        let addition = match (kind, values.as_slice()) {
            (Kind::Set, _) => Addition::Elements(values),
            (Kind::MultiValue, _) => Addition::Siblings { values, offset },
            (Kind::Counter, [sum]) => Addition::Counter(sum.to_json().as_i64().ok_or(InvalidAppend::Shape)?),
            _ => return Err(InvalidAppend::Shape),
        };
        Ok(Self::Append(addition))
    }

    /// Returns `true` if the change only removes data.
    pub(crate) fn is_removal(&self) -> bool {
        matches!(self, Self::Delete | Self::Remove(_))
    }

    /// Returns how this change to `key` would affect the size of the store.
    pub(crate) fn growth(&self, store: &Store, key: &Key) -> Growth {
        let fits_multi_value = |new: &[Value]| {
            let old = store.values(key);
            new.len() <= old.len()
                && new.iter().map(Value::len).sum::<usize>() <= old.into_iter().map(Value::len).sum()
        };
        let fits = match self {
            Self::Set(value, _) => store.register(key).is_some_and(|old| value.len() <= old.len()),
            Self::Put(value) => fits_multi_value(std::slice::from_ref(value)),
            Self::PutAll(values) => fits_multi_value(values),
            Self::Increment(_) if store.has_counter_share(key) => true,
            Self::Increment(_) if store.counter(key).is_some() => return Growth::CounterShare,
            Self::Increment(_) | Self::Append(_) => false,
            Self::Add(element) => store.contains(key, element),
            Self::Remove(_) | Self::Delete => true,
        };
        if fits { Growth::None } else { Growth::Data }
    }

    /// Returns the kind of entry to return to the caller after the write, if any.
    pub(crate) fn result_kind(&self) -> Option<Kind> {
        match self {
            Self::Set(..) => Some(Kind::Register),
            Self::Put(_) | Self::PutAll(_) => Some(Kind::MultiValue),
            Self::Increment(_) => Some(Kind::Counter),
            Self::Add(_) | Self::Remove(_) | Self::Delete | Self::Append(_) => None,
        }
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Set(_, None) => "set".to_owned(),
            Self::Set(_, Some(ttl)) => format!("set for {ttl}"),
            Self::Put(_) => "put".to_owned(),
            Self::PutAll(values) => format!("put {} values", values.len()),
            Self::Increment(by) => format!("add {by}"),
            Self::Add(_) => "add an element".to_owned(),
            Self::Remove(_) => "remove an element".to_owned(),
            Self::Delete => "delete".to_owned(),
            Self::Append(_) => "restore concurrent writes".to_owned(),
        }
    }

    pub(crate) fn apply_to(
        self,
        engine: &mut Engine<Store>,
        key: &Key,
        now: Instant,
    ) -> Result<bool, WriteError> {
        match self {
            Self::Set(value, ttl) => engine.set(key, value, ttl, now).map(|()| true),
            Self::Put(value) => engine.set_multi_value(key, value, None, now).map(|()| true),
            Self::PutAll(values) => engine.set_concurrent_values(key, values, now).map(|()| true),
            Self::Increment(by) => engine.increment(key, by, None, now).map(|_| true),
            Self::Add(element) => engine.add(key, &element, None, now),
            Self::Remove(element) => engine.remove(key, &element, now),
            Self::Delete => Ok(engine.delete(key, now)),
            Self::Append(addition) => engine.write(now, |store| store.append(key, addition, now)),
        }
    }
}

/// Returns `true` if the outcome of a write depends on the stored data. A condition would be tested against a
/// missing value, and a removal affects only the writes that the node has already received.
pub fn depends_on_stored_data(change: &ValidatedChange, condition: &Condition) -> bool {
    *condition != Condition::Always || change.is_removal() || matches!(change, ValidatedChange::Append(_))
}

/// Parses a key that a client may write.
pub fn parse_client_key(key: &str) -> Result<Key, ChangeError> {
    if is_reserved(key) { Err(ChangeError::Own) } else { Ok(Key::new(key)?) }
}

pub fn to_store_value(value: &exact::Json) -> Result<Value, ChangeError> {
    Ok(Value::raw(&value.0)?)
}

pub fn to_store_value_as_written(value: &exact::Json) -> Result<Value, ChangeError> {
    Ok(Value::raw_as_written(&value.0)?)
}

/// Parses the API's form of a binary value.
pub fn parse_byte_list(value: &exact::Json) -> Result<Vec<u8>, &'static str> {
    serde_json::from_str(value.0.get()).map_err(|_| "a binary value must be a list of numbers from 0 to 255")
}

pub fn to_engine_duration(span: Duration) -> rumormill_core::Duration {
    rumormill_core::Duration::from_micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}

pub fn is_active_member(engine: &Engine<Store>) -> bool {
    let own = engine.members().status(engine.id());
    !engine.is_stopped() && own.is_none_or(Status::is_active)
}
