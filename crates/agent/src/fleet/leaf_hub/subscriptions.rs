//! Finds the leaves that a change concerns. The leaves of a prefix share one log, so a burst of writes costs each of them one
//! notification.

use rumormill_api::access::Scope;
use rumormill_core::store::Key;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;

/// Number of changes that a log keeps. A leaf that has missed more compares all of its keys.
const LOGGED_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    logs: BTreeMap<String, PrefixLog>,
    /// The number of the latest logged change.
    pub(super) sequence: u64,
    /// The sessions that wait, and that have a change.
    pub(super) due: BTreeSet<u64>,
    last_notified: u64,
}

#[derive(Debug, Default)]
struct PrefixLog {
    subscriber_count: usize,
    changes: VecDeque<(u64, Key)>,
    /// The number of the latest change that the log has dropped.
    dropped_sequence: u64,
    waiting: BTreeSet<u64>,
}

impl Subscriptions {
    pub(super) fn subscribe(&mut self, scope: &Scope) {
        for prefix in scope.prefixes() {
            self.logs.entry(prefix.clone()).or_default().subscriber_count += 1;
        }
    }

    pub(super) fn unsubscribe(&mut self, session: u64, scope: &Scope) {
        self.stop_waiting(session, scope);
        for prefix in scope.prefixes() {
            let log = self.log(prefix);
            log.subscriber_count -= 1;
            if log.subscriber_count == 0 {
                self.logs.remove(prefix);
            }
        }
    }

    /// Makes a session due as soon as its scope has a change after `sequence`.
    pub(super) fn wait(&mut self, session: u64, scope: &Scope, sequence: u64) {
        for prefix in scope.prefixes() {
            let log = self.log(prefix);
            log.waiting.insert(session);
            if log.changes.back().is_some_and(|(latest, _)| *latest > sequence) {
                self.due.insert(session);
            }
        }
    }

    pub(super) fn on_key_changed(&mut self, key: &Key) {
        if self.logs.is_empty() {
            return;
        }
        self.sequence += 1;
        let text = key.as_str();
        for prefix in (1..=text.len()).filter_map(|end| text.get(..end)) {
            let Some(log) = self.logs.get_mut(prefix) else { continue };
            log.changes.retain(|(_, logged)| logged != key);
            log.changes.push_back((self.sequence, key.clone()));
            if log.changes.len() > LOGGED_MAX {
                (log.dropped_sequence, _) = log.changes.pop_front().expect("the log is full");
            }
            self.due.extend(mem::take(&mut log.waiting));
        }
    }

    /// Returns up to `limit` due sessions, in a rotation. A key that changes constantly could otherwise starve the last ones.
    pub(super) fn next_due(&mut self, limit: usize) -> Vec<u64> {
        let rotated = self.due.range(self.last_notified + 1..).chain(self.due.range(..=self.last_notified));
        let sessions: Vec<u64> = rotated.take(limit).copied().collect();
        self.last_notified = sessions.last().copied().unwrap_or(0);
        sessions
    }

    /// Ends the wait of a session. Returns the keys that have changed after `sequence`, or `None` if they are unknown.
    pub(super) fn take_changes(&mut self, session: u64, scope: &Scope, sequence: u64) -> Option<Vec<Key>> {
        self.stop_waiting(session, scope);
        let mut keys = Vec::new();
        for prefix in scope.prefixes() {
            let log = self.log(prefix);
            if log.dropped_sequence > sequence {
                return None;
            }
            keys.extend(
                log.changes.iter().filter(|(number, _)| *number > sequence).map(|(_, key)| key.clone()),
            );
        }
        (keys.len() <= LOGGED_MAX).then_some(keys)
    }

    fn stop_waiting(&mut self, session: u64, scope: &Scope) {
        self.due.remove(&session);
        for prefix in scope.prefixes() {
            self.log(prefix).waiting.remove(&session);
        }
    }

    fn log(&mut self, prefix: &str) -> &mut PrefixLog {
        self.logs.get_mut(prefix).expect("the session has subscribed")
    }
}
