//! Wakes the watchers of the parts of the catalog that have changed.

use rumormill_agent::observe::{CatalogPart, CatalogSnapshot};
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::BTreeMap;
use tokio::sync::watch;

/// Minimum interval between two searches for changes, each of which visits all members. The first change is not delayed.
const SEARCH_INTERVAL_MIN: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(crate) struct CatalogWatchers {
    senders: BTreeMap<CatalogPart, watch::Sender<()>>,
    /// The number of senders at which those without a receiver are next removed.
    prune_at_len: usize,
    /// The state of which all watchers have been notified. It is empty if there are none.
    snapshot: CatalogSnapshot,
    is_snapshot_outdated: bool,
    next_search_at: Instant,
}

impl CatalogWatchers {
    /// Returns a receiver that is woken after each later change of `part`.
    #[cfg_attr(not(feature = "consul"), expect(dead_code, reason = "only the Consul API watches parts"))]
    pub(crate) fn watch(
        &mut self,
        part: CatalogPart,
        engine: &Engine<Store>,
        now: Instant,
    ) -> watch::Receiver<()> {
        self.notify(engine, now);
        if self.senders.len() >= self.prune_at_len {
            self.remove_unwatched();
        }
        if self.senders.is_empty() {
            self.snapshot = CatalogSnapshot::take(engine);
        }
        self.senders.entry(part).or_default().subscribe()
    }

    /// Records that the catalog may have changed.
    pub(super) fn mark_outdated(&mut self) {
        self.is_snapshot_outdated = !self.senders.is_empty();
    }

    /// Returns when [`notify`](Self::notify) is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.is_snapshot_outdated.then_some(self.next_search_at)
    }

    /// Wakes the watchers of the parts that have changed since the previous call.
    ///
    /// This must also be called whenever a catalog is built. Otherwise a watcher could read a change that is undone before the
    /// next search, and would then keep its outdated result.
    pub(super) fn notify(&mut self, engine: &Engine<Store>, now: Instant) {
        if !std::mem::take(&mut self.is_snapshot_outdated) {
            return;
        }
        self.next_search_at = now + SEARCH_INTERVAL_MIN;
        self.remove_unwatched();
        let earlier = std::mem::take(&mut self.snapshot);
        if self.senders.is_empty() {
            return;
        }
        self.snapshot = CatalogSnapshot::take(engine);
        for part in self.snapshot.changes_since(&earlier) {
            if let Some(sender) = self.senders.get(&part) {
                sender.send_replace(());
            }
        }
    }

    fn remove_unwatched(&mut self) {
        self.senders.retain(|_, sender| !sender.is_closed());
        self.prune_at_len = 2 * self.senders.len();
    }
}
