//! The guarantees of staged rollouts. The checkers compare the nodes' decisions with what the modelled services did,
//! and never trust a report.

pub(crate) mod record_checker;
pub(crate) mod soak;
pub(crate) mod deadline;
pub(crate) mod single_attempt;
mod overrides;
mod settling;
mod progress;
pub(crate) mod live_participants;

use super::Checker;
use crate::scenario::Scenario;

/// Returns the checkers of G1 to G8. Each of their messages starts with `G` and the number of the guarantee.
pub(super) fn rollout_checkers(scenario: &Scenario) -> Vec<Box<dyn Checker>> {
    if scenario.rollout_steps().next().is_none() {
        return Vec::new();
    }
    vec![
        Box::new(soak::SoakChecker::new(soak::Gate::Wave)),
        Box::new(soak::SoakChecker::new(soak::Gate::Commit)),
        Box::new(deadline::RolloutDeadlineChecker::for_scenario(scenario)),
        Box::new(single_attempt::SingleAttemptChecker::default()),
        Box::new(overrides::RolloutOverrideChecker::default()),
        Box::new(settling::RolloutSettlingChecker::new(scenario)),
        Box::new(progress::RolloutProgressChecker::new(scenario)),
        Box::new(live_participants::LiveParticipantsChecker::default()),
    ]
}
