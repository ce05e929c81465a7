//! A consumer's state machine and its clock, which the worker and the poller share.

use crate::support::runner::sleep_until_some;
use rumormill_core::Instant;
use std::time::Duration;
use tokio::sync::watch;

pub(crate) struct Shared<S> {
    state: watch::Sender<S>,
    started_at: tokio::time::Instant,
}

impl<S> Shared<S> {
    /// Starts the clock at [`Instant::ZERO`].
    pub(crate) fn new(state: S) -> Self {
        Self { state: watch::Sender::new(state), started_at: tokio::time::Instant::now() }
    }

    pub(crate) fn now(&self) -> Instant {
        Instant::from_micros(self.started_at.elapsed().as_micros() as u64)
    }

    pub(crate) fn read(&self) -> watch::Ref<'_, S> {
        self.state.borrow()
    }

    /// Calls `change` with the state and the current time.
    pub(crate) fn modify<T>(&self, change: impl FnOnce(&mut S, Instant) -> T) -> T {
        let mut result = None;
        self.state.send_modify(|state| result = Some(change(state, self.now())));
        result.expect("the channel calls the closure")
    }

    /// Waits for the next call of [`Self::modify`].
    pub(crate) async fn changed(&self) {
        let _ = self.state.subscribe().changed().await;
    }

    /// Waits for a time that depends on the state. If it has passed, the first poll completes.
    pub(crate) async fn sleep_until(&self, deadline: fn(&S) -> Option<Instant>) {
        let mut changes = self.state.subscribe();
        loop {
            let at = deadline(&changes.borrow_and_update());
            if at.is_some_and(|at| at <= self.now()) {
                return;
            }
            tokio::select! {
                () = sleep_until_some(at.map(|at| self.started_at + Duration::from_micros(at.as_micros()))) => {}
                _ = changes.changed() => {}
            }
        }
    }
}
