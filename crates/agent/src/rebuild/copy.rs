//! The copy of a node's discarded data, in the format of a backup.

use crate::backup::encode_store;
use crate::error::WriteFileError;
use crate::files::Files;
use rumormill_core::store::Saved;
use rumormill_core::{Instant, Store};
use std::mem;
use std::sync::Arc;
use tracing::warn;

#[derive(Debug, Clone)]
pub struct DiscardedCopy {
    store: Store,
    /// The wall-clock time of the discard.
    discarded_at: Instant,
}

impl DiscardedCopy {
    /// Returns the data as a backup. This visits every entry.
    pub fn to_backup(&self) -> String {
        encode_store(&self.store)
    }

    fn file_name(&self) -> String {
        format!("discarded-{}.jsonl", self.discarded_at.as_micros() / 1_000)
    }
}

/// The copies that are not in a file. A node without a data directory keeps them until it stops.
#[derive(Debug, Default)]
pub(crate) struct DiscardedData(Vec<DiscardedCopy>);

impl DiscardedData {
    pub(crate) fn keep(&mut self, store: Store, discarded_at: Instant) {
        self.0.push(DiscardedCopy { store, discarded_at });
    }

    pub(crate) fn latest(&self) -> Option<&DiscardedCopy> {
        self.0.last()
    }

    pub(crate) fn take(&mut self) -> Vec<DiscardedCopy> {
        mem::take(&mut self.0)
    }
}

/// Writes copies to the data directory, before any commit replaces the data that they contain.
#[derive(Debug)]
pub struct CopySaver {
    files: Arc<dyn Files>,
    unsaved: Vec<DiscardedCopy>,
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
        copies: Vec<DiscardedCopy>,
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
            warn!(target: "rumormill_node::rebuild", file = %self.files.path().join(name).display(), "saved the discarded data as a backup");
            self.unsaved.pop();
        }
        Ok(mem::take(&mut self.withheld_changes))
    }
}
