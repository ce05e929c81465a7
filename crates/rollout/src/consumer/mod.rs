//! The decisions of a consumer, which `render`, `watch --exec` and the simulator share.
//!
//! A driver has two concurrent parts. Its *poller* sends [`ConsumerState::request`] to the node, and passes in the
//! responses. Its *worker* takes one [`Step`] at a time, runs the user's command, and reports the result. Between steps,
//! the worker follows ordinary changes. It can lag behind the poller by any number of responses.
//!
//! Nothing delays a restore by more than [`GRACE`]. The worker then kills its command, and ignores the locks of earlier ones.

#[cfg(test)]
mod tests;

use super::context::Rejection;
use super::plan::{OUTPUT_BYTES_MAX, RolloutId};
use alloc::string::String;
use rumormill_core::time::{Duration, Instant};

/// How long a command or a lock may delay an urgent step. A bad value can make a command hang.
pub const GRACE: Duration = Duration::from_secs(2);

/// Time without a response after which the node counts as lost. It normally responds within a second.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay after the first failure of a command, the same as in consul-template. It doubles with each further failure.
pub const RETRY_DELAY_MIN: Duration = Duration::from_millis(250);

/// Maximum delay after a failure of a command, the same as in consul-template.
pub const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// A value that the node stages. `V` is the driver's representation of values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer<V> {
    /// The rollout.
    pub id: RolloutId,
    /// The uncommitted value.
    pub value: V,
    /// The rollout's deadline, on the consumer's clock.
    pub expires_at: Instant,
    /// Whether the rollout replaces a broken value, with which the command may never finish.
    pub is_repair: bool,
}

/// The state that a consumer reports to its node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The rollout in the latest response.
    pub received: Option<RolloutId>,
    /// The rollout whose value the service uses.
    pub applied: Option<RolloutId>,
    /// The latest rollout that the consumer has failed.
    pub rejection: Option<Rejection>,
}

/// The node's response to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response<V> {
    /// The value that the node now stages.
    pub offer: Option<Offer<V>>,
    /// Whether the key now has the value of the rollout [`Request::received`].
    pub is_committed: bool,
}

/// When the poller must repeat a failed request, on a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reconnect {
    /// Only the connection may have failed, for example because its cluster key was removed.
    Immediately,
    /// The node is lost.
    AfterPause,
}

/// An instruction for the worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step<V> {
    /// Save the stable state, apply this value, and report the result.
    Stage(Offer<V>),
    /// Keep the staged value, and discard the saved state.
    Commit,
    /// Apply the latest stable values, or else the saved state, and report the result.
    Restore {
        /// Why the staged value has ended. `None` for a retry, and after a restart.
        reason: Option<String>,
    },
}

/// The state machine of one consumer process.
#[derive(Debug, Clone)]
pub struct ConsumerState<V> {
    phase: Phase,
    /// The rollout in the latest response.
    received: Option<RolloutId>,
    /// When `received` last changed.
    received_at: Instant,
    /// The offer of `received`, unless the consumer has failed it.
    offer: Option<Offer<V>>,
    rejection: Option<Rejection>,
    last_response_at: Instant,
    is_connected: bool,
    /// The backoff after the latest run with stable values. It is zero unless that run failed.
    retry_delay: Duration,
    /// Whether the latest staged value was a repair, and the stable values have not changed during its restore.
    is_stable_value_broken: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    Stable,
    /// The worker has taken the current offer.
    Applying,
    /// The service uses the current offer.
    Applied,
    CommitDue,
    RestoreDue {
        due_at: Instant,
        reason: Option<String>,
    },
    Restoring {
        due_at: Instant,
    },
}

impl<V: Clone> ConsumerState<V> {
    /// Creates the state of a new process. `needs_restore` is `true` if an earlier one may have left a staged value in use.
    pub fn new(needs_restore: bool, now: Instant) -> Self {
        Self {
            phase: if needs_restore {
                Phase::RestoreDue { due_at: now, reason: None }
            } else {
                Phase::Stable
            },
            received: None,
            received_at: now,
            offer: None,
            rejection: None,
            last_response_at: now,
            is_connected: false,
            retry_delay: Duration::ZERO,
            is_stable_value_broken: false,
        }
    }

