//! Generates the write load and verifies that acknowledged writes survive.
//!
//! Each writer writes increasing values to its own key, and all writers increment one shared counter. A write
//! that was acknowledged as durable must be present at the end. Any other write may or may not be present.
//!
//! Concurrent writes are resolved by timestamp, so a skewed clock can make an older write win. While a clock
//! is skewed, and for as long as other nodes' clocks may be affected, any of a writer's recent values is
//! accepted. All nodes must still agree on the value, no other data may be missing, and a subsequent write
//! must supersede it.

use super::client::Client;
use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use rumormill_api::{EntryView, KeyList};
use rumormill_core::state::hlc::AHEAD_MAX;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::sleep;

/// Number of writers that do not wait for durability. A durable write takes about 100 ms.
const NON_DURABLE_WRITERS: usize = 8;

/// Delay after each acknowledged write.
const WRITE_PAUSE: Duration = Duration::from_millis(5);

/// Allowance for the duration of `rewrite_all`, in microseconds. It is far above the expected duration.
const SLACK_US: u128 = 10_000_000;

/// Key of the shared counter.
const COUNTER: &str = "soak-visits";

#[derive(Debug, Default)]
struct Writer {
    /// Whether this writer uses durable writes.
    is_durable: bool,
    attempts: u64,
    /// The last value that was acknowledged as durable.
    last_durable_value: u64,
    /// Values that were not acknowledged as durable. They may take effect at any time, even after later
    /// writes.
    unconfirmed_values: Vec<u64>,
    /// Earlier values that may win over `last_durable_value` because of clock skew.
    values_during_skew: Vec<u64>,
    /// The time until which timestamps are unreliable.
    skewed_until: Option<Instant>,
    /// Lower and upper bounds on this writer's contribution to the counter.
    increments_min: i64,
    increments_max: i64,
    durable_writes: u64,
}

/// All writers. They run until the process exits.
#[derive(Debug)]
pub(crate) struct Writers {
    writers: Vec<Arc<Mutex<Writer>>>,
    acknowledged_writes: Arc<AtomicU64>,
}

/// A guard that pauses all writers until it is dropped.
pub(crate) struct PausedWriters<'a>(Vec<MutexGuard<'a, Writer>>);

impl Writers {
    /// Starts `durable_writers` writers that use durable writes, and `NON_DURABLE_WRITERS` writers that do not.
    pub(crate) fn start(nodes: Vec<Client>, durable_writers: usize) -> Self {
        let nodes = Arc::new(nodes);
        let acknowledged_writes = Arc::new(AtomicU64::new(0));
        let start = |number: usize| {
            let writer = Writer { is_durable: number < durable_writers, ..Writer::default() };
            let writer = Arc::new(Mutex::new(writer));
            tokio::spawn(write(number, writer.clone(), nodes.clone(), acknowledged_writes.clone()));
            writer
        };
        Self { writers: (0..durable_writers + NON_DURABLE_WRITERS).map(start).collect(), acknowledged_writes }
    }

    /// Returns the number of writes acknowledged so far.
    pub(crate) fn acknowledged_writes(&self) -> u64 {
        self.acknowledged_writes.load(Ordering::Relaxed)
    }

    /// Waits for writes in progress to finish, then pauses all writers.
    pub(crate) async fn pause(&self) -> PausedWriters<'_> {
        let mut writers = Vec::new();
        for writer in &self.writers {
            writers.push(writer.lock().await);
        }
        PausedWriters(writers)
    }
}

async fn write(
    number: usize,
    writer: Arc<Mutex<Writer>>,
    nodes: Arc<Vec<Client>>,
    acknowledged_writes: Arc<AtomicU64>,
) {
    for turn in 0..usize::MAX {
        let mut writer = writer.lock().await;
        let is_durable = writer.is_durable;
        let query = if is_durable { "" } else { "?durable=false" };
        let node = &nodes[(number * 7 + turn / 5) % nodes.len()];
        writer.attempts += 1;
        let value = writer.attempts;
        let is_acknowledged = if turn % 4 == 3 {
            writer.increments_max += 1;
            let path = format!("counters/{COUNTER}{query}");
            let response = node.send::<Value>(hyper::Method::POST, &path, Some(&json!({ "by": 1 }))).await;
            writer.increments_min += i64::from(response.is_ok() && is_durable);
            response.is_ok()
        } else {
            let path = format!("keys/soak/{number}{query}");
            let response =
                node.send::<Value>(hyper::Method::PUT, &path, Some(&json!({ "value": value }))).await;
            match response {
                Ok(_) if is_durable => writer.record_durable_value(value),
                _ => writer.unconfirmed_values.push(value),
            }
            response.is_ok()
        };
        writer.durable_writes += u64::from(is_acknowledged && is_durable);
        drop(writer);
        acknowledged_writes.fetch_add(u64::from(is_acknowledged), Ordering::Relaxed);
        sleep(if is_acknowledged { WRITE_PAUSE } else { Duration::from_millis(100) }).await;
    }
}

