//! Checks that all nodes detect a stopped member in time. No node may list the member as active once
//! `Bounds::members` has passed since the member stopped, or since the last fault if that is later.

use super::{Checker, Property, View};

pub(super) struct Dead;

impl Checker for Dead {
    fn property(&self) -> Property {
        Property::Dead
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        if !view.is_due(|bounds| bounds.members) {
            return Ok(());
        }
        for node in view.sim.iter() {
            let Some(engine) = node.engine else { continue };
            for dead in view.sim.iter().filter(|other| !other.up) {
                if let Some(status) = engine.members().status(dead.id).filter(|status| status.is_active()) {
                    return Err(format!("{} is not running, but {} lists it as {status}", dead.id, node.id));
                }
            }
        }
        Ok(())
    }
}
