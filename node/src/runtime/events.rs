//! Distributes a node's events to key watchers, dashboard observers and the recent trace.
//!
//! All buffers are bounded. A slow subscriber skips intermediate states but always receives the latest one,
//! and dropped trace records are counted. This module affects the engine only by enabling tracing and sending
//! status requests while the node is observed.

use super::catalog_watchers::CatalogWatchers;
use super::encoded_entries::EncodedEntries;
use crate::observability::subscription::{
    KeyChange, PendingChanges, SubscriberKind, Subscription, Subscriptions, Topic, is_watched_under_any,
};
use crate::observability::timings::LatencyHistograms;
use rumormill_agent::keys::convert;
use rumormill_agent::keys::reserved::is_listed;
use rumormill_agent::observe::{FACTS_MAX, MinuteStats, TraceBuffer};
use rumormill_api::Catalog;
use rumormill_api::exact::WatchEvent;
use rumormill_api::views::{SURVEY_INTERVAL, SURVEYED};
use rumormill_core::engine::{Notice, SyncState};
use rumormill_core::store::RATE_PREFIX;
use rumormill_core::{Duration, Engine, Event, Instant, NodeId, Store, TraceEvent, TraceRecord};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::mem;
use std::sync::Arc;
use tokio::sync::{broadcast, watch};

pub use rumormill_agent::observe::RECENT_MAX;

/// Maximum number of trace records queued for one observer. Beyond that, the oldest are dropped.
pub const OBSERVED_MAX: usize = 4_096;

/// Number of key changes that are kept so that watchers can resume. A watcher that has missed more receives
/// the full state. On a busy node this covers a few seconds, and it takes about 250 KB.
pub const CHANGES_MAX: usize = 4_096;

/// How long messages are traced after a request for the recent trace, so that a client that polls it sees
/// them too. Several polling intervals.
const TRACE_REQUEST_SPAN: Duration = Duration::from_secs(10);

/// The point at which a key watch starts.
#[derive(Debug, Clone)]
pub(crate) enum WatchFrom {
    /// At the next change.
    Now,
    /// With the current state.
    Current,
    /// After the event with this ID, or with the current state if that event is no longer available.
    After(String),
}

/// The start of a key watch.
#[derive(Debug)]
pub(crate) struct WatchStart {
    pub(crate) subscription: Arc<Subscription>,
    /// The ID of the latest change.
    pub(crate) latest_event_id: String,
    /// Whether the subscription contains all changes after the requested event.
    pub(crate) is_resumed: bool,
}

/// The subscribers and the event history of one node.
#[derive(Debug)]
pub(crate) struct EventHub {
    node: NodeId,
    recent_trace: TraceBuffer,
    /// Whether tracing stays enabled without observers.
    traces_always: bool,
    observer_sender: Option<broadcast::Sender<TraceRecord>>,
    next_status_request_at: Option<Instant>,
    /// Until when tracing stays enabled because a client requested the trace.
    trace_until: Option<Instant>,
    subscriptions: Subscriptions,
    /// The rate limits, which are the only subscribers to their segments.
    rate_subscriptions: Subscriptions,
    /// The hash and the length of the member list. Receivers are woken on every change of a member or a
    /// service.
    member_list_hash_and_len: watch::Sender<(u64, usize)>,
    /// The latest catalog, if it has been read since the last change.
    cached_catalog: Option<Arc<Catalog>>,
    pub(crate) catalog_watchers: CatalogWatchers,
    /// A random ID that distinguishes this process's change numbers from those of other nodes and
    /// generations.
    stream_id: u64,
    /// The latest key changes, oldest first and consecutively numbered.
    recent_key_changes: VecDeque<KeyChange>,
    /// The number of the latest change.
    last_change_number: u64,
    encoded_entries: RefCell<EncodedEntries>,
    pub(crate) timings: LatencyHistograms,
    pub(crate) minutes: MinuteStats,
}

impl EventHub {
    pub(crate) fn new(
        engine: &mut Engine<Store>,
        traces_always: bool,
        pending_bytes_max: usize,
        now: Instant,
    ) -> Self {
        engine.record_facts(FACTS_MAX, now);
        Self {
            node: engine.id().clone(),
            recent_trace: TraceBuffer::default(),
            traces_always,
            observer_sender: None,
            next_status_request_at: None,
            trace_until: None,
            subscriptions: Subscriptions::new(pending_bytes_max),
            rate_subscriptions: Subscriptions::new(pending_bytes_max),
            member_list_hash_and_len: watch::Sender::default(),
            cached_catalog: None,
            catalog_watchers: CatalogWatchers::default(),
            stream_id: RandomState::new().hash_one(std::process::id()),
            recent_key_changes: VecDeque::new(),
            last_change_number: 0,
            encoded_entries: RefCell::default(),
            timings: LatencyHistograms::new(now),
            minutes: MinuteStats::new(engine, now),
        }
    }

