//! Notices a deployment in which machines wait, but none starts a trial.
//!
//! The reports do not show for how long that has lasted, so each node measures it for itself.

use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};
use std::collections::BTreeMap;

/// The time after the spread within which a machine must start. It exceeds the time in which a hub notices a silent leaf.
pub(super) const PROGRESS_TIME: Duration = Duration::from_secs(3 * 60);

/// The state of a deployment without a running trial. Any change of it is progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pause {
    pub(super) version: String,
    pub(super) spread: Duration,
    /// The number of places that exist, and of those whose trials have ended.
    pub(super) place_count: usize,
    pub(super) ended_count: usize,
}

/// The pauses that are in progress, by key.
#[derive(Debug, Default)]
pub(crate) struct Pauses(BTreeMap<Key, TimedPause>);

#[derive(Debug)]
struct TimedPause {
    pause: Pause,
    overdue_at: Instant,
    is_overdue: bool,
}

impl Pauses {
    /// Replaces the pauses with the present ones. A pause that has not changed keeps its start.
    pub(crate) fn update(&mut self, present: Vec<(Key, Pause)>, now: Instant) {
        let mut previous = std::mem::take(&mut self.0);
        for (key, pause) in present {
            let overdue_at = match previous.remove(&key) {
                Some(earlier) if earlier.pause == pause => earlier.overdue_at,
                _ => now + pause.spread + PROGRESS_TIME,
            };
            self.0.insert(key, TimedPause { pause, overdue_at, is_overdue: now >= overdue_at });
        }
    }

    /// Returns `true` if a pause has become overdue since the last update.
    pub(crate) fn needs_update(&self, now: Instant) -> bool {
        self.0.values().any(|timed| !timed.is_overdue && now >= timed.overdue_at)
    }

    pub(super) fn is_overdue(&self, key: &Key, pause: &Pause) -> bool {
        self.0.get(key).is_some_and(|timed| timed.is_overdue && timed.pause == *pause)
    }
}
