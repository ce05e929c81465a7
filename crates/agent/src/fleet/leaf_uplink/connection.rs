//! The requests for data on one connection.

use super::chunks::{ChunkQueue, ChunkRequest};
use super::mirror::Mirror;
use crate::LOG_TARGET;
use crate::fleet::leaf_hub::protocol::{Entry, KeyRange, LeafMessage, REQUEST_ITEMS_MAX};
use crate::keys::fleet::leaves::Grant;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use tracing::warn;

/// How long a settled hub must lack a cached write before that write counts as lost.
const LOST_AFTER: Duration = Duration::from_secs(60);

/// The interval at which the leaf asks again about a write that its hub has not seen.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Transfers {
    grant: Grant,
    /// Since when the hub's grant precedes the mirror's. The leaf then keeps its own, and copies only the keys in both.
    stale_since: Option<Instant>,
    scan: Option<Scan>,
    changed: BTreeSet<Key>,
    /// The keys whose cached write the hub has not seen, and since when.
    pub(super) ahead: BTreeMap<Key, Instant>,
    recheck_at: Instant,
    is_watching: bool,
    request: Option<Request>,
}

/// A comparison of all keys.
#[derive(Debug, Default)]
struct Scan {
    after: Option<Key>,
    /// Whether a key that it has passed may have changed.
    must_repeat: bool,
}

#[derive(Debug)]
enum Request {
    Compare {
        keys: Vec<Key>,
        range: Option<KeyRange>,
    },
    Chunks(ChunkRequest),
    /// A request from before a change of the grant.
    Obsolete,
}

/// The parts of the leaf that a response changes.
pub(super) struct LocalData<'a> {
    pub(super) mirror: &'a mut Mirror,
    pub(super) chunks: &'a mut ChunkQueue,
    pub(super) engine: &'a mut Engine<Store>,
}

impl Transfers {
    /// Starts to compare all keys. `previous` is the state under the connection's earlier grant.
    pub(super) fn new(grant: Grant, previous: Option<Self>, local: LocalData<'_>, now: Instant) -> Self {
        let is_stale = local.mirror.grant.as_ref().is_some_and(|own| grant.stamp_us < own.stamp_us);
        if !is_stale {
            drop_ungranted_keys(&grant, local, now);
        }
        Self {
            grant,
            stale_since: is_stale.then_some(now),
            scan: Some(Scan::default()),
            changed: BTreeSet::new(),
            ahead: BTreeMap::new(),
            recheck_at: now,
            is_watching: false,
            request: previous.and_then(|previous| previous.request).map(|_| Request::Obsolete),
        }
    }

    /// Accepts an earlier grant once the later one counts as lost.
    pub(super) fn review_grant(&mut self, settled_for: Duration, local: LocalData<'_>, now: Instant) {
        if self.stale_since.take_if(|since| now.since(*since).min(settled_for) >= LOST_AFTER).is_some() {
            drop_ungranted_keys(&self.grant, local, now);
            self.scan = Some(Scan::default());
            self.request = self.request.take().map(|_| Request::Obsolete);
        }
    }

    pub(super) fn awaits_response(&self) -> bool {
        self.request.is_some()
    }

    /// Returns `true` if the leaf has compared every key that the hub has reported as changed.
    pub(super) fn is_caught_up(&self) -> bool {
        self.scan.is_none()
            && self.changed.is_empty()
            && !matches!(self.request, Some(Request::Compare { .. }))
    }

    pub(super) fn deadline(&self, chunks: &ChunkQueue) -> Option<Instant> {
        let recheck_at = (!self.ahead.is_empty()).then_some(self.recheck_at);
        recheck_at.into_iter().chain(chunks.deadline()).min().filter(|_| self.request.is_none())
    }

    pub(super) fn next_message(&mut self, local: LocalData<'_>, now: Instant) -> Option<LeafMessage> {
        if self.request.is_some() {
            return None;
        }
        let LocalData { mirror, chunks, engine } = local;
        if now >= self.recheck_at && self.changed.is_empty() && !self.ahead.is_empty() {
            self.recheck_at = now + RECHECK_INTERVAL;
            self.changed.extend(self.ahead.keys().cloned());
        }
        if let Some((keys, range)) = self.next_comparison(mirror) {
            let cached = keys.iter().map(|key| mirror.describe(key, engine.state())).collect();
            self.request = Some(Request::Compare { keys, range: range.clone() });
            return Some(LeafMessage::Compare { cached, range });
        }
        let request = chunks.next_request(engine, now)?;
        let hashes = request.hashes.iter().map(|hash| hash.0).collect();
        let message = LeafMessage::Chunks { key: request.key.clone(), hashes };
        self.request = Some(Request::Chunks(request));
        Some(message)
    }

    /// Returns `true` if the leaf must now send [`LeafMessage::Watch`].
    pub(super) fn begin_watch(&mut self) -> bool {
        let is_due = !self.is_watching && self.is_caught_up();
        self.is_watching |= is_due;
        is_due
    }

