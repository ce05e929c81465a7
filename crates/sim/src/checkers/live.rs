//! Checks that all running nodes consider each other active within a bounded time after the last disturbance.
//! If the network still loses frames, a false positive can occur at any time, but it must be corrected within
//! a bounded time.

use super::{CheckContext, Checker, Property};
use rumormill_core::Instant;
use std::collections::BTreeMap;

/// For each pair of node indices (observer, member), the time since which the observer has wrongly considered
/// the running member inactive.
#[derive(Default)]
pub(super) struct LiveMemberChecker(BTreeMap<(u32, u32), Instant>);

impl Checker for LiveMemberChecker {
    fn property(&self) -> Property {
        Property::Live
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.has_deadline_passed(|bounds| bounds.members) {
            self.0.clear();
            return Ok(());
        }
        let now = context.sim.now();
        let up = || context.sim.iter().filter(|node| node.up);
        for node in up() {
            for other in up() {
                let pair = (node.index, other.index);
                let held = node.engine.and_then(|engine| engine.members().status(other.id));
                if held.is_some_and(|status| status.is_active()) {
                    self.0.remove(&pair);
                    continue;
                }
                let since = *self.0.entry(pair).or_insert(now);
                if now.since(since)
                    >= context.fault_history.allowed_false_positive_duration(context.sim.nodes())
                {
                    let held = held.map_or("does not list it".into(), |held| format!("lists it as {held}"));
                    return Err(format!("{} is running, but {} {held}", other.id, node.id));
                }
            }
        }
        Ok(())
    }
}
