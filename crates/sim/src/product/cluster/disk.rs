//! A machine's data directory.

use rumormill_agent::files::MemoryFiles;
use rumormill_core::{Address, Instant};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A fault of the file that contains the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskFault {
    Failing,
    /// A commit does not return until the fault ends.
    Stalled,
}

#[derive(Default)]
pub(crate) struct Disk {
    pub(crate) files: Arc<MemoryFiles>,
    /// The committed records of the store.
    pub(crate) records: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(super) contacts: Vec<Address>,
    /// The time up to which the history file is certain to describe the node's clock.
    pub(super) history_saved_until: Instant,
    pub(crate) fault: Option<DiskFault>,
    /// Whether each process with this disk has had another seed, and none has met a peer or accepted a loss.
    pub(super) has_only_waited: bool,
}

impl Disk {
    /// Returns a snapshot of the store's file.
    pub(crate) fn copy(&self) -> Self {
        Self {
            records: self.records.clone(),
            contacts: self.contacts.clone(),
            has_only_waited: self.has_only_waited,
            ..Self::default()
        }
    }
}
