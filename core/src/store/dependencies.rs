//! The writes of other writers on which this store's deletes and removals depend.
//!
//! A delete writes tombstones only for the data that is still visible. If another writer has already removed some
//! or all of the key's data, a peer can have every write of this store and still return that data. An
//! acknowledgement must therefore also cover the other writer's tombstones.
//!
//! A collected tombstone no longer has a key, so every removal depends on all collected tombstones.

use super::Store;
use super::context::{NOTHING, SEEN_MAX, SeenSequences};
use super::runs::SequenceSet;
use super::write::Dot;
use crate::base::record;
use crate::ordered::Map;
use crate::state::Dependency;
use alloc::vec::Vec;

/// The tombstones that local removals have found.
#[derive(Debug, Clone, Default)]
pub(super) struct RemovalDependencies {
    /// The highest sequence number of such a tombstone, by local writer index.
    highest_tombstone_by_writer: Map<u32, u32>,
    /// Whether there has been a removal since the dependencies were last computed.
    has_new_removal: bool,
}

impl RemovalDependencies {
    /// Records a removal, after which its key or element has only these `tombstones`.
    pub(super) fn record(&mut self, tombstones: &[Dot]) {
        self.has_new_removal = true;
        for dot in tombstones {
            let highest = self.highest_tombstone_by_writer.or_default(dot.writer);
            *highest = dot.sequence.max(*highest);
        }
    }
}

impl Store {
    /// Implements [`StateExtras::take_dependencies`](crate::state::StateExtras::take_dependencies).
    pub(super) fn removal_dependencies(&mut self) -> Vec<Dependency> {
        let mut dependencies = Vec::new();
        if !core::mem::take(&mut self.removals.has_new_removal) {
            return dependencies;
        }
        for (id, known) in self.context.iter() {
            let found = self.removals.highest_tombstone_by_writer.get(&id).copied().unwrap_or(0);
            let sequence = found.max(known.tombstones_purged_up_to);
            if sequence == 0 || id == self.own_writer_index {
                continue;
            }
            // Require only the writes that this store has seen. The others may have been lost with their writer.
            let mut required = self.seen_including_unconfirmed(id).into_owned();
            let last = required.highest_sequence();
            if last > sequence {
                required.remove(&SequenceSet::from_iter([(sequence + 1, last)]));
            }
            let writes = record::encode(&required);
            dependencies.push(Dependency {
                writer: known.writer.clone(),
                sequence,
                encoded_required_writes: writes,
            });
        }
        dependencies
    }

    /// Implements [`State::has_received`](crate::State::has_received).
    pub(super) fn has_seen_dependency(&self, dependency: &Dependency) -> bool {
        let Ok(required) = record::decode::<SeenSequences>(&dependency.encoded_required_writes) else {
            return false;
        };
        let seen = self.context.index_of(&dependency.writer).map(|id| self.seen_including_unconfirmed(id));
        let seen = seen.as_deref().unwrap_or(&NOTHING);
        required.join_cost_bound(seen) <= SEEN_MAX && required.without(seen, "").is_empty()
    }
}
