//! One participant's attempt to run the value of a live plan.

use crate::context::{Mark, RolloutContext, ServiceState};
use crate::plan::{Cause, Plan};
use crate::status::Status;
use alloc::string::String;
use alloc::vec::Vec;
use rumormill_core::id::NodeId;
use rumormill_core::time::{Duration, Instant};

/// Maximum duration of the default warm-up. It bounds the outage that a command causes by waiting for a broken service.
pub const DEFAULT_WARM_UP_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
pub(crate) enum Attempt {
    NotStarted,
    SavingMark,
    Staging(StagedValueTrial),
    Ended,
}

/// The state of a participant whose consumers have the value.
#[derive(Debug, Clone)]
pub(crate) struct StagedValueTrial {
    /// The numbers of the consumers at the start.
    initial_consumer_ids: Vec<u64>,
    /// Checks that start before this time may fail.
    warm_up_ends_at: Instant,
    was_unhealthy_at_start: bool,
    phase: TrialPhase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrialPhase {
    Applying,
    /// The consumers have confirmed the value, and the warm-up has not ended.
    WarmingUp,
    Soaking {
        until: Instant,
    },
    /// The checks had passed at this time. A consumer that has restored the old value unnoticed would make that
    /// meaningless, so each one must confirm again.
    Reconfirming {
        since: Instant,
    },
    Passed,
}

/// A step of an attempt that the driver or the cluster must learn of.
pub(crate) enum AttemptStep {
    SaveMark,
    Start,
    Pass,
    Fail { cause: Cause, output: String },
}

impl AttemptStep {
    fn fail(cause: Cause, output: &str) -> Self {
        Self::Fail { cause, output: output.into() }
    }
}

impl Attempt {
    /// Advances the attempt of `node`. `may_start` returns `false` while the node must not stage the value.
    pub(crate) fn advance(
        &mut self,
        node: &NodeId,
        status: &Status,
        may_start: impl Fn() -> bool,
        context: &dyn RolloutContext,
        now: Instant,
    ) -> Option<AttemptStep> {
        let plan = &status.plan;
        let service = context.service_state(&plan.service, &plan.key);
        let is_health_acceptable = service.health.is_ok() || plan.options.repairs;
        let is_ready = is_health_acceptable && !service.consumers.is_empty();
        match self {
            // A node without a data directory has no marks, but can receive its own report from a peer.
            Self::NotStarted
                if context.start_mark(plan.id) == Mark::Saved || status.reports.contains_key(node) =>
            {
                Some(AttemptStep::fail(Cause::Restart, ""))
            }
            Self::NotStarted if is_ready && status.is_in_current_wave(node) && may_start() => {
                *self = Self::SavingMark;
                Some(AttemptStep::SaveMark)
            }
            Self::SavingMark => match context.start_mark(plan.id) {
                Mark::Saved if is_ready && may_start() => {
                    let consumers = service.consumers.iter().map(|consumer| consumer.number).collect();
                    *self = Self::Staging(StagedValueTrial {
                        initial_consumer_ids: consumers,
                        warm_up_ends_at: now + plan.options.warm_up.unwrap_or(DEFAULT_WARM_UP_MAX),
                        was_unhealthy_at_start: service.health.is_err(),
                        phase: TrialPhase::Applying,
                    });
                    Some(AttemptStep::Start)
                }
                Mark::Failed(reason) => Some(AttemptStep::fail(Cause::Disk, &reason)),
                Mark::Saved | Mark::Absent => None,
            },
            Self::Staging(trial) => {
                trial.detect_failure(plan, &service).or_else(|| trial.advance(plan, &service, now))
            }
            Self::NotStarted | Self::Ended => None,
        }
    }

    /// Returns `true` if no other rollout may use the service.
    pub(crate) fn occupies_service(&self) -> bool {
        matches!(self, Self::SavingMark | Self::Staging(_))
    }

    /// Returns the consumers that must use the value, if it is staged.
    pub(crate) fn staged_consumer_ids(&self) -> Option<&[u64]> {
        match self {
            Self::Staging(trial) => Some(&trial.initial_consumer_ids),
            _ => None,
        }
    }
}

impl StagedValueTrial {
    fn detect_failure(&self, plan: &Plan, service: &ServiceState) -> Option<AttemptStep> {
        let mut rejections = service.consumers.iter().filter_map(|consumer| consumer.rejection.as_ref());
        if let Some(rejection) = rejections.find(|rejection| rejection.id == plan.id) {
            return Some(AttemptStep::fail(Cause::Command, &rejection.output));
        }
        if let Some(failed) = &service.checks.failed
            && failed.since >= self.warm_up_ends_at
        {
            let mut output = failed.output.clone();
            if self.phase == TrialPhase::Applying {
                output +=
                    "\nthe command was still running after the warm-up; if it needs longer, use --warm-up";
            }
            return Some(AttemptStep::fail(Cause::Check, &output));
        }
        let have_changed =
            service.consumers.iter().map(|consumer| &consumer.number).ne(&self.initial_consumer_ids);
        let has_withdrawn = self.phase != TrialPhase::Applying && !have_all_consumers_applied(plan, service);
        if have_changed || has_withdrawn {
            return Some(AttemptStep::fail(Cause::Consumer, ""));
        }
        None
    }

    fn advance(&mut self, plan: &Plan, service: &ServiceState, now: Instant) -> Option<AttemptStep> {
        let has_checks = service.checks.covers_all_instances || plan.allows_unchecked;
        if self.phase == TrialPhase::Applying && have_all_consumers_applied(plan, service) {
            self.phase = TrialPhase::WarmingUp;
        }
        let is_healthy = service.health.is_ok();
        match self.phase {
            TrialPhase::WarmingUp => {
                let awaits_repair = self.was_unhealthy_at_start && !is_healthy;
                if plan.options.warm_up.is_none() && !awaits_repair {
                    self.warm_up_ends_at = self.warm_up_ends_at.min(now);
                }
                if now >= self.warm_up_ends_at {
                    self.phase = TrialPhase::Soaking { until: now + plan.soak };
                }
            }
            TrialPhase::Soaking { until }
                if is_healthy && has_checks && service.checks.passed_since >= Some(until) =>
            {
                self.phase = TrialPhase::Reconfirming { since: now };
            }
            TrialPhase::Reconfirming { since }
                if is_healthy && service.consumers.iter().all(|consumer| consumer.polled_at > since) =>
            {
                self.phase = TrialPhase::Passed;
                return Some(AttemptStep::Pass);
            }
            _ => {}
        }
        None
    }
}

fn have_all_consumers_applied(plan: &Plan, service: &ServiceState) -> bool {
    service.consumers.iter().all(|consumer| consumer.applied == Some(plan.id))
}
