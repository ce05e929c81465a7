//! Finds the copies of values and failure output in the registers of a rollout, and builds the writes that erase them.
//!
//! An erased register keeps everything on which the protocol decides, so erasing never changes an outcome.

use crate::plan::{Cause, Failure, Plan, Report, RolloutId};
use crate::registers::{PlanRecord, REPORT_PREFIX, Write, decode, keys_under};
use crate::status::Status;
use alloc::format;
use alloc::vec::Vec;
use rumormill_core::record;
use rumormill_core::store::{Key, Reading, Store, Value};
use rumormill_core::time::Instant;

/// A write that erases failure output.
pub(crate) struct Erasure {
    pub(crate) write: Write,
    /// The wall-clock time of the earliest failure whose output it erases.
    pub(crate) failed_at: Instant,
}

/// Returns the writes that erase the latest rollout of `key`: its output, its value unless it is running, and the plans
/// that have lost against it. The [`Eraser`](super::Eraser) handles earlier rollouts, and copies that arrive later.
pub fn purge(key: &Key, store: &Store, now: Instant) -> Vec<Write> {
    let records = PlanRecord::read_all(store, key);
    let Some(mut winner) = PlanRecord::winning_record(records.clone()) else { return Vec::new() };
    let status = Status::new(store, winner.clone());
    let mut writes = Vec::new();
    if status.is_running() {
        writes.extend(erase_losing_plans(&records));
    } else if records.iter().any(has_value_or_output) {
        winner.staged_value = None;
        winner.outcome = status.outcome(store.unix(now));
        writes.extend(write_without_output(winner));
    }
    writes.extend(erase_reports(status.plan.id, store, now).into_iter().map(|erasure| erasure.write));
    writes
}

/// Returns the earliest purge mark that covers a plan, even if 0.3.0 stored it without its options.
pub fn covering_purge_us(plan: &Plan) -> u64 {
    plan.options.known_purge_us.unwrap_or(0).saturating_add(1).max(plan.id.stamp.0)
}

/// Returns `true` if the rollout started before its node had received the purge mark `until_us`.
pub(crate) fn is_purged(plan: &Plan, until_us: u64) -> bool {
    match plan.options.known_purge_us {
        Some(known_us) => until_us > known_us,
        None => until_us >= plan.id.stamp.0,
    }
}

/// Returns the write that keeps only the winner of concurrent plans, if another one has a value or output.
pub(crate) fn erase_losing_plans(records: &[PlanRecord]) -> Option<Write> {
    let winner = records.iter().map(|record| record.plan.id).max()?;
    if !records.iter().any(|record| record.plan.id != winner && has_value_or_output(record)) {
        return None;
    }
    PlanRecord::winning_record(records.to_vec())?.to_write()
}

/// Returns the write that erases the output and the failed value in the concurrent records of a key, if they contain any.
pub(crate) fn erase_plan_output(records: &[PlanRecord]) -> Option<Erasure> {
    let failed_at = records.iter().filter_map(retained_since).min()?;
    let write = write_without_output(PlanRecord::winning_record(records.to_vec())?)?;
    Some(Erasure { write, failed_at })
}

/// Returns the writes that erase the output in the reports of the rollout `id`.
pub(crate) fn erase_reports(id: RolloutId, store: &Store, now: Instant) -> Vec<Erasure> {
    let keys = keys_under(store, &format!("{REPORT_PREFIX}{id}:"));
    keys.into_iter().filter_map(|key| erase_report(key, store, now)).collect()
}

fn erase_report(key: Key, store: &Store, now: Instant) -> Option<Erasure> {
    let (copies, _) = store.register_writes(&key);
    let output_times = copies.iter().filter_map(|copy| match decode(copy.value?)? {
        Report::Failed(failure) => output_time(&failure),
        Report::Started | Report::Passed => None,
    });
    let failed_at = output_times.min()?;

    let Reading::Register { value, expires, .. } = store.get(&key).next()? else { return None };
    let mut report = decode(value)?;
    if let Report::Failed(failure) = &mut report {
        clear_output(failure);
    }
    let value = Value::bytes(&record::encode(&report)).ok()?;
    let ttl = expires.map(|at| at.since(store.unix(now)));
    Some(Erasure { write: Write { key, value, ttl, stamp: None }, failed_at })
}

fn write_without_output(mut record: PlanRecord) -> Option<Write> {
    if let Some(failure) = &mut record.outcome.failure {
        clear_output(failure);
    }
    record.failed_value = None;
    record.to_write()
}

fn has_value_or_output(record: &PlanRecord) -> bool {
    record.staged_value.is_some() || retained_since(record).is_some()
}

/// Returns the time of the failure, if the record still has its output or its value.
fn retained_since(record: &PlanRecord) -> Option<Instant> {
    let failure = record.outcome.failure.as_ref()?;
    (has_output(failure) || record.failed_value.is_some()).then_some(failure.at)
}

/// Returns `true` if the failure can quote a value. An abort stores the name of its token in place of the output.
fn has_output(failure: &Failure) -> bool {
    failure.cause != Cause::Abort && !failure.output.is_empty()
}

fn output_time(failure: &Failure) -> Option<Instant> {
    has_output(failure).then_some(failure.at)
}

fn clear_output(failure: &mut Failure) {
    if has_output(failure) {
        failure.output.clear();
    }
}
