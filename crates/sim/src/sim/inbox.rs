//! Input queues of paused and slow processes. Queued inputs of all kinds are handled in arrival order.

use super::{FailureKind, Observation, Sim};
use crate::act_error::ActError;
use crate::host::QueuedInput;
use crate::queue::Scheduled;
use rumormill_core::event::{DropReason, TraceEvent};
use rumormill_core::{Duration, Input, Tuning};

impl Sim {
    pub(super) fn queue_input(&mut self, node: u32, waiting: QueuedInput) {
        let host = &mut self.hosts[node];
        if host.engine.is_none() {
            return;
        }
        let due = host.queue_input(waiting, self.now);
        if !host.paused {
            self.queue.push(due, Scheduled::Inbox { node });
        }
    }

    /// Handles all queued inputs of a node that are due.
    pub(super) fn handle_due_inputs(&mut self, node: u32) {
        if self.hosts[node].shares_cpu {
            return self.add_to_cpu_run_queue(node);
        }
        while let Some(waiting) = self.hosts[node].take_due_input(self.now) {
            self.handle_queued_input(node, waiting);
        }
    }

    pub(super) fn handle_queued_input(&mut self, node: u32, waiting: QueuedInput) {
        match waiting {
            QueuedInput::Dialed { link } => {
                self.hosts[node].queued_dial_count -= 1;
                self.accept_dial(node, link);
            }
            QueuedInput::Frame(flight, link) => {
                let at = flight.link;
                let end = flight.receiving_end;
                let bytes = flight.frame.len();
                self.connections.drain_receive_buffer(at, end, bytes, self.now, &mut self.queue);
                self.receive_frame(flight, link);
            }
            QueuedInput::Input(input) => {
                if matches!(input, Input::Timeout) {
                    self.hosts[node].is_timeout_input_queued = false;
                }
                self.handle_input(node, input);
            }
            QueuedInput::Tune(tuning) => self.apply_tuning(node, tuning),
        }
    }

    /// Discards the queued inputs of a node that has stopped.
    pub(super) fn discard_queued_inputs(&mut self, node: u32) {
        let host = &mut self.hosts[node];
        host.queued_dial_count = 0;
        for (_, waiting) in core::mem::take(&mut host.inbox) {
            match waiting {
                QueuedInput::Dialed { link } => {
                    self.connections.respond_to_dial(link, None, self.now, &mut self.queue)
                }
                QueuedInput::Frame(flight, _) => self.record_lost_frame(&flight, DropReason::Gone),
                QueuedInput::Input(_) | QueuedInput::Tune(_) => {}
            }
        }
    }

    pub(super) fn tune_after_queued_input(&mut self, node: u32, tuning: Tuning) {
        if self.hosts[node].handles_input_immediately() {
            self.apply_tuning(node, tuning);
        } else {
            self.queue_input(node, QueuedInput::Tune(tuning));
        }
    }

    pub(super) fn pause(&mut self, node: u32) -> Result<(), ActError> {
        self.engine_mut(node)?;
        self.hosts[node].paused = true;
        self.record_trace_event(node, TraceEvent::Paused);
        self.observe_failure(FailureKind::Pause, node);
        Ok(())
    }

    pub(super) fn resume(&mut self, node: u32) -> Result<(), ActError> {
        let host = &mut self.hosts[node];
        if !core::mem::take(&mut host.paused) {
            return Err(ActError::NotPaused(node));
        }
        for (due, _) in &host.inbox {
            self.queue.push((*due).max(self.now), Scheduled::Inbox { node });
        }
        self.record_trace_event(node, TraceEvent::Resumed);
        self.observe(|_| Some(Observation::Resumed { node }));
        Ok(())
    }

    /// Sets the processing delay of a node. Inputs that are already queued keep their due times and their
    /// order.
    pub(super) fn set_input_delay(&mut self, node: u32, delay_us: Duration) {
        self.hosts[node].input_delay = delay_us;
        self.record_trace_event(node, TraceEvent::Slowed { delay_us });
    }

    pub(super) fn set_clock_offset(&mut self, node: u32, skew_us: i64) {
        self.hosts[node].clock.set_offset(skew_us, self.now);
        self.on_clock_changed(node);
    }

    pub(super) fn set_clock_drift(&mut self, node: u32, ppm: i32) {
        self.hosts[node].clock.set_drift(ppm, self.now);
        self.on_clock_changed(node);
    }

    fn on_clock_changed(&mut self, node: u32) {
        let (ahead_us, drift_ppm) = self.hosts[node].clock.offset_us_and_drift_ppm(self.now);
        self.record_trace_event(node, TraceEvent::ClockSet { ahead_us, drift_ppm });
        self.schedule_engine_timer(node);
        self.schedule_rollout_timer(node);
    }
}
