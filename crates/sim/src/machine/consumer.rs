//! The driver of a simulated `render --staged`, which polls its node and loads one key into the service with a command.
//!
//! [`ConsumerState`] makes the decisions, as it does in the binary. Only the files and the command are modelled.

use super::environment::MachineContext;
use super::records::MachineEvent;
use crate::queue::Timer;
use crate::scenario::{RolloutRule, Symptom};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Instant};
use rumormill_rollout::consumer::{ConsumerState, Reconnect, Response, Step};
use rumormill_rollout::{self as rollout, RolloutId};

const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const STAGED_POLL_INTERVAL: Duration = Duration::from_millis(250);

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
    /// The end of the latest restart of the service.
    pub(crate) restart_ends_at: Instant,
    reload_duration: Duration,
    loaded_output: ConsumerOutput,
    /// The last stable value that was loaded, which is saved on the disk.
    saved_stable_value: Option<Value>,
    start_count: u32,
    process: Option<ConsumerProcess>,
}

/// The memory of a running consumer.
#[derive(Debug, Clone)]
struct ConsumerProcess {
    state: ConsumerState<Value>,
    stable_value: Option<Value>,
    /// The output that the running command loads.
    output_being_loaded: Option<ConsumerOutput>,
    rejected_stable_value: Option<Value>,
}

impl Consumer {
    pub(crate) fn new(index: u32, key: Key, reload_duration: Duration) -> Self {
        Self {
            index,
            key,
            has_broken_service: false,
            restart_ends_at: Instant::ZERO,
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

    pub(crate) fn received_rollout(&self) -> Option<RolloutId> {
        self.process.as_ref()?.state.request().received
    }

    pub(crate) fn has_rejected(&self, value: &Value) -> bool {
        self.process.as_ref().is_some_and(|process| process.rejected_stable_value.as_ref() == Some(value))
    }

    /// Starts a new process, which first restores the stable output.
    pub(crate) fn start(&mut self, context: &mut MachineContext<'_>) {
        self.start_count += 1;
        self.process = Some(ConsumerProcess {
            state: ConsumerState::new(self.loaded_rollout().is_some(), context.now),
            stable_value: None,
            output_being_loaded: None,
            rejected_stable_value: None,
        });
        context
            .record(MachineEvent::ConsumerStarted { consumer: self.index, rollout: self.loaded_rollout() });
        self.advance(context);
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
        let request = self.process.as_ref()?.state.request();
        Some(rollout::Consumer {
            number: u64::from(self.index) << 32 | u64::from(self.start_count),
            polled_at,
            applied: request.applied,
            rejection: request.rejection,
        })
    }

    pub(crate) fn on_poll_response(
        &mut self,
        stable: Option<Value>,
        response: Response<Value>,
        context: &mut MachineContext<'_>,
    ) {
        let Some(process) = &mut self.process else { return };
        let interval = if response.offer.is_some() { STAGED_POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
        if process.stable_value != stable {
            process.stable_value = stable;
            process.state.skip_backoff(context.now);
        }
        process.state.handle_response(response, context.now);
        self.advance(context);
        self.poll_after(interval, context);
    }

    /// Keeps waiting for a paused node.
    pub(crate) fn on_poll_unanswered(&self, context: &mut MachineContext<'_>) {
        self.poll_after(STAGED_POLL_INTERVAL, context);
    }

    pub(crate) fn on_poll_failed(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        let pause = match process.state.handle_request_failure("the node is unavailable", context.now) {
            Reconnect::Immediately => Duration::ZERO,
            Reconnect::AfterPause => IDLE_POLL_INTERVAL,
        };
        self.advance(context);
        self.poll_after(pause, context);
    }

    pub(crate) fn finish_reload(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        let Some(output) = process.output_being_loaded.take() else { return };
        let is_saved = output.value == self.saved_stable_value;
        if !is_saved && output.value.as_ref().is_some_and(|value| is_rejected(value, context)) {
            process.state.handle_failure("the value was not applied", context.now);
            if output.staged_by.is_none() {
                process.rejected_stable_value = output.value;
            }
        } else {
            process.state.handle_success();
            if output.staged_by.is_none() {
                self.saved_stable_value.clone_from(&output.value);
            }
            self.load_into_service(output, context);
        }
        self.advance(context);
    }

    /// Performs the work that is due, and sets the timer for the next.
    pub(crate) fn advance(&mut self, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        process.state.handle_timeout(context.now);
        let is_overdue = process.state.kill_command_at().is_some_and(|at| at <= context.now);
        if is_overdue && process.output_being_loaded.is_some() {
            process.output_being_loaded = None;
            process.state.handle_failure("the command was killed", context.now);
        }
        if process.output_being_loaded.is_none()
            && let Some(output) = self.next_output(context)
        {
            self.start_reload(output, context);
        }
        let timer = Timer::ConsumerDeadline { consumer: self.index };
        match self.process.as_ref().and_then(ConsumerProcess::deadline) {
            Some(at) => context.set_timer(timer, at.since(context.now)),
            None => context.cancel_timer(timer),
        }
    }

    /// Takes the next step, and returns the output that the service must load.
    fn next_output(&mut self, context: &mut MachineContext<'_>) -> Option<ConsumerOutput> {
        let process = self.process.as_mut()?;
        let was_restore_due = process.state.needs_restore();
        let value = match process.state.next_step(context.now) {
            Some(Step::Stage(offer)) => {
                if was_restore_due && offer.is_repair {
                    context
                        .record(MachineEvent::RestoreInterrupted { consumer: self.index, repair: offer.id });
                }
                return Some(ConsumerOutput { value: Some(offer.value), staged_by: Some(offer.id) });
            }
            Some(Step::Commit) => self.loaded_output.value.clone(),
            Some(Step::Restore { .. })
                if context.environment.omitted_rules.contains(&RolloutRule::Restore) =>
            {
                process.state.handle_success();
                return None;
            }
            Some(Step::Restore { .. }) => match &process.stable_value {
                Some(value) if !is_rejected(value, context) => Some(value.clone()),
                _ => self.saved_stable_value.clone(),
            },
            None if process.has_new_stable_value(self.saved_stable_value.as_ref()) => {
                process.stable_value.clone()
            }
            None => return None,
        };
        Some(ConsumerOutput { value, staged_by: None })
    }

    fn start_reload(&mut self, output: ConsumerOutput, context: &mut MachineContext<'_>) {
        let Some(process) = &mut self.process else { return };
        // A commit leaves the file unchanged, and needs no command.
        let needs_command = output.value != self.loaded_output.value;
        let duration = if needs_command { self.reload_duration } else { Duration::ZERO };
        let service = context.environment.service;
        if needs_command && service.restarts && self.loaded_output.value.is_some() {
            self.restart_ends_at = context.now + duration + service.startup_us;
        }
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
    /// Returns `true` if an ordinary change of the key is waiting to be loaded.
    fn has_new_stable_value(&self, saved_value: Option<&Value>) -> bool {
        if self.state.is_staged() || self.state.needs_restore() || self.stable_value.is_none() {
            return false;
        }
        self.stable_value.as_ref() != saved_value && self.stable_value != self.rejected_stable_value
    }

    fn deadline(&self) -> Option<Instant> {
        let worker_deadline = match self.output_being_loaded {
            Some(_) => self.state.kill_command_at(),
            None => self.state.next_step_at(),
        };
        worker_deadline.into_iter().chain(self.state.deadline()).min()
    }
}

fn is_rejected(value: &Value, context: &MachineContext<'_>) -> bool {
    context.defect_of(value).is_some_and(|defect| defect.symptom == Symptom::Rejected)
}
