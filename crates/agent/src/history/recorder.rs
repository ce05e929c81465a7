//! The history of one node, as its store and its agent see it.

use super::journal::HistoryBatch;
use super::state::HistoryState;
use super::{annotate, changes, receipts};
use rumormill_core::engine::SyncState;
use rumormill_core::store::{Key, KeyRange, Kind, Receipt, Recorder, RegisterChange, SentDelta};
use rumormill_core::{Engine, Instant, Store};
use std::convert::Infallible;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Returns the engine's time of the current input.
pub(crate) type ReadClock = Box<dyn Fn() -> Instant + Send + Sync + RefUnwindSafe>;

/// The history of one node. The agent records and reads it, and the driver's threads save it.
pub(crate) struct History {
    state: Mutex<HistoryState>,
    clock: ReadClock,
    /// History time minus the engine's time.
    ahead_of_engine_us: i64,
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("History").finish_non_exhaustive()
    }
}

/// The values of a history's metrics.
#[derive(Debug, Clone, Copy)]
pub struct HistoryStats {
    /// The estimated memory use.
    pub memory_bytes: u64,
    /// The earliest recorded time, in microseconds since the Unix epoch.
    pub recorded_since_us: u64,
    /// Number of keys whose earlier versions were all evicted.
    pub evicted_keys: u64,
}

impl History {
    /// Wraps a state whose latest time is the engine's time `now`.
    pub(super) fn new(state: HistoryState, clock: ReadClock, now: Instant) -> Self {
        let shift_us = state.coverage.now().as_micros().wrapping_sub(now.as_micros()).cast_signed();
        Self { state: Mutex::new(state), clock, ahead_of_engine_us: shift_us }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, HistoryState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the state, advanced to the current time. Only the agent may call this, and not while the
    /// engine handles an input.
    pub(crate) fn lock_and_advance(&self) -> MutexGuard<'_, HistoryState> {
        let mut state = self.lock();
        state.coverage.advance(self.now());
        state.expire_if_due();
        state
    }

    fn now(&self) -> Instant {
        self.history_time((self.clock)())
    }

    fn history_time(&self, engine_time: Instant) -> Instant {
        Instant::from_micros(engine_time.as_micros().saturating_add_signed(self.ahead_of_engine_us))
    }

    /// Attributes the following local writes to the access token called `name`.
    pub(crate) fn set_author_token(&self, name: Option<Arc<str>>) {
        self.lock().author_token = name;
    }

    pub(crate) fn stats(&self) -> HistoryStats {
        let state = self.lock();
        let since_us = state.coverage.recorded_since_us();
        HistoryStats {
            memory_bytes: state.table.memory_bytes() as u64,
            recorded_since_us: since_us,
            evicted_keys: state.evicted_keys,
        }
    }

    /// Does the work that is due between two inputs of `engine`: starts recording after the first sync, expires
    /// versions, and deletes purged values that have lost a conflict. Returns `true` if the engine may have new outputs.
    pub(crate) fn maintain(&self, engine: &mut Engine<Store>) -> bool {
        let mut state = self.lock_and_advance();
        if engine.sync_status().state != SyncState::Synced {
            return false;
        }
        if !state.coverage.is_recording() {
            state.start_recording();
        }
        let conflicts = std::mem::take(&mut state.keys_with_purged_conflicts);
        drop(state);
        for key in &conflicts {
            let purged = self.purged_conflict_loser_ids(engine.state(), key);
            delete_conflict_losers(engine, key, &purged, (self.clock)());
        }
        !conflicts.is_empty()
    }

    /// Returns the IDs of the values of `key` that have lost a conflict and that a mark covers.
    fn purged_conflict_loser_ids(&self, store: &Store, key: &Key) -> Vec<u64> {
        let state = self.lock();
        let (writes, winner) = store.register_writes(key);
        let losers = writes.iter().filter(|write| write.value.is_some() && Some(write.id) != winner);
        losers.filter(|write| state.is_purged(key.as_str(), write)).map(|write| write.id).collect()
    }

    /// Takes the records to save with the store's next commit. `is_last` is set for the commit of a shutdown.
    pub(crate) fn take_unsaved_batch(&self, is_last: bool) -> HistoryBatch {
        self.lock_and_advance().take_unsaved_batch(is_last)
    }
}

/// Deletes the values with the given IDs from the register `key`, unless reads return them.
pub(super) fn delete_conflict_losers(engine: &mut Engine<Store>, key: &Key, ids: &[u64], now: Instant) {
    if ids.is_empty() || engine.is_stopped() {
        return;
    }
    let Ok(()) = engine.write(now, |store| Ok::<_, Infallible>(((), store.delete_losers(key, ids, now))));
}

impl Recorder for History {
    fn on_change(&self, change: &RegisterChange<'_>) {
        changes::on_change(&mut self.lock(), change);
    }

    fn on_unrecorded_create(&self, key: &str, kind: Kind, now_us: u64) {
        self.lock().record_unversioned_change(key, kind, true, now_us);
    }

    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64) {
        self.lock().record_unversioned_change(key, kind, false, now_us);
    }

    fn on_receipt(&self, receipt: &Receipt<'_>) {
        receipts::on_receipt(&mut self.lock(), receipt);
    }

    fn on_clock_step(&self, unix: Instant, now: Instant) {
        let mut state = self.lock();
        state.coverage.on_clock_step(unix.as_micros(), self.history_time(now));
        state.is_coverage_unsaved = true;
    }

    fn notes(&self, delta: &SentDelta<'_>) -> Vec<u8> {
        annotate::encode_delta_notes(&self.lock(), delta, self.now())
    }

    fn on_notes(&self, notes: &[u8]) {
        receipts::on_delta_notes(&mut self.lock(), notes, self.now());
    }

    fn on_listing(&self, range: KeyRange<'_>, now_us: u64) {
        changes::record_unseen_deletes(&mut self.lock(), range, now_us);
    }
}
