//! The reserved registers of rollouts: their keys, and how they are read and written.
//!
//! A plan has no TTL, because the expiry of a plan would revive a concurrent one that had lost against it. A report can
//! expire, because a missing report only prevents progress.

use crate::plan::{Cause, Circumstance, Options, Outcome, Plan, Report};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use rumormill_core::id::{Generation, NodeId};
use rumormill_core::ordered::Map;
use rumormill_core::record;
use rumormill_core::state::hlc::Hlc;
use rumormill_core::store::{KEY_BYTES_MAX, Key, Merged, Reading, Store, Value, WriteError};
use rumormill_core::time::{Duration, Instant};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The prefix of all reserved keys that belong to rollouts.
pub const PREFIX: &str = "rumormill:rollout:";

/// The prefix of plans. It is internal, and is not covered by the compatibility promise.
#[doc(hidden)]
pub const PLAN_PREFIX: &str = "rumormill:rollout:plan:";

/// The prefix of reports. It is internal too.
#[doc(hidden)]
pub const REPORT_PREFIX: &str = "rumormill:rollout:report:";

/// The prefix of timers. It is internal too.
#[doc(hidden)]
pub const TIMER_PREFIX: &str = "rumormill:rollout:timer:";

/// Maximum length of a key that can be rolled out, in bytes.
pub(crate) const PLANNED_KEY_BYTES_MAX: usize = KEY_BYTES_MAX - PLAN_PREFIX.len();

/// The amount by which the TTL of a report exceeds the deadline.
pub const REPORT_RETENTION: Duration = Duration::from_secs(3_600);

/// A write to a register, which the driver must apply before the engine's next input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The key.
    pub key: Key,
    /// The value.
    pub value: Value,
    /// The TTL of a report.
    pub ttl: Option<Duration>,
    /// The timestamp of a commit.
    pub stamp: Option<Hlc>,
}

impl Write {
    /// Makes the write. The result is in the form that `Engine::write` expects.
    pub fn apply(self, store: &mut Store, now: Instant) -> Result<((), Merged), WriteError> {
        let merged = match self.stamp {
            Some(stamp) => store.set_with_stamp(&self.key, self.value, stamp, self.ttl, now)?,
            None => store.set(&self.key, self.value, self.ttl, now)?,
        };
        Ok(((), merged))
    }
}

/// The content of a plan's register. Its encoding is followed by a [`PlanTrailer`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PlanRecord {
    pub(crate) plan: Plan,
    /// The new value, or `None` if the plan is closed.
    #[serde(rename = "value")]
    pub(crate) staged_value: Option<Value>,
    pub(crate) outcome: Outcome,
    /// The value of a failed rollout, until it is erased with the failure's output. It is stored in the trailer.
    #[serde(skip)]
    pub(crate) failed_value: Option<Value>,
}

/// The fields that 0.3.0 skips. The register contains an extensible record, so new fields go at the end.
#[derive(Serialize, Deserialize)]
struct PlanTrailer {
    #[serde(with = "record::one")]
    options: Options,
    circumstance: Option<Circumstance>,
    failed_value: Option<Value>,
}

impl PlanRecord {
    /// Returns the record with which a rollout starts.
    pub(crate) fn running(plan: Plan, value: Value) -> Self {
        Self { plan, staged_value: Some(value), outcome: Outcome::default(), failed_value: None }
    }

    fn decode(value: &Value) -> Option<Self> {
        let (mut record, trailer): (Self, PlanTrailer) = decode(value)?;
        record.plan.options = trailer.options;
        if let Some(failure) = &mut record.outcome.failure {
            failure.circumstance = trailer.circumstance;
            record.failed_value = trailer.failed_value;
        }
        Some(record)
    }

    /// Returns all concurrent records of `key`, or none if one of them has an unknown format.
    pub(crate) fn read_all(store: &Store, key: &Key) -> Vec<Self> {
        #[cfg(test)]
        super::tests::count_plan_read();
        let Some(register) = plan_key(key) else { return Vec::new() };
        let (writes, _) = store.register_writes(&register);
        let values = writes.iter().filter_map(|write| write.value);
        let is_valid = |record: &Self| record.plan.key == *key && record.plan.participants().next().is_some();
        let records: Option<Vec<Self>> = values.map(|value| Self::decode(value).filter(is_valid)).collect();
        records.unwrap_or_default()
    }

    /// Returns the winning plan, with everything that the records state about it.
    pub(crate) fn winning_record(records: Vec<Self>) -> Option<Self> {
        let id = records.iter().map(|record| record.plan.id).max()?;
        let mut copies = records.into_iter().filter(|record| record.plan.id == id);
        let mut winner = copies.next()?;
        for copy in copies {
            winner.staged_value = winner.staged_value.and(copy.staged_value);
            winner.outcome.merge(copy.outcome);
            winner.failed_value = winner.failed_value.or(copy.failed_value);
        }
        Some(winner)
    }