    pub(super) fn on_changed(&mut self, keys: Option<Vec<Key>>) {
        self.is_watching = false;
        match (keys, &mut self.scan) {
            (Some(keys), _) => self.changed.extend(keys),
            (None, Some(scan)) => scan.must_repeat = true,
            (None, None) => self.scan = Some(Scan::default()),
        }
    }

    /// Returns the keys that have changed on the leaf.
    pub(super) fn on_entries(
        &mut self,
        entries: Vec<Entry>,
        through: Option<Key>,
        settled_for: Duration,
        local: LocalData<'_>,
        now: Instant,
    ) -> Vec<Key> {
        let Some(Request::Compare { keys, range }) = self.request.take() else { return Vec::new() };
        let LocalData { mirror, chunks, engine } = local;
        for key in find_ended_omissions(&mirror.omitted, &keys, range.as_ref(), through.as_ref(), &entries) {
            mirror.set_omitted(&key, false, engine, now);
        }
        let mut ahead_since = BTreeMap::new();
        for key in keys {
            if through.as_ref().is_none_or(|last| key <= *last) {
                ahead_since.extend(self.ahead.remove_entry(&key));
            } else if range.is_none() {
                self.changed.insert(key);
            }
        }
        let mut applied = Vec::new();
        for entry in entries.into_iter().filter(|entry| self.grant.scope.contains(entry.key.as_str())) {
            let is_withdrawn =
                mirror.grant.as_ref().is_some_and(|own| !own.scope.contains(entry.key.as_str()));
            if self.stale_since.is_some() && is_withdrawn {
                continue;
            }
            if entry.is_omitted && engine.state().register(&entry.key).is_none() {
                mirror.set_omitted(&entry.key, true, engine, now);
                continue;
            }
            if !mirror.is_newer(&entry) {
                let since = ahead_since.get(&entry.key).copied().unwrap_or(now);
                if now.since(since).min(settled_for) < LOST_AFTER {
                    self.ahead.insert(entry.key, since);
                    continue;
                }
                warn!(target: LOG_TARGET, key = %entry.key, "the cluster has lost a write that this leaf had; using the hub's value");
            }
            chunks.review(entry.key.clone());
            applied.push(entry.key.clone());
            mirror.apply(entry, engine, now);
        }
        if let Some(range) = range {
            self.advance_scan(through.or(range.through), mirror, engine, now);
        }
        applied
    }

    pub(super) fn on_chunks(&mut self, response: Vec<Option<Value>>, local: LocalData<'_>, now: Instant) {
        if let Some(Request::Chunks(request)) = self.request.take() {
            local.chunks.store(request, response, local.engine, now);
        }
    }

    fn next_comparison(&mut self, mirror: &Mirror) -> Option<(Vec<Key>, Option<KeyRange>)> {
        if let Some(Scan { after, .. }) = &self.scan {
            let keys: Vec<Key> = mirror.keys_after(after.as_ref()).take(REQUEST_ITEMS_MAX).cloned().collect();
            let through = keys.last().filter(|_| keys.len() == REQUEST_ITEMS_MAX).cloned();
            return Some((keys, Some(KeyRange { after: after.clone(), through })));
        }
        let keys: Vec<Key> =
            std::iter::from_fn(|| self.changed.pop_first()).take(REQUEST_ITEMS_MAX).collect();
        (!keys.is_empty()).then_some((keys, None))
    }

    fn advance_scan(
        &mut self,
        after: Option<Key>,
        mirror: &mut Mirror,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        let Some(scan) = &mut self.scan else { return };
        if after.is_some() {
            scan.after = after;
            return;
        }
        self.scan = scan.must_repeat.then(Scan::default);
        if self.stale_since.is_none() {
            mirror.set_grant(Some(self.grant.clone()), engine, now);
        }
    }
}

/// Returns the `omitted` keys that a response covers, and for which it has no entry. The request named `keys` and `range`.
fn find_ended_omissions(
    omitted: &BTreeSet<Key>,
    keys: &[Key],
    range: Option<&KeyRange>,
    through: Option<&Key>,
    entries: &[Entry],
) -> Vec<Key> {
    let precedes = |key: &Key, last: Option<&Key>| last.is_none_or(|last| key <= last);
    let mut ended: Vec<&Key> = keys.iter().filter(|key| omitted.contains(*key)).collect();
    if let Some(range) = range {
        let start = range.after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let following = omitted.range::<Key, _>((start, Bound::Unbounded));
        ended.extend(following.take_while(|key| precedes(key, through.or(range.through.as_ref()))));
    }
    ended.retain(|key| precedes(key, through) && entries.iter().all(|entry| entry.key != **key));
    ended.into_iter().cloned().collect()
}

/// Removes the keys outside a new grant. Until the leaf has compared all keys, it serves only those that both grants contain.
fn drop_ungranted_keys(grant: &Grant, local: LocalData<'_>, now: Instant) {
    let LocalData { mirror, chunks, engine } = local;
    for key in mirror.retain(&grant.scope, engine, now) {
        chunks.review(key);
    }
    let common = mirror.grant.as_ref().and_then(|previous| grant.within(&previous.scope));
    mirror.set_grant(common, engine, now);
}
