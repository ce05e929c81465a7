//! The times at which keys gained or lost a value that has no history: a counter, a set, a multi-value register or
//! a register with a TTL.
//!
//! A prefix rollback uses them to tell a key that was absent from a key that it cannot restore.

use super::summary::EvictionSummary;
use rumormill_core::Instant;
use rumormill_core::store::{Key, Kind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// Estimated memory of a key apart from its text and its events: a slot in a tree node that is half empty, and two
/// allocations.
const KEY_BYTES: usize = 128;

/// Estimated memory of an event in a vector that is half empty.
const EVENT_BYTES: usize = 2 * size_of::<PresenceEvent>();

/// The start or the end of a value that has no history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PresenceEvent {
    pub(super) at: Instant,
    /// [`Kind::Register`] means a register with a TTL.
    pub(super) kind: Kind,
    pub(super) is_creation: bool,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct UnversionedValueLog {
    /// The events of each key, oldest first.
    events: BTreeMap<Box<str>, Vec<PresenceEvent>>,
    event_bytes: usize,
    pub(super) evicted: EvictionSummary,
}

impl UnversionedValueLog {
    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        self.event_bytes + self.evicted.memory_bytes()
    }

    pub(super) fn push(&mut self, key: &str, event: PresenceEvent) {
        if let Some(events) = self.events.get_mut(key) {
            events.push(event);
        } else {
            self.events.insert(key.into(), vec![event]);
            self.event_bytes += KEY_BYTES + key.len();
        }
        self.event_bytes += EVENT_BYTES;
    }

    /// Evicts the older half of the events until the memory use is at most `bytes_max`.
    pub(super) fn enforce_limit(&mut self, bytes_max: usize) {
        let summary_bytes_max = bytes_max / 4;
        while self.event_bytes > bytes_max - summary_bytes_max {
            let mut times: Vec<Instant> = self.iter().map(|(_, event)| event.at).collect();
            let middle = times.len() / 2;
            let until = *times.select_nth_unstable(middle).1;
            for (key, events) in &self.events {
                if let Some(last) = events.iter().rfind(|event| event.at <= until) {
                    self.evicted.insert(key, last.at);
                }
            }
            self.evicted.enforce_limit(summary_bytes_max);
            self.remove_until(until);
        }
    }

    pub(super) fn expire(&mut self, cutoff: Instant) {
        self.remove_until(cutoff);
        self.evicted.expire(cutoff);
    }

    fn remove_until(&mut self, until: Instant) {
        self.event_bytes = 0;
        self.events.retain(|key, events| {
            events.retain(|event| event.at > until);
            events.shrink_to_fit();
            if !events.is_empty() {
                self.event_bytes += KEY_BYTES + key.len() + events.len() * EVENT_BYTES;
            }
            !events.is_empty()
        });
    }

    /// Returns the kind of a value that `key` had at `time` and has lost since. Returns `None` if there is none, or if
    /// its start may have been evicted.
    pub(super) fn kind_removed_after(&self, key: &str, time: Instant) -> Option<Kind> {
        let events = self.events.get(key)?;
        if time < self.evicted.evicted_until(key) {
            return None;
        }
        let mut started = Vec::new();
        for event in events.iter().filter(|event| event.at > time) {
            if started.contains(&event.kind) {
                continue;
            }
            if !event.is_creation {
                return Some(event.kind);
            }
            started.push(event.kind);
        }
        None
    }

    /// Returns the keys that have events, in order from `start`.
    pub(super) fn keys_from(&self, start: &str) -> impl Iterator<Item = Key> {
        let events = self.events.range::<str, _>((Bound::Included(start), Bound::Unbounded));
        events.filter_map(|(key, _)| Key::new(key).ok())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, PresenceEvent)> {
        self.events.iter().flat_map(|(key, events)| events.iter().map(move |event| (&**key, *event)))
    }
}