    /// Returns the write that stores this record, or `None` if the key or the record is too long.
    pub(crate) fn to_write(&self) -> Option<Write> {
        let circumstance = self.outcome.failure.as_ref().and_then(|failure| failure.circumstance);
        let options = self.plan.options.clone();
        let trailer = PlanTrailer { options, circumstance, failed_value: self.failed_value.clone() };
        let value = Value::bytes(&record::encode(&(self, trailer))).ok()?;
        Some(Write { key: plan_key(&self.plan.key)?, value, ttl: None, stamp: None })
    }
}

/// Returns the write that replaces a plan's value with its outcome. Every plan from `start` has room for that. A failed
/// rollout also keeps `value` if both fit.
pub(crate) fn closing_write(plan: &Plan, outcome: Outcome, value: Option<&Value>) -> Option<Write> {
    let cause = outcome.failure.as_ref().map(|failure| failure.cause);
    let has_failed =
        outcome.committed_at.is_none() && !matches!(cause, None | Some(Cause::Abort | Cause::Write));
    let failed_value = if has_failed { value.cloned() } else { None };
    let mut record = PlanRecord { plan: plan.clone(), staged_value: None, outcome, failed_value };
    if let Some(write) = record.to_write() {
        return Some(write);
    }
    record.failed_value = None;
    record.to_write()
}

/// Returns the value that the closed plan of `key` has kept, because its rollout failed.
pub fn failed_value(store: &Store, key: &Key) -> Option<Value> {
    PlanRecord::winning_record(PlanRecord::read_all(store, key))?.failed_value
}

fn plan_key(key: &Key) -> Option<Key> {
    Key::new(&format!("{PLAN_PREFIX}{key}")).ok()
}

/// Returns the keys that start with `prefix` and have a plan, in ascending order.
pub fn planned_keys(store: &Store, prefix: &str) -> Vec<Key> {
    keys_under(store, &format!("{PLAN_PREFIX}{prefix}"))
        .iter()
        .filter_map(|key| planned_key(key.as_str()))
        .collect()
}

/// Returns the key whose plan is stored in `register`.
pub(crate) fn planned_key(register: &str) -> Option<Key> {
    Key::new(register.strip_prefix(PLAN_PREFIX)?).ok()
}

/// Returns the keys that start with `prefix`, including those that have only tombstones.
pub(crate) fn keys_under(store: &Store, prefix: &str) -> Vec<Key> {
    store.keys_from(prefix).take_while(|key| key.as_str().starts_with(prefix)).collect()
}

fn report_key_prefix(plan: &Plan) -> String {
    format!("{REPORT_PREFIX}{}:", plan.id)
}

pub(crate) fn write_report(plan: &Plan, node: &NodeId, report: &Report) -> Write {
    let key = Key::new(&format!("{}{node}", report_key_prefix(plan))).expect("a node name is valid in a key");
    let value = Value::bytes(&record::encode(report)).expect("the output of a failure is bounded");
    Write { key, value, ttl: Some(plan.deadline + REPORT_RETENTION), stamp: None }
}

pub(crate) fn read_reports(store: &Store, plan: &Plan) -> Map<NodeId, Report> {
    let prefix = report_key_prefix(plan);
    let mut reports = Map::new();
    for (key, reading) in store.scan_from(&prefix) {
        let Some(name) = key.as_str().strip_prefix(&prefix) else { break };
        if let Some(Reading::Register { value, .. }) = reading
            && let Ok(node) = NodeId::new(name)
            && let Some(report) = decode(value)
        {
            reports.insert(node, report);
        }
    }
    reports
}

/// Returns the generation of the writer of a participant's report.
pub(crate) fn report_generation(store: &Store, plan: &Plan, node: &NodeId) -> Option<Generation> {
    let key = Key::new(&format!("{}{node}", report_key_prefix(plan))).ok()?;
    match store.get(&key).next()? {
        Reading::Register { author, .. } => Some(author.generation),
        _ => None,
    }
}

pub(crate) fn last_report_stamp(store: &Store, plan: &Plan) -> Option<Hlc> {
    let prefix = report_key_prefix(plan);
    let reports = store.register_writes_from(&prefix).take_while(|(key, _)| key.starts_with(&prefix));
    reports.map(|(_, write)| Hlc(write.stamp_us)).max()
}

pub(crate) fn decode<T: DeserializeOwned>(value: &Value) -> Option<T> {
    let Value::Bytes(bytes) = value else { return None };
    record::decode(bytes).ok()
}
