//! Checks that all nodes detect a stopped member in time. No node may list the member as active once
//! `Bounds::members` has passed since the member stopped, or since the last fault if that is later.

use super::{CheckContext, Checker, Property};

pub(super) struct FailureDetectionChecker;

impl Checker for FailureDetectionChecker {
    fn property(&self) -> Property {
        Property::Dead
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.has_deadline_passed(|bounds| bounds.members) {
            return Ok(());
        }
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            for dead in context.sim.iter().filter(|other| !other.up) {
                if let Some(status) = engine.members().status(dead.id).filter(|status| status.is_active()) {
                    return Err(format!("{} is not running, but {} lists it as {status}", dead.id, node.id));
                }
            }
        }
        Ok(())
    }
}
