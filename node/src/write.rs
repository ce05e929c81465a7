//! Conditional and unconditional writes through a [`NodeHandle`].
//!
//! A write is either applied locally at once and then replicated, or rejected without any effect.

use crate::handle::{NodeHandle, Stopped};
use crate::runtime::capacity::{ExceededLimit, Growth};
use crate::runtime::convert::{self, Entry, to_entry_view};
use crate::runtime::gate::{self, NotReady};
use crate::runtime::store_driver::{StoreDriver, sync_view};
use rumormill_api::{EntryView, exact};
use rumormill_core::store::{InvalidKey, InvalidValue, Key, Store, Value, WriteError};
use rumormill_core::{Engine, Instant, Kind, Status, TraceEvent};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The prefix of keys that only nodes may write. Clients can read them.
pub use rumormill_core::store::RESERVED_PREFIX as OWN_PREFIX;

/// Maximum TTL: one year.
pub const TTL_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// Minimum TTL. A value with a shorter TTL could expire before it is sent.
pub const TTL_MIN: Duration = Duration::from_millis(1);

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

/// The reason that a write was rejected. The store is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ChangeError {
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] InvalidKey),
    /// The key starts with [`OWN_PREFIX`].
    #[error("keys that start with '{OWN_PREFIX}' are reserved; choose another key")]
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
    /// The node is leaving or has left its cluster, so the write might not be replicated.
    #[error("the node is leaving the cluster and no longer accepts writes; use another node")]
    Left,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The change is conditional or removes data, and the node's first sync has not ended.
    #[error(transparent)]
    NotReady(#[from] NotReady),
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

impl NodeHandle {
    /// Sets a register and returns the new entry. The write is visible on this node immediately and is
    /// replicated in the background.
    ///
    /// # Errors
    /// Fails if the key or value is invalid, the key holds another kind of value, the store is full, or the
    /// node has left or stopped.
    pub async fn set(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
    ) -> Result<EntryView, ChangeError> {
        self.set_if(key, value, Condition::Always).await
    }

    /// Sets a register if `condition` is met on this node.
    ///
    /// ```
    /// # use rumormill_node::{ChangeError, Condition, Node};
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// let read = node.set_if("leader", "alpha", Condition::Absent).await?;
    /// assert!(node.set_if("leader", "beta", Condition::Absent).await.is_err());
    /// node.set_if("leader", "beta", Condition::OneOf(vec![read.version])).await?;
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or with [`ChangeError::PreconditionFailed`] if the condition is not
    /// met.
    pub async fn set_if(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
        condition: Condition,
    ) -> Result<EntryView, ChangeError> {
        let change = Change::Set { value: value.into(), ttl: None };
        Ok(self.change(key, change, condition).await?.entry.expect("the register was just written"))
    }

    /// Sets a register that expires after `ttl` on each node's own clock, unless it is set again.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if `ttl` is shorter than [`TTL_MIN`] or longer than [`TTL_MAX`].
    pub async fn set_for(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
        ttl: Duration,
    ) -> Result<EntryView, ChangeError> {
        let change = Change::Set { value: value.into(), ttl: Some(ttl) };
        let written = self.change(key, change, Condition::Always).await?;
        Ok(written.entry.expect("the register was just written"))
    }

    /// Writes to a multi-value register, superseding all values that this node has seen.
    ///
    /// Values written concurrently on other nodes are kept for the application to resolve. The entry's value
    /// is the list of all of them.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`].
    pub async fn put(
        &self,
        key: &str,
        value: impl Into<serde_json::Value>,
    ) -> Result<EntryView, ChangeError> {
        let written = self.change(key, Change::Put(value.into()), Condition::Always).await?;
        Ok(written.entry.expect("the register was just written"))
    }

    /// Adds `by`, which may be negative, to a counter. Returns the new sum on this node.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if the sum would overflow 64 bits.
    pub async fn increment(&self, key: &str, by: i64) -> Result<i64, ChangeError> {
        Ok(self.change(key, Change::Increment(by), Condition::Always).await?.counter_value())
    }

    /// Adds an element to a set. Returns `false` if it was already present.
    ///
    /// # Errors
    /// Fails like [`NodeHandle::set`], or if the set has the maximum number of elements.
    pub async fn set_add(
        &self,
        key: &str,
        element: impl Into<serde_json::Value>,
    ) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Add(element.into()), Condition::Always).await?.changed)
    }

    /// Removes an element from a set. Returns `false` if it was absent. A concurrent add on another node
    /// wins.
    ///
    /// # Errors
    /// Fails if the key or element is invalid, the key holds another kind of value, or the node has left or
    /// stopped.
    pub async fn set_remove(
        &self,
        key: &str,
        element: impl Into<serde_json::Value>,
    ) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Remove(element.into()), Condition::Always).await?.changed)
    }

    /// Deletes all values that this node has seen under a key. Returns `false` if there were none.
    ///
    /// # Errors
    /// Fails if the key is invalid, or the node has left or stopped.
    pub async fn delete(&self, key: &str) -> Result<bool, ChangeError> {
        Ok(self.change(key, Change::Delete, Condition::Always).await?.changed)
    }

    /// Applies any [`Change`] to a key if `condition` is met on this node.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn change(
        &self,
        key: &str,
        change: Change,
        condition: Condition,
    ) -> Result<Written, ChangeError> {
        let (changed, entry) = self.change_client_key(key, change.try_into()?, condition).await?;
        Ok(Written { changed, entry: entry.map(to_entry_view) })
    }

    /// Like [`NodeHandle::change`], but takes and returns values as exact JSON text, as the HTTP API does.
    pub(crate) async fn change_client_key(
        &self,
        key: &str,
        change: ValidatedChange,
        condition: Condition,
    ) -> Result<(bool, Option<Entry>), ChangeError> {
        if key.starts_with(OWN_PREFIX) {
            return Err(ChangeError::Own);
        }
        self.require_seed_contact().await?;
        let key = Key::new(key)?;
        if depends_on_stored_data(&change, &condition) {
            self.require_ready().await?;
        }
        let token = self.author_token_name();
        self.call_driver(move |driver| {
            if !is_active_member(&driver.engine) {
                return Err(ChangeError::Left);
            }
            if condition != Condition::Always {
                let current = convert::entry(&driver.engine, &key);
                if !condition.is_satisfied_by(current.as_ref()) {
                    return Err(ChangeError::PreconditionFailed {
                        key,
                        current: current.map(to_entry_view).map(Box::new),
                    });
                }
            }
            let kind = change.result_kind();
            let changed = apply_change(driver, &key, change, token)?;
            let entry = kind.and_then(|kind| convert::entry_of_kind(&driver.engine, &key, kind));
            Ok((changed, entry))
        })
        .await?
    }

    /// Waits briefly for the gate. Fails with [`ChangeError::NotReady`] or [`ChangeError::Stopped`].
    pub(crate) async fn require_ready(&self) -> Result<(), ChangeError> {
        match timeout(gate::WAIT_MAX, self.wait_until_ready()).await {
            Ok(opened) => Ok(opened?),
            Err(_) => {
                Err(NotReady { sync: Box::new(self.call_driver(|driver| sync_view(driver)).await?) }.into())
            }
        }
    }

    /// Waits until a node that requires a seed is ready. After a restart, an earlier write would count as data of the
    /// node's own, and end the wait for a seed.
    pub(crate) async fn require_seed_contact(&self) -> Result<(), ChangeError> {
        if self.0.requires_seed {
            self.require_ready().await?;
        }
        Ok(())
    }
}