impl Writer {
    fn record_durable_value(&mut self, value: u64) {
        let before = std::mem::replace(&mut self.last_durable_value, value);
        if self.skewed_until.is_some_and(|until| Instant::now() < until) {
            self.values_during_skew.push(before);
        }
    }
}

impl PausedWriters<'_> {
    /// Treats timestamps as unreliable for the next `span`.
    pub(crate) fn tolerate_skew_for(&mut self, span: Duration) {
        let until = Instant::now() + span;
        self.0.iter_mut().for_each(|writer| writer.skewed_until = Some(until));
    }

    /// Returns `true` if clock skew may have let an older value win.
    pub(crate) fn wrote_during_skew(&self) -> bool {
        self.0.iter().any(|writer| !writer.values_during_skew.is_empty())
    }

    /// Writes a new value for each durable writer through `node`, which must be fully synchronised so that
    /// the new values supersede all earlier ones. Fails if a timestamp is further ahead than the maximum
    /// accepted clock skew.
    pub(crate) async fn rewrite_all(&mut self, node: &Client) -> anyhow::Result<()> {
        let latest_allowed = SystemTime::now() + Duration::from_micros(AHEAD_MAX.as_micros());
        let latest_allowed_us = latest_allowed.duration_since(UNIX_EPOCH)?.as_micros();
        let writers = self.0.iter_mut().filter(|writer| writer.is_durable);
        let writes = writers.enumerate().map(|(number, writer)| async move {
            writer.attempts += 1;
            let path = format!("keys/soak/{number}?durable=true");
            let body = json!({ "value": writer.attempts });
            let written: EntryView = node.send(hyper::Method::PUT, &path, Some(&body)).await?;
            writer.last_durable_value = writer.attempts;
            writer.durable_writes += 1;
            writer.values_during_skew.clear();
            let stamp = u128::from(written.stamp_us.context("the register has no timestamp")?);
            ensure!(
                stamp <= latest_allowed_us + SLACK_US,
                "'{path}' has timestamp {stamp}, which exceeds the limit {latest_allowed_us}"
            );
            anyhow::Ok(())
        });
        try_join_all(writes).await?;
        Ok(())
    }

    /// Returns the number of attempted writes and the number acknowledged as durable.
    pub(crate) fn write_counts(&self) -> (u64, u64) {
        self.0.iter().fold((0, 0), |sum, writer| (sum.0 + writer.attempts, sum.1 + writer.durable_writes))
    }

    /// Checks that the data on `node` is consistent with all acknowledged writes.
    pub(crate) async fn check(&self, node: &Client) -> anyhow::Result<()> {
        let list: KeyList = node.get("keys?prefix=soak").await?;
        let value = |key: &str| {
            list.keys.iter().find(|entry| entry.key == key).and_then(|entry| entry.value.as_i64())
        };
        for (number, writer) in self.0.iter().enumerate() {
            let key = format!("soak/{number}");
            let read = value(&key).unwrap_or_default().cast_unsigned();
            let Writer { last_durable_value, unconfirmed_values, values_during_skew, .. } = &**writer;
            let is_right = read == *last_durable_value
                || unconfirmed_values.contains(&read)
                || values_during_skew.contains(&read);
            ensure!(is_right, "'{key}' is {read}, but {last_durable_value} was acknowledged as durable");
        }
        let least: i64 = self.0.iter().map(|writer| writer.increments_min).sum();
        let most: i64 = self.0.iter().map(|writer| writer.increments_max).sum();
        let read = value(COUNTER).unwrap_or_default();
        ensure!((least..=most).contains(&read), "the counter is {read}; expected {least} to {most}");
        Ok(())
    }
}
