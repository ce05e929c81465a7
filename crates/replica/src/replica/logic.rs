//! Connects the engine of a replica to the tasks that wait for it.

#[cfg(feature = "dashboard")]
use super::recorder::Recorder;
use crate::driver::{DialErrors, Logic};
use rumormill_core::engine::SyncState;
use rumormill_core::identity::GuardedEngine;
use rumormill_core::{Engine, Event, Input, Instant, Output, State};
use tokio::sync::watch;

/// A [`State`] that can move to the task of a replica. Every such state implements this trait automatically.
pub trait SendState: State<Digest: Send, Delta: Send> + Send + 'static {}

impl<S: State<Digest: Send, Delta: Send> + Send + 'static> SendState for S {}

pub(crate) struct ReplicaLogic<S: State> {
    pub(super) guarded: GuardedEngine<S>,
    pub(super) state_changes: watch::Sender<()>,
    pub(super) member_changes: watch::Sender<()>,
    pub(super) is_synced: watch::Sender<bool>,
    #[cfg(feature = "dashboard")]
    pub(super) recorder: Recorder<S>,
}

impl<S: State> ReplicaLogic<S> {
    /// Reports the change that the latest input or write has made, if any.
    #[cfg_attr(
        not(feature = "dashboard"),
        expect(unused_variables, reason = "only the dashboard needs the details")
    )]
    pub(super) fn report_change(&mut self, now: Instant) {
        let Some(change) = self.guarded.take_change() else { return };
        self.state_changes.send_replace(());
        #[cfg(feature = "dashboard")]
        self.recorder.on_change(change, now);
    }
}

impl<S: SendState> Logic for ReplicaLogic<S> {
    type State = S;

    fn engine(&self) -> &Engine<S> {
        &self.guarded.engine
    }

    fn engine_mut(&mut self, _now: Instant) -> &mut Engine<S> {
        &mut self.guarded.engine
    }

    fn handle(&mut self, input: Input, now: Instant) {
        self.guarded.handle(input, now);
        self.report_change(now);
    }

    fn poll(&mut self, now: Instant) -> Option<Output> {
        self.guarded.poll(now)
    }

    fn on_idle(&mut self, dial_errors: &DialErrors) {
        let is_engine_synced = self.engine().sync_status().state == SyncState::Synced;
        self.is_synced.send_if_modified(|was_synced| {
            // A restored engine stops waiting for its peers, but one that has rejected it probably has newer data.
            let is_synced = is_engine_synced && (*was_synced || dial_errors.rejection().is_none());
            std::mem::replace(was_synced, is_synced) != is_synced
        });
    }

    fn deadline(&self) -> Option<Instant> {
        self.engine().deadline()
    }

    #[cfg_attr(
        not(feature = "dashboard"),
        expect(unused_variables, reason = "only the dashboard needs the time")
    )]
    fn on_event(&mut self, event: Event, now: Instant) {
        match event {
            Event::Member { .. } => self.member_changes.send_replace(()),
            // A state can report changes that its version does not show, such as an expiry.
            Event::Changed { .. } => self.state_changes.send_replace(()),
            _ => {}
        }
        #[cfg(feature = "dashboard")]
        self.recorder.on_event(event, &mut self.guarded.engine, now);
    }
}
