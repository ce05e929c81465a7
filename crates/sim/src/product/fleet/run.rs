//! The phases of a run: a deployment under random conditions, and its end after those have passed.

use super::checks::{Checker, is_on_trial, version};
use super::operations::Operator;
use crate::product::operator::Outcome;
use crate::product::site::Flaw;
use crate::product::support::{BUNDLE, key};
use rumormill_core::Duration;

const DISTURBED_SECONDS: u32 = 60;

/// The time within which the deployment must then end, in seconds.
const END_SECONDS_MAX: u32 = 900;

/// The time for which the state of an ended deployment must last, in seconds. It exceeds the delay of a retry.
const QUIET_SECONDS: u32 = 25;

/// The number of stalls that the operator resumes.
const RESUMES_MAX: usize = 2;

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut operator = Operator::new(seed, is_verbose);
    let mut checker = Checker::default();
    for _ in 0..DISTURBED_SECONDS {
        operator.disturb();
        operator.run_one_second(&mut checker);
    }
    operator.set_template_key();
    operator.cluster.deploy_observer.claim_counts.clear();
    operator.run_to_end(&mut checker);
    Outcome { counts: operator.counts, trace_hash: operator.cluster.trace_hash }
}

impl Operator {
    fn run_one_second(&mut self, checker: &mut Checker) {
        self.boot_due_machines();
        self.cluster.run(Duration::from_secs(1));
        checker.check(self);
    }

    fn run_to_end(&mut self, checker: &mut Checker) {
        let mut quiet_seconds = 0;
        for _ in 0..END_SECONDS_MAX {
            self.end_maintenance();
            self.run_one_second(checker);
            let Some(end) = self.end() else {
                quiet_seconds = 0;
                continue;
            };
            quiet_seconds += 1;
            if quiet_seconds < QUIET_SECONDS {
                continue;
            }
            if end != "stalled" || self.resume_count == RESUMES_MAX {
                return self.count(end);
            }
            self.resume_stall();
            quiet_seconds = 0;
        }
        panic!("the deployment does not end: {:?}", self.cluster.agent(0).deployment(&key(BUNDLE)));
    }

    /// Returns the way in which the deployment has ended, or `None` if it continues.
    fn end(&self) -> Option<&'static str> {
        if !self.is_calm() || self.machines.iter().any(|node| is_on_trial(*node, self)) {
            return None;
        }
        let view = self.cluster.agent(0).deployment(&key(BUNDLE));
        let version = version(self);
        // Each machine has its trial, including those that were broken all along. A failed check switches no files.
        let has_reached_all = match self.plan.flaw {
            Some(Flaw::Check) => view.admission.is_none(),
            _ => version.trials_by_node.len() == self.machines.len(),
        };
        if view.halt.is_some() {
            Some("halted")
        } else if view.is_stalled() {
            Some("stalled")
        } else if !has_reached_all {
            None
        } else if version.accepted_on.len() == self.machines.len() {
            Some("passed everywhere")
        } else {
            Some("tried everywhere")
        }
    }
}
