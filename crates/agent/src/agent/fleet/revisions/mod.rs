//! The history of a key as a sequence of deployments, and the planning of their rollback.
//!
//! Nothing is stored for this. A rollback writes a bundle with its original version, so every node recognises it in its own
//! history, whichever node or command made it. `lineage` derives the withdrawn files from those repetitions.

mod error;
mod lineage;
pub(crate) mod plan;
#[cfg(test)]
mod tests;

pub use error::RevisionError;

use crate::agent::Agent;
use crate::history::HistoryError;
use crate::history::retention::HistoryLimits;
use lineage::Lineage;
use rumormill_api::revisions::RevisionList;
use rumormill_core::Instant;
use rumormill_core::store::Key;

impl Agent {
    /// Returns up to `limit` writes of a key that has or had a bundle, newest first.
    ///
    /// # Errors
    /// Fails if the history is disabled, or if it has no bundle of the key.
    pub fn revisions(&self, key: &Key, limit: usize, now: Instant) -> Result<RevisionList, RevisionError> {
        let lineage = self.lineage(key, now)?;
        if !lineage.has_bundle() {
            return Err(RevisionError::NoBundle { key: key.to_string() });
        }
        let mut list = RevisionList::default();
        list.revisions = lineage
            .newest_first()
            .take(limit)
            .map(|entry| lineage.view(entry, key, self.engine.state()))
            .collect();
        Ok(list)
    }

    /// Returns `true` if this node's history shows that a rollback has withdrawn the files with this digest.
    pub(crate) fn is_withdrawn(&self, key: &Key, digest: &str, now: Instant) -> bool {
        self.lineage(key, now).is_ok_and(|lineage| lineage.withdrawn_digests.contains(digest))
    }

    fn lineage(&self, key: &Key, now: Instant) -> Result<Lineage, HistoryError> {
        let store = self.engine.state();
        let retention = HistoryLimits::new(self.history.as_deref(), store).retention();
        let retained_since_us = store.unix(now).as_micros().saturating_sub(retention.as_micros());
        let state = self.history_state(now).ok_or(HistoryError::Disabled)?;
        Ok(Lineage::new(crate::history::timeline::key_writes(&state, store, key), retained_since_us))
    }
}
