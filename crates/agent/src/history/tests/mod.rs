//! Tests of the history on single stores, and the helpers that they share. The simulator tests it in clusters.

mod replica;
mod replicas;
mod format_1;
mod storage;
mod snapshot;

use super::HistoryError;
use super::prefix_plan::PrefixRollbackPlanner;
use super::recorder::History;
use super::state::HistorySettings;
use crate::files::MemoryFiles;
use rumormill_api::history::{PrefixRollback, RollbackView};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Store};
use std::sync::Arc;

type Directory = Arc<MemoryFiles>;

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
