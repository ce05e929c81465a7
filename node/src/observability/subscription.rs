//! The changes that each subscriber has yet to receive, and the limit on their total size.

use rumormill_agent::keys::reserved::is_watched;
use rumormill_api::MemberEvent;
use rumormill_api::prefix::{END_OF_KEY, is_in_part};
use rumormill_core::store::Key;
use rumormill_core::{Event, Instant, Kind, NodeId};
use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::sync::Notify;

/// Estimated size of a pending change in a half-full tree node. Subscribers share the text of its key.
const CHANGE_BYTES: usize = 200;

/// Number of key changes between two checks of the budget.
const CHECK_INTERVAL: u64 = 16;

/// A change of a key's value.
#[derive(Debug, Clone)]
pub(crate) struct KeyChange {
    /// The change's sequence number since this node started.
    pub(crate) sequence: u64,
    pub(crate) key: Key,
    pub(crate) kind: Kind,
    pub(crate) at: Instant,
    /// The peer that sent the change, or `None` for a local write.
    pub(crate) from_peer: Option<NodeId>,
}

/// The subject of a subscription.
#[derive(Debug)]
pub(crate) enum Topic {
    /// The keys that a watch of one of these prefixes reports.
    Keys(Arc<[String]>),
    /// The segments of the rate limit with this prefix, which no watch reports.
    RateSegments(String),
    Members,
}

/// The kind of a subscriber.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SubscriberKind {
    /// A network client. It can be disconnected, because it resumes when it reconnects.
    Client,
    /// Code in this process, whose stream ends only when the node stops.
    Library,
}

/// One subscriber's pending changes. They are coalesced, so their size depends on the number of keys or
/// members and not on how often those change.
#[derive(Debug, Default)]
pub(crate) struct PendingChanges {
    /// The key changes that are being sent, oldest first.
    pub(crate) batch_being_sent: VecDeque<KeyChange>,
    /// The key changes that followed the batch.
    pub(crate) queued_key_changes: BTreeMap<(Key, Kind), KeyChange>,
    pub(crate) members: BTreeMap<NodeId, MemberEvent>,
    /// Whether any event has occurred since the batch began.
    pub(crate) has_events: bool,
    /// Whether the changes were discarded to stay within the budget. No further changes are recorded.
    pub(crate) is_overrun: bool,
}

impl PendingChanges {
    /// Moves the key changes into the batch, unless the previous batch is unfinished.
    pub(crate) fn begin_batch(&mut self) {
        if self.batch_being_sent.is_empty() {
            let mut changes: Vec<KeyChange> = mem::take(&mut self.queued_key_changes).into_values().collect();
            changes.sort_unstable_by_key(|change| change.sequence);
            self.batch_being_sent = changes.into();
            self.has_events = false;
        }
    }

    /// Removes the first `count` changes from the batch.
    pub(crate) fn remove_sent(&mut self, count: usize) {
        if count < self.batch_being_sent.len() {
            self.batch_being_sent.drain(..count);
        } else {
            self.batch_being_sent = VecDeque::new();
        }
    }

    pub(crate) fn insert(&mut self, change: &KeyChange) {
        self.queued_key_changes.insert((change.key.clone(), change.kind), change.clone());
    }

    /// Returns the number of key changes.
    pub(crate) fn key_change_count(&self) -> usize {
        self.batch_being_sent.len() + self.queued_key_changes.len()
    }

    fn memory_bytes(&self) -> usize {
        self.batch_being_sent.capacity() * size_of::<KeyChange>()
            + self.queued_key_changes.len() * CHANGE_BYTES
    }
}

#[derive(Debug)]
pub(crate) struct Subscription {
    topic: Topic,
    subscriber: SubscriberKind,
    changes: Mutex<PendingChanges>,
    changed: Notify,
}

impl Subscription {
    pub(crate) fn changes(&self) -> MutexGuard<'_, PendingChanges> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the changes since the last call.
    pub(crate) fn take_changes(&self) -> PendingChanges {
        mem::take(&mut *self.changes())
    }

    /// Returns `true` if the subscriber has received all key changes.
    pub(crate) fn is_up_to_date(&self) -> bool {
        let changes = self.changes();
        changes.key_change_count() == 0 && !changes.is_overrun
    }

    /// Resolves when a matching change has occurred since the last call.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    fn on_event(&self, event: &Event, change: Option<&KeyChange>, now: Instant) {
        let mut changes = self.changes();
        changes.has_events = true;
        match (&self.topic, event, change) {
            _ if changes.is_overrun => return,
            (Topic::Keys(prefixes), _, Some(change)) if is_watched_under_any(&change.key, prefixes) => {
                changes.insert(change)
            }
            (Topic::RateSegments(prefix), _, Some(change)) if change.key.as_str().starts_with(prefix) => {
                changes.insert(change)
            }
            (Topic::Members, Event::Member { id, status, was, incarnation }, _) => {
                let combined = MemberEvent {
                    at_us: now.as_micros(),
                    id: id.clone(),
                    incarnation: *incarnation,
                    status: *status,
                    was: changes.members.get(id).map_or(*was, |pending| pending.was),
                };
                changes.members.insert(id.clone(), combined);
            }
            _ => return,
        }
        self.changed.notify_one();
    }
}

/// The subscriptions of a node.
#[derive(Debug)]
pub(crate) struct Subscriptions {
    all: Vec<Weak<Subscription>>,
    /// The budget for the pending changes of all clients.
    pending_bytes_max: usize,
}

impl Subscriptions {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { all: Vec::new(), pending_bytes_max: bytes_max }
    }

    pub(crate) fn add(&mut self, interest: Topic, subscriber: SubscriberKind) -> Arc<Subscription> {
        self.all.retain(|subscription| subscription.strong_count() > 0);
        let subscription = Arc::new(Subscription {
            topic: interest,
            subscriber,
            changes: Mutex::default(),
            changed: Notify::new(),
        });
        self.all.push(Arc::downgrade(&subscription));
        subscription
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Arc<Subscription>> {
        self.all.iter().filter_map(Weak::upgrade)
    }

    pub(crate) fn on_event(&self, event: &Event, change: Option<&KeyChange>, now: Instant) {
        for subscription in self.iter() {
            subscription.on_event(event, change, now);
        }
        if change.is_some_and(|change| change.sequence.is_multiple_of(CHECK_INTERVAL)) {
            self.enforce_budget();
        }
    }

    /// Discards the changes of the clients that are furthest behind, until the rest fit in the budget.
    pub(crate) fn enforce_budget(&self) {
        let clients = || self.iter().filter(|subscription| subscription.subscriber == SubscriberKind::Client);
        while clients().map(|client| client.changes().memory_bytes()).sum::<usize>() > self.pending_bytes_max
        {
            let Some(slowest) = clients().max_by_key(|client| client.changes().memory_bytes()) else {
                return;
            };
            *slowest.changes() =
                PendingChanges { is_overrun: true, has_events: true, ..PendingChanges::default() };
            slowest.changed.notify_one();
        }
    }
}

/// Returns `true` if a watch of one of `prefixes`, which are sorted and disjoint, reports `key`.
pub(crate) fn is_watched_under_any(key: &Key, prefixes: &[String]) -> bool {
    let key = key.as_str();
    let preceding = &prefixes[..prefixes.partition_point(|part| part.trim_end_matches(END_OF_KEY) <= key)];
    preceding
        .last()
        .is_some_and(|part| is_in_part(key, part) && is_watched(key, part.trim_end_matches(END_OF_KEY)))
}
