//! The operator's commands: start and abort.

use crate::plan::{
    Cause, Circumstance, Failure, OUTPUT_BYTES_MAX, Options, Outcome, Plan, RolloutId, ValueVersion,
};
use crate::registers::{PLANNED_KEY_BYTES_MAX, PlanRecord, Write, closing_write, planned_keys};
use crate::status::Status;
use crate::timer::write_timer;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use rumormill_core::hash::part;
use rumormill_core::id::NodeId;
use rumormill_core::record;
use rumormill_core::service_name;
use rumormill_core::store::{Key, RESERVED_PREFIX, Reading, Store, VALUE_BYTES_MAX, Value};
use rumormill_core::time::{Duration, Instant};

/// Maximum deadline of a rollout.
pub const DEADLINE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Maximum size of an encoded plan with its value. The rest of the register is reserved for the outcome and the options.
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
    /// The further parameters.
    pub options: Options,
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
    /// The deadline is out of range. The field is the total soak and warm-up time.
    #[error(
        "the deadline must exceed the soak and warm-up time of all waves ({0}), and can be at most 7 days"
    )]
    Deadline(Duration),
    /// A rollout of the same key or service is running. The field is its plan.
    #[error("a rollout of '{}' is running; wait until it ends, or abort it", .0.key)]
    Running(Box<Plan>),
    /// The commit would be older than the value that it replaces.
    #[error("the key's timestamp is in the future; check the clocks of all nodes, and set the key again")]
    FutureTimestamp,
}

/// Returns the plan for a proposal, and the writes that start it.
pub fn start(proposal: Proposal, store: &Store, now: Instant) -> Result<(Plan, [Write; 2]), StartError> {
    let Proposal { key, value, service, waves, soak, deadline, allows_unchecked, token, options } = proposal;
    let base = stable_version(store, &key)?;
    if waves.iter().all(Vec::is_empty) {
        return Err(StartError::NoParticipants);
    }
    let wave_duration = soak + options.warm_up.unwrap_or_default();
    let total_duration = wave_duration * waves.len() as u64;
    if deadline <= total_duration || deadline > DEADLINE_MAX {
        return Err(StartError::Deadline(total_duration));
    }
    for other in planned_keys(store, "").iter().filter_map(|key| Status::read(store, key)) {
        let conflicts = other.plan.key == key || service_name::is_same(&other.plan.service, &service);
        if conflicts && other.is_running() {
            return Err(StartError::Running(Box::new(other.plan)));
        }
    }
    // The plan's own write gets at least this timestamp, so a node that has the plan makes only later writes.
    let stamp = store.next_stamp(now);
    if stamp <= base.stamp {
        return Err(StartError::FutureTimestamp);
    }
    let writer = store.writer();
    let origin = part(writer.node.as_str(), &[writer.generation.0, store.sequence().into()]) as u32;
    let id = RolloutId { stamp, origin };
    let target = ValueVersion::new(&value, stamp);
    let plan =
        Plan { id, key, base, target, service, waves, soak, deadline, allows_unchecked, token, options };
    let record = PlanRecord::running(plan, value);
    if record::encode(&record).len() > PLAN_BYTES_MAX {
        return Err(StartError::TooLarge);
    }
    let writes = [write_timer(&record.plan), record.to_write().ok_or(StartError::TooLarge)?];
    Ok((record.plan, writes))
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

/// Returns the write that aborts a running rollout whose access token has been revoked.
pub fn abort_for_revocation(plan: &Plan, store: &Store, now: Instant) -> Option<Write> {
    let failure = Failure::from_circumstance(Circumstance::TokenRevoked, None, store.unix(now));
    closing_write(plan, Outcome { committed_at: None, failure: Some(failure) }, None)
}

/// Returns the write that aborts the rollout of `key`, or `None` if none is running.
pub fn abort(key: &Key, token: &str, store: &Store, now: Instant) -> Option<Write> {
    let status = Status::read(store, key).filter(Status::is_running)?;
    let failure = Failure::new(Cause::Abort, None, token, store.unix(now));
    closing_write(&status.plan, Outcome { committed_at: None, failure: Some(failure) }, None)
}
