//! The earlier names of methods, which released programs use.

use crate::engine::Engine;
use crate::membership::{Member, Status};
use crate::state::{Merged, State};
use crate::store::{Delta, Key, Store, Value, WriteError};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

#[cfg_attr(not(semver_checks), doc(hidden))]
impl<S: State> Engine<S> {
    /// Forwards to [`has_pending_data`](Self::has_pending_data).
    pub fn owes_payload(&self) -> bool {
        self.has_pending_data()
    }

    /// Forwards to [`unreplicated_keys`](Self::unreplicated_keys).
    pub fn left_behind(&self) -> u64 {
        self.unreplicated_keys()
    }

    /// Forwards to [`request_status`](Self::request_status).
    pub fn survey(&mut self, count: u32, now: Instant) {
        self.request_status(count, now);
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Engine<Store> {
    /// Forwards to [`set_multi_value`](Self::set_multi_value).
    pub fn put(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<(), WriteError> {
        self.set_multi_value(key, value, ttl, now)
    }

    /// Forwards to [`set_concurrent_values`](Self::set_concurrent_values).
    pub fn put_all(&mut self, key: &Key, values: Vec<Value>, now: Instant) -> Result<(), WriteError> {
        self.set_concurrent_values(key, values, now)
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Store {
    /// Forwards to [`set_multi_value`](Self::set_multi_value).
    pub fn put(
        &mut self,
        key: &Key,
        value: Value,
        ttl: Option<Duration>,
        now: Instant,
    ) -> Result<Merged<Delta>, WriteError> {
        self.set_multi_value(key, value, ttl, now)
    }

    /// Forwards to [`set_concurrent_values`](Self::set_concurrent_values).
    pub fn put_all(
        &mut self,
        key: &Key,
        values: Vec<Value>,
        now: Instant,
    ) -> Result<Merged<Delta>, WriteError> {
        self.set_concurrent_values(key, values, now)
    }

    /// Forwards to [`restored_value_count`](Self::restored_value_count).
    pub fn mended(&self) -> u64 {
        self.restored_value_count()
    }

    /// Forwards to [`tombstone_count`](Self::tombstone_count).
    pub fn deletes(&self) -> usize {
        self.tombstone_count()
    }

    /// Forwards to [`defer_expiry`](Self::defer_expiry).
    pub fn doubt_ends(&mut self, now: Instant) {
        self.defer_expiry(now);
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Member {
    /// Forwards to [`merged`](Self::merged).
    pub fn joined(&self, other: &Self) -> Self {
        self.merged(other)
    }

    /// Forwards to [`precedence`](Self::precedence).
    pub fn standing(&self) -> impl Ord + use<'_> {
        self.precedence()
    }
}

#[cfg_attr(not(semver_checks), doc(hidden))]
impl Status {
    /// Forwards to [`is_inactive`](Self::is_inactive).
    pub fn is_gone(self) -> bool {
        self.is_inactive()
    }
}
