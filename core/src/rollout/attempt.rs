//! One participant's attempt to run the value of a live plan.

use super::machine::{Machine, Mark, ServiceState};
use super::plan::{Cause, Plan};
use super::status::Status;
use crate::id::NodeId;
use crate::time::Instant;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Debug, Clone)]
pub(super) enum Attempt {
    NotStarted,
    SavingMark,
    Staging(StagedValueTrial),
    Ended,
}

/// The state of a participant whose consumers have the value.
#[derive(Debug, Clone)]
pub(super) struct StagedValueTrial {
    /// The numbers of the consumers at the start.
    initial_consumer_ids: Vec<u64>,
    phase: TrialPhase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrialPhase {
    Applying,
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
pub(super) enum AttemptStep {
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
    /// Advances the attempt of `node`. `is_service_free` is `false` while the service runs another rollout.
    pub(super) fn advance(
        &mut self,
        node: &NodeId,
        status: &Status,
        is_service_free: bool,
        machine: &dyn Machine,
        now: Instant,
    ) -> Option<AttemptStep> {
        let plan = &status.plan;
        let service = machine.service_state(&plan.service, &plan.key);
        let is_ready = service.health.is_ok() && !service.consumers.is_empty();
        match self {
            // A node without a data directory has no marks, but can receive its own report from a peer.
            Self::NotStarted
                if machine.start_mark(plan.id) == Mark::Saved || status.reports.contains_key(node) =>
            {
                Some(AttemptStep::fail(Cause::Restart, ""))
            }
            Self::NotStarted if is_ready && is_service_free && status.is_in_current_wave(node) => {
                *self = Self::SavingMark;
                Some(AttemptStep::SaveMark)
            }
            Self::SavingMark => match machine.start_mark(plan.id) {
                Mark::Saved if is_ready => {
                    let consumers = service.consumers.iter().map(|consumer| consumer.number).collect();
                    *self = Self::Staging(StagedValueTrial {
                        initial_consumer_ids: consumers,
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
    pub(super) fn occupies_service(&self) -> bool {
        matches!(self, Self::SavingMark | Self::Staging(_))
    }

    /// Returns the consumers that must use the value, if it is staged.
    pub(super) fn staged_consumer_ids(&self) -> Option<&[u64]> {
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
        if let Err(output) = &service.health {
            return Some(AttemptStep::fail(Cause::Check, output));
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
        match self.phase {
            TrialPhase::Applying if have_all_consumers_applied(plan, service) => {
                self.phase = TrialPhase::Soaking { until: now + plan.soak };
            }
            TrialPhase::Soaking { until } if has_checks && service.checks.passed_since >= Some(until) => {
                self.phase = TrialPhase::Reconfirming { since: now };
            }
            TrialPhase::Reconfirming { since }
                if service.consumers.iter().all(|consumer| consumer.polled_at > since) =>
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