/// Applies a change if the store's limits allow it, and attributes it to the access token called `token`. Returns
/// `true` if the store has changed.
pub(crate) fn apply_change(
    driver: &mut StoreDriver,
    key: &Key,
    change: ValidatedChange,
    token: Option<Arc<str>>,
) -> Result<bool, ChangeError> {
    if !is_active_member(&driver.engine) {
        return Err(ChangeError::Left);
    }
    // Reserved keys hold revocations, which an operator needs most when a client has filled the store.
    if !key.as_str().starts_with(OWN_PREFIX) {
        let store = driver.engine.state();
        driver
            .capacity
            .admit_write(store, || change.growth(store, key))
            .map_err(ExceededLimit::into_error)?;
    }
    let now = driver.now();
    let what = change.describe();
    let attributed = if token.is_some() { driver.history.as_ref() } else { None };
    if let Some(history) = attributed {
        history.set_author_token(token);
    }
    let changed = change.apply_to(&mut driver.engine, key, now);
    if let Some(history) = attributed {
        history.set_author_token(None);
    }
    let changed = changed?;
    if changed {
        trace_write(driver, key, what);
    }
    Ok(changed)
}

impl Written {
    /// Returns the counter's value after the write.
    pub(crate) fn counter_value(&self) -> i64 {
        // A counter that was deleted and then incremented by zero can have no entry.
        self.entry.as_ref().and_then(|entry| entry.value.as_i64()).unwrap_or(0)
    }
}

