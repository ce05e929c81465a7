//! A model of `render --staged`, which polls its node and loads one key into the service with a command.

use super::environment::{Context, Timer};
use super::records::MachineEvent;
use crate::scenario::{RolloutRule, Symptom};
use rumormill_core::rollout::{self, Rejection, RolloutId};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Instant};

const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const STAGED_POLL_INTERVAL: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// An uncommitted value that a consumer has received.
#[derive(Debug, Clone)]
pub(crate) struct StagedValue {
    pub(crate) id: RolloutId,
    pub(crate) value: Value,
    /// The node's deadline, in simulated time.
    pub(crate) expires_at: Instant,
}

/// The file that a consumer writes.
#[derive(Debug, Clone, Default, PartialEq)]
struct Output {
    value: Option<Value>,
    /// The rollout, if the value is staged.
    rollout: Option<RolloutId>,
}

#[derive(Debug, Clone)]
pub(crate) struct Consumer {
    pub(crate) index: u32,
    pub(crate) key: Key,
    /// Whether the loaded value has shown its symptom.
    pub(crate) breaks_service: bool,
    command_duration: Duration,
    loaded_output: Output,
    /// The last stable value that was loaded, which is saved on the disk.
    saved_value: Option<Value>,
    start_count: u32,
    process: Option<Process>,
}

/// The memory of a running consumer.
#[derive(Debug, Clone, Default)]
struct Process {
    responded_at: Instant,
    stable_value: Option<Value>,
    staged_value: Option<StagedValue>,
    /// The output that the running command loads.
    pending_output: Option<Output>,
    /// The rollout that this process never applies again.
    failed_rollout: Option<RolloutId>,
    rejected_stable_value: Option<Value>,
}

