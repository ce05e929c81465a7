//! Tests of the history that need no sockets, and the helpers that they share.

mod replica;
mod released;
mod cluster;
mod replicas;
mod storage;
mod snapshot;
mod scenarios;
mod random;

use super::prefix_plan::PrefixRollbackPlanner;
use super::recorder::History;
use super::state::HistorySettings;
use super::{HistoryError, PrefixRollback, RollbackView};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Store};
use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

const DEFAULT: HistorySettings =
    HistorySettings { bytes_max: 16 << 20, retention: Duration::from_secs(3_600) };
const SMALL: HistorySettings = HistorySettings { bytes_max: 64 << 10, ..DEFAULT };

fn key(text: &str) -> Key {
    Key::new(text).expect("a valid key")
}

fn text(text: &str) -> Value {
    Value::text(text).expect("a valid value")
}

fn request(prefix: &str, to_us: u64) -> PrefixRollback {
    let mut request = PrefixRollback::default();
    request.prefix = prefix.to_owned();
    request.to_us = to_us;
    request
}

fn plan_prefix(
    history: &History,
    store: &Store,
    request: &PrefixRollback,
) -> Result<RollbackView, HistoryError> {
    let state = history.lock_and_advance();
    let mut planner = PrefixRollbackPlanner::new(request, &state);
    while planner.examine_next_keys(&state, store) {}
    Ok(planner.finish(&state)?.view(false))
}

/// Returns the items of a plan as `key=value`, `key deleted` and `key: reason`.
fn describe_plan(plan: &RollbackView) -> Vec<String> {
    let changes = plan.changes.iter().map(|change| match &change.value {
        Some(value) => format!("{}={}", change.key, value.0.get().trim_matches('"')),
        None => format!("{} deleted", change.key),
    });
    let skipped = plan.skipped.iter().map(|skipped| format!("{}: {}", skipped.key, skipped.reason));
    changes.chain(skipped).collect()
}

/// A temporary directory that is removed on drop.
struct Directory(PathBuf);

impl Directory {
    fn new() -> Self {
        static CREATED: AtomicU64 = AtomicU64::new(0);
        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(format!("rumormill-history-{}-{number}", std::process::id()));
        fs::create_dir_all(&path).expect("create the directory");
        Self(path)
    }

    fn history_file(&self) -> PathBuf {
        self.0.join("history.log")
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).expect("remove the directory");
    }
}
