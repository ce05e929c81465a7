//! The history's purges and retention period, which also apply to the failure output of rollouts.

use super::purge::PurgeMarks;
use super::recorder::History;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Store};
use std::cell::OnceCell;

/// Reads the limits of a history that may be disabled.
pub(crate) struct HistoryLimits<'a> {
    history: Option<&'a History>,
    store: &'a Store,
    /// Without a history, the marks are read from the store when they are first needed.
    stored_marks: OnceCell<PurgeMarks>,
}

impl<'a> HistoryLimits<'a> {
    pub(crate) fn new(history: Option<&'a History>, store: &'a Store) -> Self {
        Self { history, store, stored_marks: OnceCell::new() }
    }

    pub(crate) fn retention(&self) -> Duration {
        self.history.map_or(Duration::ZERO, |history| history.lock().settings.retention)
    }

    /// Returns the latest purge mark of `key`, or 0 if it has none.
    pub(crate) fn purged_until_us(&self, key: &Key) -> u64 {
        match self.history {
            Some(history) => history.lock().purge_marks.purged_until_us(key.as_str()),
            None => self
                .stored_marks
                .get_or_init(|| PurgeMarks::from_store(self.store))
                .purged_until_us(key.as_str()),
        }
    }
}
