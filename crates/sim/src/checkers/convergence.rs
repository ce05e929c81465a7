//! Checks that all running nodes have equal hashes and equal contents within a bounded time after the last
//! disturbance.

use super::agreement::first_difference;
use super::{CheckContext, Checker, Property};
use rumormill_core::State;
use rumormill_core::store::Key;

pub(super) struct ConvergenceChecker;

impl Checker for ConvergenceChecker {
    fn property(&self) -> Property {
        Property::Convergence
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.has_deadline_passed(|bounds| bounds.equal) {
            return Ok(());
        }
        let mut all =
            context.sim.iter().filter_map(|node| Some((node.id, node.engine?.state().version().hash)));
        let Some((first, expected)) = all.next() else { return Ok(()) };
        if let Some((other, _)) = all.find(|(_, hash)| *hash != expected) {
            return Err(format!("{first} and {other} still have not seen the same writes"));
        }
        // Skip keys with a TTL, which expire at slightly different times on different nodes.
        let lasting = |key: &str| Key::new(key).is_ok_and(|key| !context.ledger.has_had_ttl(&key));
        first_difference(context.sim, lasting).map_or(Ok(()), Err)
    }
}