    /// Returns the content of the next request.
    pub fn request(&self) -> Request {
        Request {
            received: self.received,
            applied: if self.phase == Phase::Applied { self.received } else { None },
            rejection: self.rejection.clone(),
        }
    }

    /// Handles the node's response to the latest request.
    pub fn handle_response(&mut self, response: Response<V>, now: Instant) {
        self.is_connected = true;
        self.last_response_at = now;
        let received = response.offer.as_ref().map(|offer| offer.id);
        if received == self.received {
            return;
        }
        if response.is_committed && self.phase == Phase::Applied {
            self.phase = Phase::CommitDue;
        } else {
            self.end_staging("the node withdrew the staged value", now);
        }
        self.received = received;
        self.received_at = now;
        // A node that has lost its start marks can offer a failed rollout again.
        let rejected = self.rejection.as_ref().map(|rejection| rejection.id);
        self.offer = response.offer.filter(|offer| Some(offer.id) != rejected);
    }

    /// Handles a failed request. Two consecutive failures fail the offer.
    pub fn handle_request_failure(&mut self, error: &str, now: Instant) -> Reconnect {
        if self.is_connected {
            self.is_connected = false;
            return Reconnect::Immediately;
        }
        self.fail_offer(&alloc::format!("the consumer lost its node: {error}"), now);
        Reconnect::AfterPause
    }

    /// Returns when the poller must call [`Self::handle_timeout`].
    pub fn deadline(&self) -> Option<Instant> {
        let offer = self.offer.as_ref()?;
        Some(offer.expires_at.min(self.last_response_at + RESPONSE_TIMEOUT))
    }

    /// Fails the offer if it has expired, or if the node is unresponsive.
    pub fn handle_timeout(&mut self, now: Instant) {
        let Some(offer) = &self.offer else { return };
        if now >= offer.expires_at {
            self.fail_offer("the deadline expired", now);
        } else if now >= self.last_response_at + RESPONSE_TIMEOUT {
            self.fail_offer("the consumer lost its node: the request timed out", now);
        }
    }

    /// Prepares the exit of the process, after the poller has stopped. At most one more step is then due.
    pub fn handle_stop(&mut self, now: Instant) {
        self.fail_offer("the consumer is stopping", now);
        self.skip_backoff(now);
    }

    /// Returns the time from which [`Self::next_step`] returns a step.
    pub fn next_step_at(&self) -> Option<Instant> {
        match self.phase {
            _ if self.can_stage() => Some(self.received_at),
            Phase::CommitDue => Some(self.received_at),
            Phase::RestoreDue { due_at, .. } => Some(due_at),
            _ => None,
        }
    }

    /// Takes the step that is due. The worker must not be running a command.
    pub fn next_step(&mut self, now: Instant) -> Option<Step<V>> {
        if self.can_stage() {
            self.phase = Phase::Applying;
            self.retry_delay = Duration::ZERO;
            self.is_stable_value_broken = self.offer.as_ref().is_some_and(|offer| offer.is_repair);
            return self.offer.clone().map(Step::Stage);
        }
        match &mut self.phase {
            Phase::CommitDue => {
                self.phase = Phase::Stable;
                Some(Step::Commit)
            }
            Phase::RestoreDue { due_at, reason } if *due_at <= now => {
                let reason = reason.take();
                self.phase = Phase::Restoring { due_at: *due_at };
                Some(Step::Restore { reason })
            }
            _ => None,
        }
    }

    /// Records that the service is up to date with the worker's latest step.
    pub fn handle_success(&mut self) {
        match self.phase {
            Phase::Applying => self.phase = Phase::Applied,
            Phase::Stable | Phase::Restoring { .. } => {
                self.phase = Phase::Stable;
                self.retry_delay = Duration::ZERO;
            }
            Phase::Applied | Phase::CommitDue | Phase::RestoreDue { .. } => {}
        }
    }

