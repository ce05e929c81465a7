//! A model of `render --staged`, which polls its node and loads one key into the service with a command.

use super::environment::{MachineContext, Timer};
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
struct ConsumerOutput {
    value: Option<Value>,
    /// The rollout, if the value is staged.
    staged_by: Option<RolloutId>,
}

#[derive(Debug, Clone)]
pub(crate) struct Consumer {
    pub(crate) index: u32,
    pub(crate) key: Key,
    /// Whether the loaded value has shown its symptom.
    pub(crate) has_broken_service: bool,
    reload_duration: Duration,
    loaded_output: ConsumerOutput,
    /// The last stable value that was loaded, which is saved on the disk.
    saved_stable_value: Option<Value>,
    start_count: u32,
    process: Option<ConsumerProcess>,
}

/// The memory of a running consumer.
#[derive(Debug, Clone, Default)]
struct ConsumerProcess {
    last_poll_response_at: Instant,
    stable_value: Option<Value>,
    staged_value: Option<StagedValue>,
    /// The output that the running command loads.
    output_being_loaded: Option<ConsumerOutput>,
    /// The rollout that this process never applies again.
    failed_rollout: Option<RolloutId>,
    rejected_stable_value: Option<Value>,
}

impl Consumer {
    pub(crate) fn new(index: u32, key: Key, reload_duration: Duration) -> Self {
        Self {
            index,
            key,
            has_broken_service: false,
            reload_duration,
            loaded_output: ConsumerOutput::default(),
            saved_stable_value: None,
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
        self.loaded_output.staged_by
    }

    pub(crate) fn has_rejected(&self, value: &Value) -> bool {
        self.process.as_ref().is_some_and(|process| process.rejected_stable_value.as_ref() == Some(value))
    }

    /// Starts a new process, which first restores the stable output.
    pub(crate) fn start(&mut self, context: &mut MachineContext<'_>) {
        self.start_count += 1;
        self.process = Some(ConsumerProcess::default());
        context
            .record(MachineEvent::ConsumerStarted { consumer: self.index, rollout: self.loaded_rollout() });
        self.reload_if_output_changed(context);
        self.poll_after(Duration::ZERO, context);
    }

    pub(crate) fn stop(&mut self, context: &mut MachineContext<'_>) {
        self.process = None;
        context.record(MachineEvent::ConsumerStopped { consumer: self.index });
    }

    pub(super) fn power_off(&mut self, context: &mut MachineContext<'_>) {
        self.stop(context);
        self.load_into_service(ConsumerOutput::default(), context);
    }

    /// Restores the stable output before the service starts.
    pub(super) fn boot(&mut self, context: &mut MachineContext<'_>) {
        self.load_into_service(
            ConsumerOutput { value: self.saved_stable_value.clone(), staged_by: None },
            context,
        );
        self.start(context);
    }

    pub(crate) fn poll_after(&self, delay: Duration, context: &mut MachineContext<'_>) {
        context.set_timer(Timer::Poll { consumer: self.index }, delay);
    }

    /// Returns the content of the next request, or `None` if the consumer is not running.
    pub(crate) fn next_poll_request(&self, polled_at: Instant) -> Option<rollout::Consumer> {
        let process = self.process.as_ref()?;
        Some(rollout::Consumer {
            number: u64::from(self.index) << 32 | u64::from(self.start_count),
            polled_at,
            applied: if process.output_being_loaded.is_none() { self.loaded_rollout() } else { None },
            rejection: process
                .failed_rollout
                .map(|id| Rejection { id, output: "the value was not applied".into() }),
        })
    }

    pub(crate) fn on_poll_response(
        &mut self,
        stable: Option<Value>,
        staged: Option<StagedValue>,
        context: &mut MachineContext<'_>,
    ) {
        let Some(process) = &mut self.process else { return };
        let interval = if staged.is_some() { STAGED_POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
        process.last_poll_response_at = context.now;
        process.stable_value = stable;
        process.staged_value = staged;
        self.reload_if_output_changed(context);
        self.poll_after(interval, context);
    }

    /// Keeps waiting for a paused node, until the request times out or the staged value expires.
    pub(crate) fn on_poll_unanswered(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &self.process else { return };
        let mut gives_up_at = process.last_poll_response_at + REQUEST_TIMEOUT;
        if let Some(staged) = &process.staged_value {
            gives_up_at = gives_up_at.min(staged.expires_at);
        }
        if context.now >= gives_up_at {
            self.on_poll_failed(context);
        } else {
            self.poll_after(STAGED_POLL_INTERVAL.min(gives_up_at.since(context.now)), context);
        }
    }

    pub(crate) fn on_poll_failed(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        if let Some(staged) = process.staged_value.take() {
            process.failed_rollout = Some(staged.id);
        }
        self.reload_if_output_changed(context);
        self.poll_after(IDLE_POLL_INTERVAL, context);
    }

    pub(crate) fn finish_reload(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        let Some(output) = process.output_being_loaded.take() else { return };
        let defect = output.value.as_ref().and_then(|value| context.defect_of(value));
        let is_restore = output.value == self.saved_stable_value;
        if is_restore || defect.is_none_or(|defect| defect.symptom != Symptom::Rejected) {
            if output.staged_by.is_none() {
                self.saved_stable_value.clone_from(&output.value);
            }
            self.load_into_service(output, context);
        } else if output.staged_by.is_some() {
            process.failed_rollout = output.staged_by;
        } else {
            process.rejected_stable_value = output.value;
        }
        self.reload_if_output_changed(context);
    }

    /// Runs the command if the service must load another output.
    fn reload_if_output_changed(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        if process.output_being_loaded.is_some() {
            return;
        }
        let output = process.desired_output(self.saved_stable_value.as_ref());
        if output == self.loaded_output {
            return;
        }
        if output.value == self.saved_stable_value
            && context.environment.omitted_rules.contains(&RolloutRule::Restore)
        {
            return;
        }
        // A commit leaves the file unchanged, and needs no command.
        let duration =
            if output.value == self.loaded_output.value { Duration::ZERO } else { self.reload_duration };
        process.output_being_loaded = Some(output);
        context.set_timer(Timer::CommandEnd { consumer: self.index }, duration);
    }

    fn load_into_service(&mut self, output: ConsumerOutput, context: &mut MachineContext<'_>) {
        let consumer = self.index;
        if output.value != self.loaded_output.value {
            self.has_broken_service = false;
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
            rollout: output.staged_by,
        });
        self.loaded_output = output;
    }
}

impl ConsumerProcess {
    fn desired_output(&self, saved_value: Option<&Value>) -> ConsumerOutput {
        if let Some(staged) = &self.staged_value
            && self.failed_rollout != Some(staged.id)
        {
            return ConsumerOutput { value: Some(staged.value.clone()), staged_by: Some(staged.id) };
        }
        if self.stable_value.is_none() || self.stable_value == self.rejected_stable_value {
            return ConsumerOutput { value: saved_value.cloned(), staged_by: None };
        }
        ConsumerOutput { value: self.stable_value.clone(), staged_by: None }
    }
}
