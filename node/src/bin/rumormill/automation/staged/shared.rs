//! The consumer's state machine and its clock, which the worker and the polling task share.

use crate::support::runner::sleep_until_some;
use rumormill_api::exact::EntryView;
use rumormill_core::Instant;
use rumormill_core::rollout::consumer::ConsumerState;
use std::time::Duration;
use tokio::sync::watch;

type State = ConsumerState<EntryView>;

#[derive(Clone)]
pub(super) struct SharedState {
    state: watch::Sender<State>,
    started_at: tokio::time::Instant,
}

impl SharedState {
    pub(super) fn new(needs_restore: bool) -> Self {
        let state = watch::Sender::new(State::new(needs_restore, Instant::ZERO));
        Self { state, started_at: tokio::time::Instant::now() }
    }

    pub(super) fn now(&self) -> Instant {
        Instant::from_micros(self.started_at.elapsed().as_micros() as u64)
    }

    pub(super) fn read(&self) -> watch::Ref<'_, State> {
        self.state.borrow()
    }

    /// Calls `change` with the state and the current time.
    pub(super) fn modify<T>(&self, change: impl FnOnce(&mut State, Instant) -> T) -> T {
        let mut result = None;
        self.state.send_modify(|state| result = Some(change(state, self.now())));
        result.expect("the channel calls the closure")
    }

    /// Waits for a time that depends on the state. If it has passed, the first poll completes.
    pub(super) async fn sleep_until(&self, deadline: fn(&State) -> Option<Instant>) {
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
