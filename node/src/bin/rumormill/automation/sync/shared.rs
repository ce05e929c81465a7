//! The state machine and its clock, which the poller and the worker share.

use crate::support::runner::Supervisor;
use rumormill_agent::sync::SyncState;
use rumormill_core::Instant;
use rumormill_core::rollout::consumer::GRACE;
use std::cell::{Ref, RefCell};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The precision of the state machine's time limits.
const TICK: Duration = Duration::from_millis(500);

pub(super) struct SharedState {
    state: RefCell<SyncState>,
    started_at: std::time::Instant,
    input: Notify,
}

impl SharedState {
    pub(super) fn new(state: SyncState) -> Self {
        Self { state: RefCell::new(state), started_at: std::time::Instant::now(), input: Notify::new() }
    }

    pub(super) fn read(&self) -> Ref<'_, SyncState> {
        self.state.borrow()
    }

    /// Calls `change` with the state and the current time.
    pub(super) fn modify<T>(&self, change: impl FnOnce(&mut SyncState, Instant) -> T) -> T {
        let now = Instant::from_micros(self.started_at.elapsed().as_micros() as u64);
        change(&mut self.state.borrow_mut(), now)
    }

    pub(super) fn notify(&self) {
        self.input.notify_waiters();
    }

    /// Waits for a notification or for the next tick.
    pub(super) async fn tick(&self) {
        let _ = timeout(TICK, self.input.notified()).await;
        self.modify(SyncState::handle_time);
    }

    pub(super) fn stop(&self) {
        self.modify(SyncState::handle_stop);
        self.notify();
    }

    pub(super) async fn stopped(&self) {
        while !self.read().is_stopping() {
            self.input.notified().await;
        }
    }
}

impl Supervisor for SharedState {
    fn needs_output(&self) -> bool {
        self.read().is_staged()
    }

    fn allows_running_unlocked(&self) -> bool {
        true
    }

    async fn lock_overdue(&self) {
        sleep(Duration::from_micros(GRACE.as_micros())).await;
    }

    async fn command_overdue(&self) {
        while !self.modify(|state, now| state.must_cancel_step(now)) {
            self.tick().await;
        }
    }

    fn on_stop_signal(&self) {
        self.stop();
    }
}
