//! Checks that stores with equal hashes have equal contents at all times. Anti-entropy relies on this,
//! because it stops when the hashes match.

use super::{CheckContext, Checker, Property};
use rumormill_core::store::{Entry, Store};
use rumormill_core::{NodeId, State};
use std::collections::BTreeMap;

pub(super) struct StoreHashChecker;

impl Checker for StoreHashChecker {
    fn property(&self) -> Property {
        Property::Hashes
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let mut first: BTreeMap<u64, (&NodeId, &Store)> = BTreeMap::new();
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let store = engine.state();
            if store.restored_value_count() > 0 {
                return Err(format!("{} had the same hash as a peer but different contents", node.id));
            }
            let (other, theirs) = *first.entry(store.version().hash.0).or_insert((node.id, store));
            // Skip keys with a TTL, which each node expires by its own clock.
            let lasting = |entry: &Entry<'_>| !context.ledger.has_had_ttl(&entry.key);
            if !store.iter().filter(lasting).eq(theirs.iter().filter(lasting)) {
                return Err(format!("{other} and {} have the same hash but different contents", node.id));
            }
        }
        Ok(())
    }
}
