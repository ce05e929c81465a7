//! Checks that a node closes a link that silently drops its probes, even if the peer is reachable in another way.

use super::{CheckContext, Checker, Property};

pub(super) struct DeadLinkChecker;

impl Checker for DeadLinkChecker {
    fn property(&self) -> Property {
        Property::DeadLinks
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let Some((disturbed_at, bounds)) = context.fault_history.convergence_deadlines(context.sim) else {
            return Ok(());
        };
        for end in context.sim.dead_link_ends() {
            let waited = context.sim.now().since(end.probed_at.max(disturbed_at));
            if waited >= bounds.members || context.assumes_deadlines_passed {
                let node = context.sim.node(end.node).id;
                let peer = context.sim.node(end.peer).id;
                return Err(format!("{node} has kept a dead link to {peer} for {waited}"));
            }
        }
        Ok(())
    }
}
