//! The progress of reading a large bundle from the node. No job starts before that has ended, so waiting uses no attempt.

use super::backoff::Backoff;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_core::Instant;

#[derive(Debug)]
pub(super) struct Fetch {
    version: String,
    pub(super) is_complete: bool,
    pub(super) backoff: Backoff,
}

impl Fetch {
    pub(super) fn new(bundle: &Bundle) -> Self {
        Self { version: bundle.version.clone(), is_complete: false, backoff: Backoff::default() }
    }

    pub(super) fn is_for(&self, bundle: &Bundle) -> bool {
        self.version == bundle.version
    }

    /// Records the result of an attempt to read the remaining chunks.
    pub(super) fn record(&mut self, failure: Option<MachineCause>, now: Instant) {
        // The next chunk can arrive at any time, so that delay does not grow.
        if failure == Some(MachineCause::Chunks) {
            self.backoff = Backoff::default();
        }
        self.backoff.record(failure, now);
        self.is_complete = failure.is_none();
    }
}
