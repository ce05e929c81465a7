//! The facts that a node's process knows about its machine, and supplies to the rollout state machine.
//!
//! To omit a rule of the protocol, the agent supplies false facts. The state machine has no switches.

use super::environment::MachineContext;
use super::records::MachineEvent;
use crate::scenario::RolloutRule;
use rumormill_core::ordered::Map;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Generation, Instant, NodeId, Store};
use rumormill_rollout::{self as rollout, CheckLog, Checks, Mark, RolloutId, Rollouts, ServiceState};

/// A node drops a consumer after this time without a request.
const CONSUMER_TIMEOUT: Duration = Duration::from_secs(10);

/// The part of a node's memory that concerns rollouts. All times are on the node's clock.
#[derive(Debug, Clone, Default)]
pub(crate) struct RolloutAgent {
    pub(crate) rollouts: Rollouts,
    /// The rollout that was staged after the last decision.
    pub(crate) staged_id: Option<RolloutId>,
    /// The start marks that are being saved, or that could not be saved.
    pub(crate) unsaved_start_marks: Vec<RolloutId>,
    /// The connected consumers by their numbers.
    consumer_sessions: Map<u64, ConsumerSession>,
    running_check: Option<HealthCheckRun>,
    check_log: CheckLog,
    consecutive_failures: u32,
    is_healthy: bool,
}

#[derive(Debug, Clone)]
struct ConsumerSession {
    consumer_index: u32,
    key: Key,
    last_request: rollout::Consumer,
}

#[derive(Debug, Clone, Copy)]
struct HealthCheckRun {
    started_at: Instant,
    has_passed: bool,
}

impl RolloutAgent {
    pub(crate) fn on_consumer_poll(&mut self, consumer: u32, key: Key, last_request: rollout::Consumer) {
        self.consumer_sessions
            .insert(last_request.number, ConsumerSession { consumer_index: consumer, key, last_request });
    }

    /// Drops a consumer that has closed its connection.
    pub(crate) fn disconnect(&mut self, consumer: u32) {
        self.consumer_sessions.retain(|_, session| session.consumer_index != consumer);
    }

    pub(crate) fn expire_sessions(&mut self, now: Instant) {
        self.consumer_sessions.retain(|_, session| now < session.last_request.polled_at + CONSUMER_TIMEOUT);
    }

    pub(crate) fn connected_consumers(&self, key: &Key) -> Vec<u32> {
        self.sessions_of(key).map(|session| session.consumer_index).collect()
    }

    pub(crate) fn start_health_check(&mut self, has_passed: bool, started_at: Instant) {
        self.running_check.get_or_insert(HealthCheckRun { started_at, has_passed }).has_passed &= has_passed;
    }

    /// Records the running check. Only consecutive failures make the service unhealthy.
    pub(crate) fn finish_health_check(&mut self, context: &mut MachineContext<'_>) {
        let Some(check) = self.running_check.take() else { return };
        if check.has_passed {
            self.check_log.record_pass(check.started_at);
            self.consecutive_failures = 0;
            self.is_healthy = true;
            return;
        }
        let threshold = context.environment.service.failures;
        context.record(MachineEvent::CheckFailed { started_at: check.started_at, threshold });
        self.check_log.record_failure("the service did not respond", threshold, check.started_at);
        self.consecutive_failures += 1;
        if self.consecutive_failures >= threshold {
            self.is_healthy = false;
        }
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.is_healthy
    }

    fn sessions_of(&self, key: &Key) -> impl Iterator<Item = &ConsumerSession> {
        self.consumer_sessions.values().filter(move |session| session.key == *key)
    }
}

/// The input of one decision.
pub(crate) struct LocalFacts<'a> {
    pub(crate) engine: &'a Engine<Store>,
    pub(crate) agent: &'a RolloutAgent,
    pub(crate) saved_start_marks: &'a [RolloutId],
    pub(crate) fails_to_save_start_marks: bool,
    pub(crate) omitted_rules: &'a [RolloutRule],
    pub(crate) now: Instant,
}

impl rollout::RolloutContext for LocalFacts<'_> {
    fn service_state(&self, _service: &str, key: &Key) -> ServiceState {
        let mut state = ServiceState {
            health: if self.agent.is_healthy() { Ok(()) } else { Err("the health check failed".into()) },
            checks: Checks {
                covers_all_instances: true,
                passed_since: self.agent.check_log.passed_since(),
                failed: self.agent.check_log.failed().cloned(),
            },
            consumers: self.agent.sessions_of(key).map(|session| session.last_request.clone()).collect(),
        };
        if self.omitted_rules.contains(&RolloutRule::FreshCheck) {
            state.checks.passed_since = Some(self.now);
        }
        if self.omitted_rules.contains(&RolloutRule::Confirmation) {
            for consumer in &mut state.consumers {
                consumer.applied = self.agent.staged_id;
                consumer.rejection = None;
            }
        }
        if self.omitted_rules.contains(&RolloutRule::AccumulatedFailures) && self.agent.is_healthy() {
            state.checks.failed = None;
        }
        if self.omitted_rules.contains(&RolloutRule::WarmUp)
            && !self.agent.is_healthy()
            && let Some(failed) = &mut state.checks.failed
        {
            failed.since = self.now + rollout::DEADLINE_MAX;
        }
        state
    }

    fn running_generation(&self, node: &NodeId) -> Option<Generation> {
        // A node that skips an unreachable participant does not wait for it either.
        let waiting_rules = [RolloutRule::LiveParticipants, RolloutRule::NoSkipping];
        if waiting_rules.iter().any(|rule| self.omitted_rules.contains(rule)) {
            return Some(Generation::default());
        }
        rollout::running_generation(self.engine, node)
    }

    fn is_revoked(&self, _token_id: &str) -> bool {
        // Simulated operators use no tokens.
        false
    }

    fn start_mark(&self, id: RolloutId) -> Mark {
        if self.saved_start_marks.contains(&id) {
            Mark::Saved
        } else if self.fails_to_save_start_marks && self.agent.unsaved_start_marks.contains(&id) {
            Mark::Failed("no space left on device".into())
        } else {
            Mark::Absent
        }
    }
}
