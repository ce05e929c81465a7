//! Write operations of an engine that replicates a [`Store`].
//!
//! Each operation is applied locally and then broadcast, or fails without any effect. A value with a TTL
//! expires unless it is written again.

use super::Engine;
use crate::store::{Key, Merged, Store, Value, WriteError};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use core::convert::Infallible;

impl Engine<Store> {
    /// Sets a register.
    pub fn set(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(), WriteError> {
        self.write(now, |store| store.set(key, value, ttl, now).map(with_unit_result))
    }

    /// Writes to a multi-value register, replacing all values that this node has seen in it.
    pub fn set_multi_value(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(), WriteError> {
        self.write(now, |store| store.set_multi_value(key, value, ttl, now).map(with_unit_result))
    }

    /// Writes several values to a multi-value register, as if they were concurrent writes.
    pub fn set_concurrent_values(
        &mut self,
        key: &Key,
        values: Vec<Value>,
        now: Instant,
    ) -> Result<(), WriteError> {
        self.write(now, |store| store.set_concurrent_values(key, values, now).map(with_unit_result))
    }

    /// Adds to a counter and returns its new value on this node.
    pub fn increment(
        &mut self,
        key: &Key,
        by: i64,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<i64, WriteError> {
        self.write(now, |store| store.increment(key, by, ttl, now))
    }

    /// Adds an element to a set. Returns `false` if it was already present.
    pub fn add(
        &mut self,
        key: &Key,
        element: &Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<bool, WriteError> {
        self.write(now, |store| store.add(key, element, ttl, now))
    }

    /// Removes an element from a set. Returns `false` if it was not present.
    pub fn remove(&mut self, key: &Key, element: &Value, now: Instant) -> Result<bool, WriteError> {
        self.write(now, |store| store.remove(key, element, now))
    }

    /// Deletes all values of a key. Returns `false` if the key had none.
    pub fn delete(&mut self, key: &Key, now: Instant) -> bool {
        let deleted = self.write(now, |store| Ok::<_, Infallible>(store.delete(key, now)));
        deleted.unwrap_or_else(|never| match never {})
    }

    /// Starts to record [facts](crate::store::Fact), and keeps the latest `capacity` of them. Read them with
    /// [`Store::facts_after`].
    pub fn record_facts(&mut self, capacity: usize, now: Instant) {
        self.state.start_recording_facts(capacity, now);
    }

    /// Passes the current wall-clock time to the engine.
    ///
    /// Subsequent writes are timestamped with it. Timers keep using the monotonic `now`, so setting the
    /// system clock does not affect them.
    pub fn set_unix(&mut self, unix: Instant, now: Instant) {
        self.state.set_wall_clock(unix, now);
    }
}

fn with_unit_result(written: Merged) -> ((), Merged) {
    ((), written)
}