    /// Appends an event to the trace and sends it to the observers.
    pub(crate) fn record_trace_event(&mut self, event: TraceEvent, now: Instant) {
        let record = TraceRecord { at: now, node: Some(self.node.clone()), event };
        if let Some(observed) = &self.observer_sender {
            // The send fails if the last observer has gone, which the next tick detects.
            let _ = observed.send(record.clone());
        }
        self.recent_trace.push(record);
    }

    /// Returns the recent trace, oldest first, including the number of discarded records. Also enables
    /// message tracing for a while.
    pub(crate) fn recent_trace(&mut self, engine: &mut Engine<Store>, now: Instant) -> Vec<TraceRecord> {
        self.trace_until = Some(now + TRACE_REQUEST_SPAN);
        engine.set_tracing(true);
        self.recent_trace.records()
    }

    /// Subscribes to the keys that start with one of `prefixes`.
    pub(crate) fn watch_keys(
        &mut self,
        prefixes: &Arc<[String]>,
        start: &WatchFrom,
        subscriber: SubscriberKind,
    ) -> WatchStart {
        let subscription = self.subscriptions.add(Topic::Keys(prefixes.clone()), subscriber);
        let mut is_resumed = false;
        if let WatchFrom::After(id) = start
            && let Some(missed) = self.changes_since(id, prefixes)
        {
            *subscription.changes() = missed;
            self.subscriptions.enforce_budget();
            is_resumed = true;
        }
        WatchStart { subscription, latest_event_id: self.event_id(self.last_change_number), is_resumed }
    }

    /// Converts a change to a watch event with the current value and a resumable ID.
    pub(crate) fn to_watch_event(&self, change: &KeyChange, engine: &Engine<Store>) -> WatchEvent {
        let encode = || convert::entry_of_kind(engine, &change.key, change.kind);
        let entry = self.encoded_entries.borrow_mut().get(&change.key, change.kind, encode);
        let mut event =
            WatchEvent::new(change.at.as_micros(), change.key.as_str().to_owned(), change.kind, entry);
        event.id = Some(self.event_id(change.sequence));
        event.from = change.from_peer.clone();
        event
    }

    /// Returns each key's latest change after the event `id`. Returns `None` if some changes have been
    /// discarded or the ID is from another process.
    fn changes_since(&self, id: &str, prefixes: &[String]) -> Option<PendingChanges> {
        let (stream_id, number) = id.split_once('-')?;
        let number: u64 = number.parse().ok()?;
        let oldest = self.last_change_number - self.recent_key_changes.len() as u64;
        if u64::from_str_radix(stream_id, 16) != Ok(self.stream_id)
            || !(oldest..=self.last_change_number).contains(&number)
        {
            return None;
        }
        let missed = self.recent_key_changes.iter().filter(|change| change.sequence > number);
        let mut changes = PendingChanges::default();
        for change in missed.filter(|change| is_watched_under_any(&change.key, prefixes)) {
            changes.insert(change);
        }
        changes.begin_batch();
        Some(changes)
    }

    fn event_id(&self, number: u64) -> String {
        format!("{:016x}-{number}", self.stream_id)
    }

    /// Subscribes to the segments of one rate limit.
    pub(super) fn watch_rate_segments(&mut self, prefix: &str) -> Arc<Subscription> {
        self.rate_subscriptions.add(Topic::RateSegments(prefix.to_owned()), SubscriberKind::Library)
    }

    /// Subscribes to the members' statuses.
    pub(crate) fn watch_members(&mut self) -> Arc<Subscription> {
        self.subscriptions.add(Topic::Members, SubscriberKind::Library)
    }

    /// Subscribes to members, their tags and their services.
    pub(crate) fn watch_cluster(&self) -> watch::Receiver<(u64, usize)> {
        self.member_list_hash_and_len.subscribe()
    }

    /// Returns the members and instances. All callers share one copy until either changes.
    pub(crate) fn catalog(&mut self, engine: &Engine<Store>, now: Instant) -> Arc<Catalog> {
        self.catalog_watchers.notify(engine, now);
        self.cached_catalog.get_or_insert_with(|| Arc::new(convert::catalog(engine, now))).clone()
    }

    fn invalidate_catalog(&mut self) {
        self.cached_catalog = None;
        self.catalog_watchers.mark_outdated();
    }

