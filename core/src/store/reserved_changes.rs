//! A short log of the reserved keys whose writes have changed.
//!
//! Events report only the changes that reads can see. This log also lists a write that loses a conflict, so that code
//! that reads concurrent writes need not scan the keys.

use super::Store;
use super::delta::{RATE_PREFIX, RESERVED_PREFIX};
use super::entry_key::EntryKey;
use alloc::collections::VecDeque;

/// Maximum number of changes in the log.
const CHANGES_MAX: usize = 256;

#[derive(Debug, Clone, Default)]
pub(super) struct ReservedChanges {
    latest: VecDeque<EntryKey>,
    /// Number of changes that have been dropped from the log.
    dropped: u64,
}

impl ReservedChanges {
    /// Makes the readers of `previous` find that any key may have changed.
    pub(super) fn continue_after(&mut self, previous: &Self) {
        self.latest.clear();
        self.dropped = previous.dropped + previous.latest.len() as u64 + 1;
    }
}

/// A reader's position in the log of one store.
#[derive(Debug, Clone, Default)]
pub struct ChangeCursor(Option<u64>);

impl Store {
    /// Returns the reserved keys that have changed since the last call with `cursor`. Returns `None` in the first call
    /// and after too many changes, in which case any key may have changed.
    #[doc(hidden)]
    pub fn changed_reserved_keys(
        &self,
        cursor: &mut ChangeCursor,
    ) -> Option<impl Iterator<Item = &str> + use<'_>> {
        let log = &*self.reserved_changes;
        let position = cursor.0.replace(log.dropped + log.latest.len() as u64)?;
        let already_read = position.checked_sub(log.dropped)?;
        Some(log.latest.iter().skip(already_read as usize).map(EntryKey::key))
    }

    pub(super) fn log_change_if_reserved(&mut self, entry_key: &EntryKey) {
        let key = entry_key.as_bytes();
        if !key.starts_with(RESERVED_PREFIX.as_bytes()) || key.starts_with(RATE_PREFIX.as_bytes()) {
            return;
        }
        let log = &mut *self.reserved_changes;
        if log.latest.len() == CHANGES_MAX {
            log.latest.pop_front();
            log.dropped += 1;
        }
        log.latest.push_back(entry_key.clone());
    }
}
