//! Schedules the keys for which the command may have to run.
//!
//! Each key is queued at most once, so a key that changes constantly or whose command keeps failing cannot
//! starve other keys.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::time::Instant;

/// The time at which a key is due, and a sequence number that breaks ties.
type Position = (Instant, u64);

#[derive(Default)]
pub(super) struct KeyRunQueue {
    scheduled_keys: BTreeMap<Position, (String, Duration)>,
    positions_by_key: HashMap<String, Position>,
    push_count: u64,
}

impl KeyRunQueue {
    /// Schedules `key` for `now + pause`, unless it is already scheduled earlier.
    pub(super) fn push(&mut self, key: &str, pause: Duration, now: Instant) {
        self.push_count += 1;
        let position = (now + pause, self.push_count);
        if self.positions_by_key.get(key).is_some_and(|old| *old < position) {
            return;
        }
        if let Some(old) = self.positions_by_key.insert(key.to_owned(), position) {
            self.scheduled_keys.remove(&old);
        }
        self.scheduled_keys.insert(position, (key.to_owned(), pause));
    }

    /// Removes and returns the key that has been due the longest, with the delay that it was scheduled with.
    pub(super) fn pop_due(&mut self, now: Instant) -> Option<(String, Duration)> {
        let (key, pause) = self.scheduled_keys.first_entry().filter(|first| first.key().0 <= now)?.remove();
        self.positions_by_key.remove(&key);
        Some((key, pause))
    }

    pub(super) fn next_due_at(&self) -> Option<Instant> {
        self.scheduled_keys.keys().next().map(|(due, _)| *due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_queued_once_at_its_earliest_deadline() {
        let mut queue = KeyRunQueue::default();
        let now = Instant::now();
        for (key, pause) in
            [("failed", 9), ("updated", 9), ("b", 0), ("a", 0), ("b", 0), ("updated", 0), ("a", 9)]
        {
            queue.push(key, Duration::from_secs(pause), now);
        }
        let due: Vec<String> = std::iter::from_fn(|| queue.pop_due(now)).map(|(key, _)| key).collect();
        assert_eq!(due, ["b", "a", "updated"]);
        assert_eq!(queue.next_due_at(), Some(now + Duration::from_secs(9)));
    }
}
