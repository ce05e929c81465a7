//! Engine events that were added after [`Event`](crate::Event) was frozen.
//!
//! `Event` and [`Output`](crate::Output) are exhaustive and released, so they cannot gain variants. New
//! events are variants of [`Notice`] and have their own queue. They are not part of traces.

use super::Engine;
use crate::id::NodeId;
use crate::state::State;
use crate::sync::first_sync::SyncState;

/// Capacity of the notice queue. Drivers written for 0.1 never read the queue, so it must be bounded.
const NOTICES_MAX: usize = 64;

/// An event returned by [`Engine::poll_notice`]. Later versions may add variants.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The first sync has entered this state.
    Sync(SyncState),
    /// Two clusters that both had data have been connected for the first time, and their data is being merged.
    /// The usual cause is a wrong join address.
    #[non_exhaustive]
    ClustersMerged {
        /// The node that detected the merge. It may be this node.
        via: NodeId,
        /// The peer of `via` whose data has a different origin.
        peer: NodeId,
    },
}

impl<S: State> Engine<S> {
    /// Returns the oldest unread notice.
    ///
    /// Call this after [`poll`](Self::poll) has returned `None`. Reading notices is optional: the engine
    /// keeps the latest 64 and drops older ones.
    pub fn poll_notice(&mut self) -> Option<Notice> {
        self.notices.pop_front()
    }

    pub(super) fn notify(&mut self, notice: Notice) {
        if self.notices.len() == NOTICES_MAX {
            self.notices.pop_front();
        }
        self.notices.push_back(notice);
    }
}
