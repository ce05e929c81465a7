//! The copy of a held node's data before a discard or a merge, in the format of a backup.

use crate::LOG_TARGET;
use crate::backup::encode_store;
use crate::error::WriteFileError;
use crate::files::Files;
use rumormill_api::held::Decision;
use rumormill_core::store::Saved;
use rumormill_core::{Instant, Store};
use std::mem;
use std::sync::Arc;
use tracing::warn;

#[derive(Debug, Clone)]
pub struct OldDataCopy {
    store: Store,
    decision: Decision,
    /// The wall-clock time at which the node acted on the decision.
    taken_at: Instant,
}

impl OldDataCopy {
    /// Returns the data as a backup. This visits every entry.
    pub fn to_backup(&self) -> String {
        encode_store(&self.store)
    }

    fn file_name(&self) -> String {
        let label = if self.decision == Decision::Merge { "merged" } else { "discarded" };
        format!("{label}-{}.jsonl", self.taken_at.as_micros() / 1_000)
    }
}

/// The copies that are not in a file. A node without a data directory keeps them until it stops.
#[derive(Debug, Default)]
pub(crate) struct OldDataCopies(Vec<OldDataCopy>);

impl OldDataCopies {
    pub(crate) fn keep(&mut self, store: Store, decision: Decision, taken_at: Instant) {
        self.0.push(OldDataCopy { store, decision, taken_at });
    }

    pub(crate) fn latest(&self) -> Option<&OldDataCopy> {
        self.0.last()
    }

    pub(crate) fn take(&mut self) -> Vec<OldDataCopy> {
        mem::take(&mut self.0)
    }
}

/// Writes copies to the data directory, before any commit replaces the data that they contain.
#[derive(Debug)]
pub struct CopySaver {
    files: Arc<dyn Files>,
    unsaved: Vec<OldDataCopy>,
    withheld_changes: Vec<Saved>,
}

impl CopySaver {
    pub(crate) fn new(files: Arc<dyn Files>) -> Self {
        Self { files, unsaved: Vec::new(), withheld_changes: Vec::new() }
    }

    /// Saves all copies, and returns the changes of the store that may then be committed. Blocks on file I/O.
    ///
    /// # Errors
    /// Fails if a copy cannot be written. The next call tries again, and also returns these changes.
    pub fn save(
        &mut self,
        copies: Vec<OldDataCopy>,
        mut changes: Vec<Saved>,
    ) -> Result<Vec<Saved>, WriteFileError> {
        self.unsaved.extend(copies);
        if self.unsaved.is_empty() {
            return Ok(changes);
        }
        self.withheld_changes.append(&mut changes);
        while let Some(copy) = self.unsaved.last() {
            let name = copy.file_name();
            self.files
                .replace(&name, &copy.to_backup())
                .map_err(|cause| WriteFileError { name: name.clone(), cause })?;
            warn!(target: LOG_TARGET, file = %self.files.path().join(name).display(), "saved this node's old data as a backup");
            self.unsaved.pop();
        }
        Ok(mem::take(&mut self.withheld_changes))
    }
}