impl Condition {
    fn is_satisfied_by(&self, current: Option<&Entry>) -> bool {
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
pub(crate) enum ValidatedChange {
    Set(Value, Option<rumormill_core::Duration>),
    Put(Value),
    PutAll(Vec<Value>),
    Increment(i64),
    Add(Value),
    Remove(Value),
    Delete,
}

impl TryFrom<Change> for ValidatedChange {
    type Error = ChangeError;

    fn try_from(change: Change) -> Result<Self, ChangeError> {
        Ok(match change {
            Change::Set { value, ttl } => Self::set(Value::json(&value)?, ttl)?,
            Change::Put(value) => Self::Put(Value::json(&value)?),
            Change::PutAll(values) => Self::PutAll(values.iter().map(Value::json).collect::<Result<_, _>>()?),
            Change::Increment(by) => Self::Increment(by),
            Change::Add(element) => Self::Add(Value::json(&element)?),
            Change::Remove(element) => Self::Remove(Value::json(&element)?),
            Change::Delete => Self::Delete,
        })
    }
}

impl ValidatedChange {
    pub(crate) fn set(value: Value, ttl: Option<Duration>) -> Result<Self, ChangeError> {
        match ttl {
            Some(ttl) if !(TTL_MIN..=TTL_MAX).contains(&ttl) => Err(ChangeError::Ttl),
            ttl => Ok(Self::Set(value, ttl.map(to_engine_duration))),
        }
    }

    /// Returns how this change to `key` would affect the size of the store.
    fn growth(&self, store: &Store, key: &Key) -> Growth {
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
            Self::Increment(_) => false,
            Self::Add(element) => store.contains(key, element),
            Self::Remove(_) | Self::Delete => true,
        };
        if fits { Growth::None } else { Growth::Data }
    }

    /// Returns the kind of entry to return to the caller after the write, if any.
    fn result_kind(&self) -> Option<Kind> {
        match self {
            Self::Set(..) => Some(Kind::Register),
            Self::Put(_) | Self::PutAll(_) => Some(Kind::MultiValue),
            Self::Increment(_) => Some(Kind::Counter),
            Self::Add(_) | Self::Remove(_) | Self::Delete => None,
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Set(_, None) => "set".to_owned(),
            Self::Set(_, Some(ttl)) => format!("set for {ttl}"),
            Self::Put(_) => "put".to_owned(),
            Self::PutAll(values) => format!("put {} values", values.len()),
            Self::Increment(by) => format!("add {by}"),
            Self::Add(_) => "add an element".to_owned(),
            Self::Remove(_) => "remove an element".to_owned(),
            Self::Delete => "delete".to_owned(),
        }
    }

    fn apply_to(self, engine: &mut Engine<Store>, key: &Key, now: Instant) -> Result<bool, WriteError> {
        match self {
            Self::Set(value, ttl) => engine.set(key, value, ttl, now).map(|()| true),
            Self::Put(value) => engine.put(key, value, None, now).map(|()| true),
            Self::PutAll(values) => engine.put_all(key, values, now).map(|()| true),
            Self::Increment(by) => engine.increment(key, by, None, now).map(|_| true),
            Self::Add(element) => engine.add(key, &element, None, now),
            Self::Remove(element) => engine.remove(key, &element, now),
            Self::Delete => Ok(engine.delete(key, now)),
        }
    }
}

/// Returns `true` if the outcome of a write depends on the stored data. A condition would be tested against a
/// missing value, and a removal affects only the writes that the node has already received.
fn depends_on_stored_data(change: &ValidatedChange, condition: &Condition) -> bool {
    *condition != Condition::Always || matches!(change, ValidatedChange::Delete | ValidatedChange::Remove(_))
}

/// Parses a key that a client may write.
pub(crate) fn parse_client_key(key: &str) -> Result<Key, ChangeError> {
    if key.starts_with(OWN_PREFIX) { Err(ChangeError::Own) } else { Ok(Key::new(key)?) }
}

pub(crate) fn to_store_value(value: &exact::Json) -> Result<Value, ChangeError> {
    Ok(Value::raw(&value.0)?)
}

/// Parses the API's form of a binary value.
pub(crate) fn parse_byte_list(value: &exact::Json) -> Result<Vec<u8>, &'static str> {
    serde_json::from_str(value.0.get()).map_err(|_| "a binary value must be a list of numbers from 0 to 255")
}

pub(crate) fn to_engine_duration(span: Duration) -> rumormill_core::Duration {
    rumormill_core::Duration::from_micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}

pub(crate) fn is_active_member(engine: &Engine<Store>) -> bool {
    let own = engine.members().status(engine.id());
    !engine.is_stopped() && own.is_none_or(Status::is_active)
}

fn trace_write(driver: &mut StoreDriver, key: &Key, what: String) {
    let at = driver.engine.state().unix(driver.now());
    driver.event_listener.record_trace_event(TraceEvent::Wrote { key: key.clone(), what }, at);
}