    /// Numbers a key change and keeps it for watchers that resume. Returns `None` if no watch can report the key.
    fn record_change(&mut self, event: &Event, now: Instant) -> Option<KeyChange> {
        let Event::Changed { key, kind, from } = event else { return None };
        if !is_listed(key.as_str()) {
            return None;
        }
        self.encoded_entries.get_mut().on_changed(key, *kind);
        self.last_change_number += 1;
        let number = self.last_change_number;
        let key = key.clone();
        let from = from.clone();
        let change = KeyChange { sequence: number, key, kind: *kind, at: now, from_peer: from };
        if self.recent_key_changes.len() == CHANGES_MAX {
            self.recent_key_changes.pop_front();
        }
        self.recent_key_changes.push_back(change.clone());
        Some(change)
    }

    /// Subscribes to the trace. Tracing and status requests stay enabled until the last observer drops its
    /// receiver.
    pub(crate) fn subscribe_to_trace(
        &mut self,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> broadcast::Receiver<TraceRecord> {
        let sender = self.observer_sender.get_or_insert_with(|| broadcast::Sender::new(OBSERVED_MAX));
        let receiver = sender.subscribe();
        engine.set_tracing(true);
        self.next_status_request_at.get_or_insert(now);
        receiver
    }

    /// Returns the number of subscribers of all kinds.
    pub(crate) fn subscriber_count(&self) -> u64 {
        self.subscriptions.iter().count() as u64
    }

    /// Returns the largest number of key changes pending for any subscriber.
    pub(crate) fn largest_backlog(&self) -> u64 {
        self.subscriptions
            .iter()
            .map(|subscription| subscription.changes().key_change_count() as u64)
            .max()
            .unwrap_or_default()
    }

    /// Sets whether tracing stays enabled without observers.
    pub(crate) fn set_traces_always(&mut self, always: bool, engine: &mut Engine<Store>) {
        self.traces_always = always;
        self.update_engine_tracing(engine);
    }

    fn update_engine_tracing(&self, engine: &mut Engine<Store>) {
        engine
            .set_tracing(self.traces_always || self.observer_sender.is_some() || self.trace_until.is_some());
    }

    pub(super) fn on_event(&mut self, event: Event, engine: &Engine<Store>, now: Instant) {
        let now = engine.state().unix(now);
        // These keys change with most requests, and would displace all others from the trace and from resumable watches.
        if let Event::Changed { key, kind, .. } = &event
            && key.as_str().starts_with(RATE_PREFIX)
        {
            let change = KeyChange { sequence: 0, key: key.clone(), kind: *kind, at: now, from_peer: None };
            return self.rate_subscriptions.on_event(&event, Some(&change), now);
        }
        // The writes of a long first sync are old, so their age would only cost a lookup each.
        let is_copying = || engine.sync_status().state == SyncState::Syncing && engine.repair().is_some();
        if let Event::Changed { key, kind, from } = &event
            && !is_copying()
        {
            self.timings.record_propagation(key, *kind, from.as_ref(), engine.state(), now);
        }
        // Notify unconditionally, because the hash ignores members that are gone.
        if matches!(event, Event::Member { .. } | Event::Service { .. }) {
            self.invalidate_catalog();
            self.member_list_hash_and_len.send_modify(|_| {});
        }
        let change = self.record_change(&event, now);
        self.subscriptions.on_event(&event, change.as_ref(), now);
        self.record_trace_event(TraceEvent::Node(event), now);
    }

    pub(super) fn on_notice(&mut self, notice: &Notice) {
        // A burst of merge reports could displace the other notice from the engine's queue.
        if matches!(notice, Notice::NodeChecksChanged { .. } | Notice::ClustersMerged { .. }) {
            self.invalidate_catalog();
            self.member_list_hash_and_len.send_modify(|_| {});
        }
    }

    /// Detects the changes that emit no event, such as those of tags.
    pub(super) fn on_drained(&mut self, engine: &Engine<Store>) {
        let list = (engine.members().hash().0, engine.members().len());
        if self.member_list_hash_and_len.send_if_modified(|last| mem::replace(last, list) != list) {
            self.invalidate_catalog();
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        [
            self.next_status_request_at,
            self.trace_until,
            self.catalog_watchers.deadline(),
            Some(self.minutes.deadline()),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    pub(super) fn tick(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.minutes.tick(engine, now);
        self.catalog_watchers.notify(engine, now);
        if self.next_status_request_at.is_some_and(|at| at <= now) {
            self.next_status_request_at = None;
            if self.observer_sender.as_ref().is_some_and(|observed| observed.receiver_count() > 0) {
                engine.request_status(SURVEYED, now);
                self.next_status_request_at = Some(now + SURVEY_INTERVAL);
            } else {
                self.observer_sender = None;
            }
        }
        self.trace_until.take_if(|until| *until <= now);
        self.update_engine_tracing(engine);
    }
}
