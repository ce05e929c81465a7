//! The effect of a rollback on a key that has a rollout.
//!
//! A staged value is not in the key's history. A rollback that consulted only the history would therefore either miss
//! the rollout, or go back to the value *before* the stable one.

use crate::plan::Cause;
use crate::registers::planned_keys;
use crate::status::{Stage, Status};
use alloc::vec::Vec;
use rumormill_core::store::{Key, Store};
use rumormill_core::time::{Duration, Instant};

/// How long a rollout that has ended counts as the latest change of its key, and a failed one as an incident.
pub const INCIDENT_SPAN: Duration = Duration::from_secs(3_600);

/// The latest change of a key, which a rollback without a target undoes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LatestChange {
    /// A write. The rollback restores the previous version.
    Write,
    /// A running rollout. The rollback aborts it, and does not write the key.
    RunningRollout,
    /// A rollout that has failed, was aborted, or was cancelled by a write of the stable value. Nothing remains to be undone.
    StoppedRollout,
    /// A commit whose value has not reached this replica, so its history is one version behind.
    MissingCommit,
    /// The commit of a repair. The previous version is known to be broken.
    Repair,
}

impl LatestChange {
    /// Returns the latest change of `key`.
    pub fn of(key: &Key, store: &Store, now: Instant) -> Self {
        let Some(status) = Status::read(store, key) else { return Self::Write };
        if status.is_running() {
            return Self::RunningRollout;
        }
        let Some(current) = status.current else { return Self::Write };
        let unix = store.unix(now);
        let outcome = status.outcome(unix);
        let ended_at = outcome.committed_at.or(outcome.failure.map(|failure| failure.at));
        if ended_at.is_none_or(|ended_at| unix >= ended_at + INCIDENT_SPAN) {
            return Self::Write;
        }
        let base = status.plan.base;
        let was_written = current != base && current.stamp >= base.stamp;
        match status.stage() {
            Stage::Stopped(Cause::Write) if current.fingerprint == base.fingerprint => Self::StoppedRollout,
            Stage::Committed if status.plan.options.repairs && status.key_has_target() => Self::Repair,
            _ if was_written => Self::Write,
            Stage::Committed => Self::MissingCommit,
            _ => Self::StoppedRollout,
        }
    }
}

/// Returns the running rollouts of the keys that start with `prefix`, in key order. A rollback of the prefix aborts
/// all of them, whether or not it writes their keys.
pub fn running(store: &Store, prefix: &str) -> Vec<Status> {
    let keys = planned_keys(store, prefix);
    keys.iter().filter_map(|key| Status::read(store, key)).filter(Status::is_running).collect()
}