impl Consumer {
    pub(crate) fn new(index: u32, key: Key, command_duration: Duration) -> Self {
        Self {
            index,
            key,
            breaks_service: false,
            command_duration,
            loaded_output: Output::default(),
            saved_value: None,
            start_count: 0,
            process: None,
        }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(crate) fn loaded_value(&self) -> Option<&Value> {
        self.loaded_output.value.as_ref()
    }

    pub(crate) fn loaded_rollout(&self) -> Option<RolloutId> {
        self.loaded_output.rollout
    }

    pub(crate) fn has_rejected(&self, value: &Value) -> bool {
        self.process.as_ref().is_some_and(|process| process.rejected_stable_value.as_ref() == Some(value))
    }

    /// Starts a new process, which first restores the stable output.
    pub(crate) fn start(&mut self, context: &mut Context<'_>) {
        self.start_count += 1;
        self.process = Some(Process::default());
        context
            .record(MachineEvent::ConsumerStarted { consumer: self.index, rollout: self.loaded_rollout() });
        self.reconcile(context);
        self.poll_after(Duration::ZERO, context);
    }

    pub(crate) fn stop(&mut self, context: &mut Context<'_>) {
        self.process = None;
        context.record(MachineEvent::ConsumerStopped { consumer: self.index });
    }

    pub(super) fn power_off(&mut self, context: &mut Context<'_>) {
        self.stop(context);
        self.load(Output::default(), context);
    }

    /// Restores the stable output before the service starts.
    pub(super) fn boot(&mut self, context: &mut Context<'_>) {
        self.load(Output { value: self.saved_value.clone(), rollout: None }, context);
        self.start(context);
    }

    pub(crate) fn poll_after(&self, delay: Duration, context: &mut Context<'_>) {
        context.set_timer(Timer::Poll { consumer: self.index }, delay);
    }

    /// Returns the content of the next request, or `None` if the consumer is not running.
    pub(crate) fn request(&self, polled_at: Instant) -> Option<rollout::Consumer> {
        let process = self.process.as_ref()?;
        Some(rollout::Consumer {
            number: u64::from(self.index) << 32 | u64::from(self.start_count),
            polled_at,
            applied: if process.pending_output.is_none() { self.loaded_rollout() } else { None },
            rejection: process
                .failed_rollout
                .map(|id| Rejection { id, output: "the value was not applied".into() }),
        })
    }

    pub(crate) fn on_response(
        &mut self,
        stable: Option<Value>,
        staged: Option<StagedValue>,
        context: &mut Context<'_>,
    ) {
        let Some(process) = &mut self.process else { return };
        let interval = if staged.is_some() { STAGED_POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
        process.responded_at = context.now;
        process.stable_value = stable;
        process.staged_value = staged;
        self.reconcile(context);
        self.poll_after(interval, context);
    }

    /// Keeps waiting for a paused node, until the request times out or the staged value expires.
    pub(crate) fn on_no_response(&mut self, context: &mut Context<'_>) {
        let Some(process) = &self.process else { return };
        let mut gives_up_at = process.responded_at + REQUEST_TIMEOUT;
        if let Some(staged) = &process.staged_value {
            gives_up_at = gives_up_at.min(staged.expires_at);
        }
        if context.now >= gives_up_at {
            self.on_request_failed(context);
        } else {
            self.poll_after(STAGED_POLL_INTERVAL.min(gives_up_at.since(context.now)), context);
        }
    }

    pub(crate) fn on_request_failed(&mut self, context: &mut Context<'_>) {
        let Some(process) = &mut self.process else { return };
        if let Some(staged) = process.staged_value.take() {
            process.failed_rollout = Some(staged.id);
        }
        self.reconcile(context);
        self.poll_after(IDLE_POLL_INTERVAL, context);
    }

    pub(crate) fn finish_command(&mut self, context: &mut Context<'_>) {
        let Some(process) = &mut self.process else { return };
        let Some(output) = process.pending_output.take() else { return };
        let defect = output.value.as_ref().and_then(|value| context.defect_of(value));
        let is_restore = output.value == self.saved_value;
        if is_restore || defect.is_none_or(|defect| defect.symptom != Symptom::Rejected) {
            if output.rollout.is_none() {
                self.saved_value.clone_from(&output.value);
            }
            self.load(output, context);
        } else if output.rollout.is_some() {
            process.failed_rollout = output.rollout;
        } else {
            process.rejected_stable_value = output.value;
        }
        self.reconcile(context);
    }

    /// Runs the command if the service must load another output.
    fn reconcile(&mut self, context: &mut Context<'_>) {
        let Some(process) = &mut self.process else { return };
        if process.pending_output.is_some() {
            return;
        }
        let output = process.desired_output(self.saved_value.as_ref());
        if output == self.loaded_output {
            return;
        }
        if output.value == self.saved_value
            && context.environment.omitted_rules.contains(&RolloutRule::Restore)
        {
            return;
        }
        // A commit leaves the file unchanged, and needs no command.
        let duration =
            if output.value == self.loaded_output.value { Duration::ZERO } else { self.command_duration };
        process.pending_output = Some(output);
        context.set_timer(Timer::CommandEnd { consumer: self.index }, duration);
    }

    fn load(&mut self, output: Output, context: &mut Context<'_>) {
        let consumer = self.index;
        if output.value != self.loaded_output.value {
            self.breaks_service = false;
            match output.value.as_ref().and_then(|value| context.defect_of(value)) {
                Some(defect) if defect.symptom != Symptom::Rejected => {
                    context.set_timer(Timer::Symptom { consumer }, defect.after_us)
                }
                _ => context.cancel_timer(Timer::Symptom { consumer }),
            }
        }
        context.record(MachineEvent::Loaded {
            consumer,
            value: output.value.clone(),
            rollout: output.rollout,
        });
        self.loaded_output = output;
    }
}

impl Process {
    fn desired_output(&self, saved_value: Option<&Value>) -> Output {
        if let Some(staged) = &self.staged_value
            && self.failed_rollout != Some(staged.id)
        {
            return Output { value: Some(staged.value.clone()), rollout: Some(staged.id) };
        }
        if self.stable_value.is_none() || self.stable_value == self.rejected_stable_value {
            return Output { value: saved_value.cloned(), rollout: None };
        }
        Output { value: self.stable_value.clone(), rollout: None }
    }
}
