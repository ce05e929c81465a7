//! The tables of a node's rate limits, and the tasks that exchange their counts with the store.
//!
//! Requests lock a table directly, instead of calling the driver. The driver takes that lock for a bounded number of segments.

use super::logic::{CallAgent, StoreCaller, StoreDriver};
use crate::observability::subscription::Subscription;
use rumormill_agent::tasks::rate_limit::{RateDecision, RateTable, UserHash};
use rumormill_core::Duration;
use rumormill_core::store::Key;
use rumormill_replica::clock::Clock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::time::sleep;

/// Maximum number of rate limits of one node.
pub(crate) const RATE_LIMITS_MAX: usize = 64;

/// Minimum time between two exchanges with the store. The requests in between share their writes.
const EXCHANGE_INTERVAL: std::time::Duration = std::time::Duration::from_millis(20);

/// Maximum number of segments that one call reads or writes. It bounds the traffic of a limit at about 1.5 MB/s for each peer.
const SEGMENTS_PER_CALL: usize = 64;

/// The rate limits of a node, by name and window.
#[derive(Debug, Default)]
pub(crate) struct RateLimits(Mutex<BTreeMap<(String, Duration), Arc<SharedTable>>>);

#[derive(Debug)]
pub(crate) struct SharedTable {
    table: Mutex<RateTable>,
    clock: Clock,
    request_counted: Notify,
}

impl RateLimits {
    /// Returns the table of a limit, and creates it if necessary. Returns `None` if the node has too many limits.
    pub(crate) fn open(
        &self,
        name: String,
        window: Duration,
        users_max: u32,
        caller: StoreCaller,
        driver: &mut StoreDriver,
    ) -> Option<Arc<SharedTable>> {
        let mut tables = lock(&self.0);
        let id = (name, window);
        if let Some(table) = tables.get(&id) {
            return Some(table.clone());
        }
        if tables.len() >= RATE_LIMITS_MAX {
            return None;
        }
        let clock = driver.clock;
        let table = RateTable::new(&id.0, window, users_max, driver.engine().state(), clock.unix_now());
        let subscription = driver.logic.events.watch_rate_segments(table.key_prefix());
        let table = Arc::new(SharedTable { table: Mutex::new(table), clock, request_counted: Notify::new() });
        tokio::spawn(exchange_counts(table.clone(), subscription, caller));
        tables.insert(id, table.clone());
        Some(table)
    }

    /// Writes all unpublished counts to the store, so that they outlive this start of the node.
    pub(crate) async fn publish_all(&self, caller: &StoreCaller) {
        let tables: Vec<Arc<SharedTable>> = lock(&self.0).values().cloned().collect();
        for shared in tables {
            // A stopped node has nowhere to write them.
            let _ = caller
                .call_agent(move |agent, now| lock(&shared.table).publish(agent, usize::MAX, now))
                .await;
        }
    }
}

impl SharedTable {
    pub(crate) fn check(&self, user: UserHash, limit: u32) -> RateDecision {
        let mut table = lock(&self.table);
        // Read the time under the lock, so that checks see it in order.
        let decision = table.check(user, limit, self.clock.unix_now());
        drop(table);
        if decision.is_allowed() {
            self.request_counted.notify_one();
        }
        decision
    }
}

/// Publishes this node's counts and reads those of other nodes, until the node stops.
async fn exchange_counts(shared: Arc<SharedTable>, subscription: Arc<Subscription>, caller: StoreCaller) {
    loop {
        tokio::select! {
            biased;
            () = caller.exited() => return,
            () = shared.request_counted.notified() => {}
            () = subscription.changed() => {}
        }
        let changes = subscription.take_changes().queued_key_changes;
        let changed_keys: Vec<Key> = changes.into_keys().map(|(key, _)| key).collect();
        for keys in changed_keys.chunks(SEGMENTS_PER_CALL).map(<[Key]>::to_vec) {
            let shared = shared.clone();
            let read = caller.call_agent(move |agent, _| {
                let mut table = lock(&shared.table);
                keys.iter().for_each(|key| table.on_key_changed(key, agent.engine().state()));
            });
            if read.await.is_err() {
                return;
            }
        }
        let shared = shared.clone();
        let exchanged = caller.call_agent(move |agent, now| {
            let mut table = lock(&shared.table);
            table.publish(agent, SEGMENTS_PER_CALL, now);
            if table.has_unpublished_segments() {
                shared.request_counted.notify_one();
            }
        });
        if exchanged.await.is_err() {
            return;
        }
        sleep(EXCHANGE_INTERVAL).await;
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
