//! Writes to all nodes of a cluster in the background, and records the acknowledged writes.

use super::nodes::{COUNTER, Node};
use anyhow::{Context, Result};
use rumormill_testkit::{http, wait_for};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Pause between two writes. Each node receives several while it starts or stops.
const PAUSE: Duration = Duration::from_millis(20);

/// A thread that sets a new key and increments the counter on each node in turn, even on one that is restarting.
pub(crate) struct Writer {
    written: Arc<Mutex<Written>>,
    /// The thread ends when this is dropped.
    stop: Sender<()>,
    thread: JoinHandle<()>,
}

/// The data that a cluster must have.
#[derive(Debug, Clone, Default)]
pub(crate) struct Written {
    pub(crate) registers: BTreeMap<String, Value>,
    /// The sum of the acknowledged increments.
    counter_min: u64,
    /// The sum of all increments that may have been applied.
    counter_max: u64,
    /// Number of keys that each address has acknowledged.
    acknowledged: BTreeMap<String, usize>,
}

impl Writer {
    /// Starts to write to `nodes`, which have the data in `backup`.
    pub(crate) fn start(nodes: &[Node], token: Option<String>, backup: &str) -> Result<Self> {
        let mut registers = parse_backup(backup)?;
        let counter =
            registers.remove(COUNTER).and_then(|sum| sum.as_u64()).context("there is no counter")?;
        let written = Written { registers, counter_min: counter, counter_max: counter, ..Written::default() };
        let written = Arc::new(Mutex::new(written));
        let addresses: Vec<String> = nodes.iter().map(|node| node.process.listen().to_owned()).collect();
        let (stop, stopped) = mpsc::channel();
        let shared = Arc::clone(&written);
        let thread = thread::spawn(move || {
            for (number, address) in addresses.iter().cycle().enumerate() {
                if stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
                write(address, token.as_deref(), number, &shared);
            }
        });
        Ok(Self { written, stop, thread })
    }

    /// Waits until each node has acknowledged another write, and returns the data so far.
    pub(crate) fn wait_for_writes(&self, nodes: &[Node]) -> Result<Written> {
        let before = lock(&self.written).acknowledged.clone();
        for node in nodes {
            let address = node.process.listen();
            wait_for(&format!("{} to acknowledge a write", node.name()), || {
                Ok(lock(&self.written).acknowledged.get(address) > before.get(address))
            })?;
        }
        let mut written = lock(&self.written).clone();
        // The increments continue.
        written.counter_max = u64::MAX;
        Ok(written)
    }

    /// Stops writing, and returns the final data.
    pub(crate) fn finish(self) -> Written {
        drop(self.stop);
        self.thread.join().expect("the writer does not panic");
        lock(&self.written).clone()
    }
}

impl Written {
    /// Waits until `node` has every acknowledged write.
    pub(crate) fn wait_on(&self, node: &Node) -> Result<()> {
        let mut lost = Vec::new();
        let result = wait_for(&format!("{} to have all acknowledged writes", node.name()), || {
            lost = self.missing_from(&node.backup()?)?;
            Ok(lost.is_empty())
        });
        result
            .with_context(|| format!("{} keys are missing or wrong, such as {:?}", lost.len(), lost.first()))
    }

    /// Returns the keys that are missing from a backup, or have a wrong value.
    fn missing_from(&self, backup: &str) -> Result<Vec<String>> {
        let values = parse_backup(backup)?;
        let mut missing = Vec::new();
        for (key, value) in &self.registers {
            if values.get(key) != Some(value) {
                missing.push(key.clone());
            }
        }
        let counter = values.get(COUNTER).and_then(Value::as_u64).unwrap_or(0);
        let expected = self.counter_min..=self.counter_max;
        if !expected.contains(&counter) {
            missing.push(format!("{COUNTER} ({counter} is not in {expected:?})"));
        }
        Ok(missing)
    }
}

fn write(address: &str, token: Option<&str>, number: usize, written: &Mutex<Written>) {
    let is_acknowledged = |method, path: &str, body: &str| {
        http::send(address, method, path, token, body).is_ok_and(|response| response.status == 200)
    };
    let key = format!("during/{number}");
    if !is_acknowledged("PUT", &format!("/api/v1/keys/{key}"), &format!(r#"{{"value":{number}}}"#)) {
        return;
    }
    let is_counted = is_acknowledged("POST", &format!("/api/v1/counters/{COUNTER}"), r#"{"by":1}"#);
    let mut written = lock(written);
    written.registers.insert(key, number.into());
    written.counter_max += 1;
    if is_counted {
        written.counter_min += 1;
        *written.acknowledged.entry(address.to_owned()).or_default() += 1;
    }
}

fn parse_backup(backup: &str) -> Result<BTreeMap<String, Value>> {
    let mut values = BTreeMap::new();
    for line in backup.lines() {
        let mut entry: Value = serde_json::from_str(line)?;
        let key = entry["key"].as_str().context("a line of the backup has no key")?.to_owned();
        values.insert(key, entry["value"].take());
    }
    Ok(values)
}

fn lock(written: &Mutex<Written>) -> MutexGuard<'_, Written> {
    written.lock().expect("no thread panics while it holds the lock")
}