    /// Records that the worker has failed to update the service. Returns the delay until the retry, or `None` if a step
    /// is due instead. A staged value is never retried.
    pub fn handle_failure(&mut self, error: &str, now: Instant) -> Option<Duration> {
        match self.phase {
            Phase::Applying | Phase::Applied => {
                self.fail_offer(error, now);
                None
            }
            Phase::Stable => Some(self.back_off()),
            Phase::Restoring { .. } => {
                let delay = self.back_off();
                self.phase = Phase::RestoreDue { due_at: now + delay, reason: None };
                Some(delay)
            }
            Phase::CommitDue | Phase::RestoreDue { .. } => None,
        }
    }

    /// Makes the retry of a failed restore due. The worker calls this when it has new stable values.
    pub fn skip_backoff(&mut self, now: Instant) {
        if let Phase::RestoreDue { due_at, .. } = &mut self.phase {
            *due_at = now.min(*due_at);
        }
    }

    /// Returns `true` if the worker is restoring the value that a repair had replaced. Its command may never finish.
    pub fn is_restoring_broken_value(&self) -> bool {
        self.is_stable_value_broken && matches!(self.phase, Phase::Restoring { .. })
    }

    /// Records that the stable values have changed while a command runs. The restore of a broken value then starts again.
    ///
    /// That happens only once, so that frequent changes cannot keep a slow command from finishing.
    pub fn handle_stable_change(&mut self, now: Instant) {
        if self.is_restoring_broken_value() {
            self.is_stable_value_broken = false;
            self.phase = Phase::RestoreDue { due_at: now, reason: None };
        }
    }

    /// Returns when the worker must kill its running command, because that delays an urgent step.
    pub fn kill_command_at(&self) -> Option<Instant> {
        let is_offer_urgent = self.offer.as_ref().is_some_and(|offer| offer.is_repair || self.is_failing());
        match self.phase {
            Phase::RestoreDue { .. } => Some(self.next_step_at()? + GRACE),
            _ if is_offer_urgent && !self.is_staged() => Some(self.received_at + GRACE),
            _ => None,
        }
    }

    /// Returns when the worker must stop waiting for the processes of an earlier command. One of them may be the service.
    pub fn break_lock_at(&self) -> Option<Instant> {
        match self.phase {
            Phase::Restoring { due_at } => Some(due_at + GRACE),
            _ if self.offer.is_some() => Some(self.received_at + GRACE),
            _ => None,
        }
    }

    /// Returns `true` if the worker has taken the current offer.
    pub fn is_staged(&self) -> bool {
        matches!(self.phase, Phase::Applying | Phase::Applied)
    }

    /// Returns `true` from the end of an uncommitted value until a restore succeeds or another value is staged.
    pub fn needs_restore(&self) -> bool {
        matches!(self.phase, Phase::RestoreDue { .. } | Phase::Restoring { .. })
    }

    fn can_stage(&self) -> bool {
        match self.phase {
            Phase::Stable => self.offer.is_some(),
            // If the stable value is broken, its restore never succeeds, and the offer may be the remedy.
            Phase::RestoreDue { .. } => self.offer.is_some() && self.is_failing(),
            _ => false,
        }
    }

    fn is_failing(&self) -> bool {
        !self.retry_delay.is_zero()
    }

    fn back_off(&mut self) -> Duration {
        self.retry_delay = (self.retry_delay * 2).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        self.retry_delay
    }

    /// Fails the current offer, whether or not the worker has taken it.
    fn fail_offer(&mut self, reason: &str, now: Instant) {
        let Some(offer) = self.offer.take() else { return };
        let reason = &reason[..reason.floor_char_boundary(OUTPUT_BYTES_MAX)];
        self.rejection = Some(Rejection { id: offer.id, output: reason.into() });
        self.end_staging(reason, now);
    }

    fn end_staging(&mut self, reason: &str, now: Instant) {
        if self.is_staged() {
            self.phase = Phase::RestoreDue { due_at: now, reason: Some(reason.into()) };
        }
    }
}
