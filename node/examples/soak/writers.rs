//! Generates the write load and verifies that acknowledged writes survive.
//!
//! Each writer writes increasing values to its own key, and all writers increment one shared counter. A write
//! that was acknowledged as durable must be present at the end. Any other write may or may not be present.
//!
//! Concurrent writes are resolved by timestamp, so a skewed clock can make an older write win. While a clock
//! is skewed, and for as long as other nodes' clocks may be affected, any of a writer's recent values is
//! accepted. All nodes must still agree on the value, no other data may be missing, and a subsequent write
//! must supersede it.

use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use rumormill_api::{EntryView, KeyList};
use rumormill_core::state::hlc::AHEAD_MAX;
use rumormill_node::client::Client;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::sleep;

/// Number of writers that do not wait for durability. A durable write takes about 100 ms.
const HASTY: usize = 8;

/// Delay after each acknowledged write.
const REST: Duration = Duration::from_millis(5);

/// Allowance for the duration of `rewrite_all`, in microseconds. It is far above the expected duration.
const SLACK_US: u128 = 10_000_000;

/// Key of the shared counter.
const COUNTER: &str = "soak-visits";

#[derive(Debug, Default)]
struct Writer {
    /// Whether this writer uses durable writes.
    is_patient: bool,
    attempted: u64,
    /// The last value that was acknowledged as durable.
    promised: u64,
    /// Values that were not acknowledged as durable. They may take effect at any time, even after later
    /// writes.
    open: Vec<u64>,
    /// Earlier values that may win over `promised` because of clock skew.
    doubtful: Vec<u64>,
    /// The time until which timestamps are unreliable.
    doubted_until: Option<Instant>,
    /// Lower and upper bounds on this writer's contribution to the counter.
    added: (i64, i64),
    done: u64,
}

/// All writers. They run until the process exits.
#[derive(Debug)]
pub(crate) struct Writers {
    all: Vec<Arc<Mutex<Writer>>>,
    answered: Arc<AtomicU64>,
}

/// A guard that pauses all writers until it is dropped.
pub(crate) struct Paused<'a>(Vec<MutexGuard<'a, Writer>>);

impl Writers {
    /// Starts `patient` writers that use durable writes, and `HASTY` writers that do not.
    pub(crate) fn start(nodes: Vec<Client>, patient: usize) -> Self {
        let (nodes, answered) = (Arc::new(nodes), Arc::new(AtomicU64::new(0)));
        let start = |number: usize| {
            let writer = Writer { is_patient: number < patient, ..Writer::default() };
            let writer = Arc::new(Mutex::new(writer));
            tokio::spawn(write(number, writer.clone(), nodes.clone(), answered.clone()));
            writer
        };
        Self { all: (0..patient + HASTY).map(start).collect(), answered }
    }

    /// Returns the number of writes acknowledged so far.
    pub(crate) fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Waits for writes in progress to finish, then pauses all writers.
    pub(crate) async fn pause(&self) -> Paused<'_> {
        let mut writers = Vec::new();
        for writer in &self.all {
            writers.push(writer.lock().await);
        }
        Paused(writers)
    }
}

async fn write(number: usize, writer: Arc<Mutex<Writer>>, nodes: Arc<Vec<Client>>, all: Arc<AtomicU64>) {
    for turn in 0_usize.. {
        let mut writer = writer.lock().await;
        let is_patient = writer.is_patient;
        let query = if is_patient { "?durable=true" } else { "" };
        let node = &nodes[(number * 7 + turn / 5) % nodes.len()];
        writer.attempted += 1;
        let now = writer.attempted;
        let answered = if turn % 4 == 3 {
            writer.added.1 += 1;
            let path = format!("counters/{COUNTER}{query}");
            let answer = node.send::<Value>(hyper::Method::POST, &path, Some(&json!({ "by": 1 }))).await;
            writer.added.0 += i64::from(answer.is_ok() && is_patient);
            answer.is_ok()
        } else {
            let path = format!("keys/soak/{number}{query}");
            let answer = node.send::<Value>(hyper::Method::PUT, &path, Some(&json!({ "value": now }))).await;
            match answer {
                Ok(_) if is_patient => writer.promise(now),
                _ => writer.open.push(now),
            }
            answer.is_ok()
        };
        writer.done += u64::from(answered && is_patient);
        drop(writer);
        all.fetch_add(u64::from(answered), Ordering::Relaxed);
        sleep(if answered { REST } else { Duration::from_millis(100) }).await;
    }
}

impl Writer {
    fn promise(&mut self, value: u64) {
        let before = std::mem::replace(&mut self.promised, value);
        if self.doubted_until.is_some_and(|until| Instant::now() < until) {
            self.doubtful.push(before);
        }
    }
}

impl Paused<'_> {
    /// Treats timestamps as unreliable for the next `span`.
    pub(crate) fn doubt(&mut self, span: Duration) {
        let until = Instant::now() + span;
        self.0.iter_mut().for_each(|writer| writer.doubted_until = Some(until));
    }

    /// Returns `true` if clock skew may have let an older value win.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.0.iter().any(|writer| !writer.doubtful.is_empty())
    }

    /// Writes a new value for each durable writer through `node`, which must be fully synchronised so that
    /// the new values supersede all earlier ones. Fails if a timestamp is further ahead than the maximum
    /// accepted clock skew.
    pub(crate) async fn rewrite_all(&mut self, node: &Client) -> anyhow::Result<()> {
        let believed = SystemTime::now() + Duration::from_micros(AHEAD_MAX.as_micros());
        let believed_us = believed.duration_since(UNIX_EPOCH)?.as_micros();
        let patient = self.0.iter_mut().filter(|writer| writer.is_patient);
        let writes = patient.enumerate().map(|(number, writer)| async move {
            writer.attempted += 1;
            let path = format!("keys/soak/{number}?durable=true");
            let body = json!({ "value": writer.attempted });
            let written: EntryView = node.send(hyper::Method::PUT, &path, Some(&body)).await?;
            writer.promised = writer.attempted;
            writer.done += 1;
            writer.doubtful.clear();
            let stamp = u128::from(written.stamp_us.context("the register has no timestamp")?);
            ensure!(
                stamp <= believed_us + SLACK_US,
                "'{path}' has timestamp {stamp}, which exceeds the limit {believed_us}"
            );
            anyhow::Ok(())
        });
        try_join_all(writes).await?;
        Ok(())
    }

    /// Returns the number of attempted writes and the number acknowledged as durable.
    pub(crate) fn count(&self) -> (u64, u64) {
        self.0.iter().fold((0, 0), |sum, writer| (sum.0 + writer.attempted, sum.1 + writer.done))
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
            let Writer { promised, open, doubtful, .. } = &**writer;
            let is_right = read == *promised || open.contains(&read) || doubtful.contains(&read);
            ensure!(is_right, "'{key}' is {read}, but {promised} was acknowledged as durable");
        }
        let (least, most) =
            self.0.iter().fold((0, 0), |sum, writer| (sum.0 + writer.added.0, sum.1 + writer.added.1));
        let read = value(COUNTER).unwrap_or_default();
        ensure!((least..=most).contains(&read), "the counter is {read}; expected {least} to {most}");
        Ok(())
    }
}
