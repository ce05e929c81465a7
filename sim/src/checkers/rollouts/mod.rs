//! The guarantees of staged rollouts. The checkers compare the nodes' decisions with what the modelled services did,
//! and never trust a report.

mod soak;
mod deadline;
mod single_attempt;
mod overrides;
mod settling;
mod progress;

use super::Checker;
use crate::scenario::ExtendedScenario;

/// Returns the checkers of G1 to G7. Each of their messages starts with `G` and the number of the guarantee.
pub(super) fn checkers(scenario: &ExtendedScenario) -> Vec<Box<dyn Checker>> {
    if scenario.rollout_steps().next().is_none() {
        return Vec::new();
    }
    vec![
        Box::new(soak::Soak::default()),
        Box::new(deadline::Deadline::new(scenario)),
        Box::new(single_attempt::SingleAttempt::default()),
        Box::new(overrides::Overrides::default()),
        Box::new(settling::Settling::new(scenario)),
        Box::new(progress::Progress::new(scenario)),
    ]
}
