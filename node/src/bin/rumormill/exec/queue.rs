//! The keys that wait for their turn, each at most once. A key that changes all the time, or whose command fails, holds
//! up no other.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::time::Instant;

/// When a key is due, and a sequence number.
type Turn = (Instant, u64);

#[derive(Default)]
pub(super) struct Queue {
    waiting: BTreeMap<Turn, (String, Duration)>,
    turns: HashMap<String, Turn>,
    sequence: u64,
}

impl Queue {
    /// Makes a key due after a pause, unless it is due sooner already.
    pub(super) fn push(&mut self, key: &str, pause: Duration, now: Instant) {
        self.sequence += 1;
        let turn = (now + pause, self.sequence);
        if self.turns.get(key).is_some_and(|old| *old < turn) {
            return;
        }
        if let Some(old) = self.turns.insert(key.to_owned(), turn) {
            self.waiting.remove(&old);
        }
        self.waiting.insert(turn, (key.to_owned(), pause));
    }

    /// The key that has been due for longest, and the pause that it had.
    pub(super) fn pop(&mut self, now: Instant) -> Option<(String, Duration)> {
        let (key, pause) = self.waiting.first_entry().filter(|first| first.key().0 <= now)?.remove();
        self.turns.remove(&key);
        Some((key, pause))
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.waiting.keys().next().map(|(due, _)| *due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_waits_once_and_keeps_its_earliest_turn() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for (key, pause) in
            [("failed", 9), ("mended", 9), ("b", 0), ("a", 0), ("b", 0), ("mended", 0), ("a", 9)]
        {
            queue.push(key, Duration::from_secs(pause), now);
        }
        let due: Vec<String> = std::iter::from_fn(|| queue.pop(now)).map(|(key, _)| key).collect();
        assert_eq!(due, ["b", "a", "mended"]);
        assert_eq!(queue.deadline(), Some(now + Duration::from_secs(9)));
    }
}
