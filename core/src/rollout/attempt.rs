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
    Staging(Trial),
    Ended,
}

/// The state of a participant whose consumers have the value.
#[derive(Debug, Clone)]
pub(super) struct Trial {
    /// The numbers of the consumers at the start.
    consumers: Vec<u64>,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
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
pub(super) enum Step {
    SaveMark,
    Start,
    Pass,
    Fail { cause: Cause, output: String },
}

impl Step {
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
    ) -> Option<Step> {
        let plan = &status.plan;
        let service = machine.service(&plan.service, &plan.key);
        let is_ready = service.health.is_ok() && !service.consumers.is_empty();
        match self {
            // A node without a data directory has no marks, but can receive its own report from a peer.
            Self::NotStarted if machine.mark(plan.id) == Mark::Saved || status.reports.contains_key(node) => {
                Some(Step::fail(Cause::Restart, ""))
            }
            Self::NotStarted if is_ready && is_service_free && status.is_in_current_wave(node) => {
                *self = Self::SavingMark;
                Some(Step::SaveMark)
            }
            Self::SavingMark => match machine.mark(plan.id) {
                Mark::Saved if is_ready => {
                    let consumers = service.consumers.iter().map(|consumer| consumer.number).collect();
                    *self = Self::Staging(Trial { consumers, phase: Phase::Applying });
                    Some(Step::Start)
                }
                Mark::Failed(reason) => Some(Step::fail(Cause::Disk, &reason)),
                Mark::Saved | Mark::Absent => None,
            },
            Self::Staging(trial) => {
                trial.failure(plan, &service).or_else(|| trial.advance(plan, &service, now))
            }
            Self::NotStarted | Self::Ended => None,
        }
    }

    /// Returns `true` if no other rollout may use the service.
    pub(super) fn occupies_service(&self) -> bool {
        matches!(self, Self::SavingMark | Self::Staging(_))
    }

    /// Returns the consumers that must use the value, if it is staged.
    pub(super) fn consumers(&self) -> Option<&[u64]> {
        match self {
            Self::Staging(trial) => Some(&trial.consumers),
            _ => None,
        }
    }
}

impl Trial {
    fn failure(&self, plan: &Plan, service: &ServiceState) -> Option<Step> {
        let mut rejections = service.consumers.iter().filter_map(|consumer| consumer.rejection.as_ref());
        if let Some(rejection) = rejections.find(|rejection| rejection.id == plan.id) {
            return Some(Step::fail(Cause::Command, &rejection.output));
        }
        if let Err(output) = &service.health {
            return Some(Step::fail(Cause::Check, output));
        }
        let have_changed = service.consumers.iter().map(|consumer| &consumer.number).ne(&self.consumers);
        let has_withdrawn = self.phase != Phase::Applying && !is_confirmed(plan, service);
        if have_changed || has_withdrawn {
            return Some(Step::fail(Cause::Consumer, ""));
        }
        None
    }

    fn advance(&mut self, plan: &Plan, service: &ServiceState, now: Instant) -> Option<Step> {
        let has_checks = service.checks.covers_all_instances || plan.allows_unchecked;
        match self.phase {
            Phase::Applying if is_confirmed(plan, service) => {
                self.phase = Phase::Soaking { until: now + plan.soak };
            }
            Phase::Soaking { until } if has_checks && service.checks.passed_since >= Some(until) => {
                self.phase = Phase::Reconfirming { since: now };
            }
            Phase::Reconfirming { since }
                if service.consumers.iter().all(|consumer| consumer.polled_at > since) =>
            {
                self.phase = Phase::Passed;
                return Some(Step::Pass);
            }
            _ => {}
        }
        None
    }
}

fn is_confirmed(plan: &Plan, service: &ServiceState) -> bool {
    service.consumers.iter().all(|consumer| consumer.applied == Some(plan.id))
}
