//! The operator's commands: start, abort and purge.

use super::plan::{Cause, Failure, OUTPUT_BYTES_MAX, Outcome, Plan, Report, RolloutId, ValueVersion};
use super::registers::{PLANNED_KEY_BYTES_MAX, PlanRecord, Write, closing_write, planned_keys, write_report};
use super::status::Status;
use crate::hash::part;
use crate::id::NodeId;
use crate::service_name;
use crate::store::{Key, RESERVED_PREFIX, Reading, Store, VALUE_BYTES_MAX, Value};
use crate::time::{Duration, Instant};
use alloc::string::String;
use alloc::vec::Vec;

/// Maximum deadline of a rollout.
pub const DEADLINE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Maximum size of an encoded plan with its value. The rest of the register is reserved for the outcome.
const PLAN_BYTES_MAX: usize = VALUE_BYTES_MAX - 2 * OUTPUT_BYTES_MAX;

/// A rollout that an operator wants to start. [`Plan`] has the same fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The register.
    pub key: Key,
    /// The new value.
    pub value: Value,
    /// The service whose health decides.
    pub service: String,
    /// The participants of each wave.
    pub waves: Vec<Vec<NodeId>>,
    /// How long each participant must run the value.
    pub soak: Duration,
    /// The time limit.
    pub deadline: Duration,
    /// Whether a participant without a health check can pass.
    pub allows_unchecked: bool,
    /// The name of the operator's access token. May be empty.
    pub token: String,
}

/// The reason that a rollout cannot start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// There is no stable value to return to.
    #[error("the key does not exist, so a failed rollout could not restore it; set a first value")]
    Absent,
    /// The key is reserved, has a TTL, or is not a register.
    #[error("only a register without a TTL can be rolled out; use a plain write")]
    Ineligible,
    /// The key does not fit in the key of the plan.
    #[error("the key of a rollout must be at most {PLANNED_KEY_BYTES_MAX} bytes long")]
    KeyTooLong,
    /// The plan does not fit in a register.
    #[error("the value and the names of the participants must fit in {PLAN_BYTES_MAX} bytes")]
    TooLarge,
    /// The waves are empty.
    #[error("no node would participate; check the name of the service and the excluded nodes")]
    NoParticipants,
    /// The deadline is out of range. The field is the total soak time.
    #[error("the deadline must exceed the soak time of all waves ({0}), and can be at most 7 days")]
    Deadline(Duration),
    /// A rollout of the same key or service is running. The field is its key.
    #[error("a rollout of '{0}' is running; wait until it ends, or abort it")]
    Running(Key),
    /// The commit would be older than the value that it replaces.
    #[error("the key's timestamp is in the future; check the clocks of all nodes, and set the key again")]
    FutureTimestamp,
}

/// Returns the plan for a proposal, and the write that starts it.
pub fn start(proposal: Proposal, store: &Store, now: Instant) -> Result<(Plan, Write), StartError> {
    let Proposal { key, value, service, waves, soak, deadline, allows_unchecked, token } = proposal;
    let base = stable_version(store, &key)?;
    if waves.iter().all(Vec::is_empty) {
        return Err(StartError::NoParticipants);
    }
    let total_soak = soak * waves.len() as u64;
    if deadline <= total_soak || deadline > DEADLINE_MAX {
        return Err(StartError::Deadline(total_soak));
    }
    for other in planned_keys(store, "").iter().filter_map(|key| Status::read(store, key)) {
        if other.is_running()
            && (other.plan.key == key || service_name::is_same(&other.plan.service, &service))
        {
            return Err(StartError::Running(other.plan.key));
        }
    }
    // The plan's own write gets this timestamp too, so a node that has the plan makes only later writes.
    let stamp = store.next_stamp(now);
    if stamp <= base.stamp {
        return Err(StartError::FutureTimestamp);
    }
    let writer = store.writer();
    let origin = part(writer.node.as_str(), &[writer.generation.0, store.sequence().into()]) as u32;
    let id = RolloutId { stamp, origin };
    let target = ValueVersion::new(&value, stamp);
    let plan = Plan { id, key, base, target, service, waves, soak, deadline, allows_unchecked, token };
    let record = PlanRecord { plan, staged_value: Some(value), outcome: Outcome::default() };
    match record.to_write() {
        Some(write) if write.value.len() <= PLAN_BYTES_MAX => Ok((record.plan, write)),
        _ => Err(StartError::TooLarge),
    }
}

fn stable_version(store: &Store, key: &Key) -> Result<ValueVersion, StartError> {
    if key.as_str().starts_with(RESERVED_PREFIX) {
        return Err(StartError::Ineligible);
    }
    if key.as_str().len() > PLANNED_KEY_BYTES_MAX {
        return Err(StartError::KeyTooLong);
    }
    match store.get(key).next() {
        Some(Reading::Register { value, stamp, expires: None, .. }) => Ok(ValueVersion::new(value, stamp)),
        Some(_) => Err(StartError::Ineligible),
        None => Err(StartError::Absent),
    }
}

/// Returns the write that aborts the rollout of `key`, or `None` if none is running.
pub fn abort(key: &Key, token: &str, store: &Store, now: Instant) -> Option<Write> {
    let status = Status::read(store, key).filter(Status::is_running)?;
    let failure = Failure::new(Cause::Abort, None, token, store.unix(now));
    closing_write(&status.plan, Outcome { committed_at: None, failure: Some(failure) })
}

/// Returns the writes that remove the value of an ended rollout, and the outputs that may quote it.
pub fn purge(key: &Key, store: &Store, now: Instant) -> Vec<Write> {
    let Some(status) = Status::read(store, key) else { return Vec::new() };
    if status.is_running() {
        return Vec::new();
    }
    let without_output = |failure: &Failure| Failure { output: String::new(), ..failure.clone() };
    let mut outcome = status.outcome(store.unix(now));
    outcome.failure = outcome.failure.as_ref().map(without_output);
    let mut writes = Vec::from_iter(closing_write(&status.plan, outcome));
    for (node, report) in status.reports.iter() {
        if let Report::Failed(failure) = report {
            writes.push(write_report(&status.plan, node, &Report::Failed(without_output(failure))));
        }
    }
    writes
}
