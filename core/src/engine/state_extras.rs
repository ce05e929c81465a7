//! Calls the [extras](crate::state::StateExtras) that the engine needs in several places, or their plain alternatives.

use super::Engine;
use crate::state::{Comparison, State, Version};
use crate::time::Instant;

impl<S: State> Engine<S> {
    /// Converts a time on the engine's clock to the wall clock. Only a [`Store`](crate::Store) follows the steps of that clock.
    #[doc(hidden)]
    pub fn to_unix(&self, at: Instant) -> Instant {
        self.state.extras().map_or(at, |extras| extras.to_unix(at))
    }

    pub(super) fn brief_digest(&mut self, theirs: Option<&S::Digest>) -> S::Digest {
        match self.state.extras_mut() {
            Some(extras) => extras.brief_digest(theirs),
            None => self.state.digest(theirs),
        }
    }

    /// Returns the number of keys for which a peer with this digest lacks a write. A state without keys counts as one key.
    pub(super) fn count_lacking(&self, theirs: Option<&S::Digest>, with_deletes: bool) -> u64 {
        match (self.state.extras(), theirs) {
            (Some(extras), _) => extras.lacking(theirs, with_deletes),
            (None, Some(theirs)) => {
                matches!(self.state.compare(theirs), Comparison::Newer | Comparison::Conflict).into()
            }
            // Not every state can count its writes, so the hash also decides.
            (None, None) => (self.state.version() != Version::default()).into(),
        }
    }

    pub(super) fn has_deficit(&self) -> bool {
        match self.state.extras() {
            Some(extras) => extras.has_deficit(),
            None => self.first_sync.has_unfinished_transfer(),
        }
    }

    pub(super) fn uses_notes(&self) -> bool {
        self.state.extras().is_some_and(|extras| extras.uses_notes())
    }

    pub(super) fn may_broadcast_own_writes(&self) -> bool {
        self.state.extras().is_none_or(|extras| extras.may_tell())
    }

    pub(super) fn report_comparison(&mut self, theirs: Option<&S::Digest>) {
        if let Some(extras) = self.state.extras_mut() {
            extras.on_compared(theirs);
        }
    }
}
