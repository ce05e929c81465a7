//! Checks that all running nodes have equal hashes and equal contents within a bounded time after the last
//! disturbance.

use super::agreement::first_difference;
use super::{Checker, Property, View};
use rumormill_core::State;
use rumormill_core::store::Key;

pub(super) struct Convergence;

impl Checker for Convergence {
    fn property(&self) -> Property {
        Property::Convergence
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        if !view.is_due(|bounds| bounds.equal) {
            return Ok(());
        }
        let mut all = view.sim.iter().filter_map(|node| Some((node.id, node.engine?.state().version().hash)));
        let Some((first, expected)) = all.next() else { return Ok(()) };
        if let Some((other, _)) = all.find(|(_, hash)| *hash != expected) {
            return Err(format!("{first} and {other} still have not seen the same writes"));
        }
        // Skip keys with a TTL, which expire at slightly different times on different nodes.
        let lasting = |key: &str| Key::new(key).is_ok_and(|key| !view.ledger.expires(&key));
        first_difference(view.sim, lasting).map_or(Ok(()), Err)
    }
}
