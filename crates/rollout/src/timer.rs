//! The register that measures a rollout's deadline.
//!
//! The store counts down a TTL across replication and restarts, without synchronised clocks. The deadline is therefore
//! the TTL of an empty register. That register outlives the deadline, so that a node can distinguish a deadline that has
//! passed from a register that has not arrived.

use crate::plan::{Plan, Starter};
use crate::registers::{REPORT_RETENTION, TIMER_PREFIX, Write};
use alloc::format;
use rumormill_core::store::{Key, Reading, Store, Value};
use rumormill_core::time::{Duration, Instant};

pub(crate) fn write_timer(plan: &Plan) -> Write {
    let value = Value::bytes(&[]).expect("an empty value is valid");
    Write { key: timer_key(plan), value, ttl: Some(plan.deadline + REPORT_RETENTION), stamp: None }
}

/// Returns the time until the deadline, or `None` if the store does not have the timer.
pub(crate) fn time_left(store: &Store, plan: &Plan, now: Instant) -> Option<Duration> {
    match store.get(&timer_key(plan)).next()? {
        Reading::Register { expires, .. } => Some(expires?.since(store.unix(now) + REPORT_RETENTION)),
        _ => None,
    }
}

/// Returns `true` if the plan has a timer that has not arrived or has expired. The plans of 0.3.0 have none.
pub(crate) fn is_timer_missing(store: &Store, plan: &Plan) -> bool {
    plan.options.starter != Starter::Unknown && store.register(&timer_key(plan)).is_none()
}

fn timer_key(plan: &Plan) -> Key {
    Key::new(&format!("{TIMER_PREFIX}{}", plan.id)).expect("an ID is valid in a key")
}
