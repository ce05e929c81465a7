//! The effect of a rollback on a key that has a rollout.
//!
//! A staged value is not in the key's history. A rollback that consulted only the history would therefore either miss
//! the rollout, or go back to the value *before* the stable one.

use super::plan::Cause;
use super::registers::planned_keys;
use super::status::{Stage, Status};
use crate::store::{Key, Store};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// How long a rollout that has ended counts as the latest change of its key, and a failed one as an incident.
pub const INCIDENT_SPAN: Duration = Duration::from_secs(3_600);

/// The latest change of a key, which a rollback without a target undoes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LatestChange {
    /// A write. The rollback restores the previous version.
    Write,
    /// A running rollout. The rollback aborts it, and does not write the key.
    RunningRollout,
    /// A rollout that has failed or was aborted. Nothing remains to be undone.
    StoppedRollout,
    /// A commit whose value has not reached this replica, so its history is one version behind.
    MissingCommit,
}

impl LatestChange {
    /// Returns the latest change of `key`.
    pub fn of(key: &Key, store: &Store, now: Instant) -> Self {
        let Some(status) = Status::read(store, key) else { return Self::Write };
        let (change, ended_at) = match status.stage() {
            Stage::Live | Stage::AwaitingBase => return Self::RunningRollout,
            Stage::Stopped(Cause::Write) => return Self::Write,
            Stage::Stopped(_) => (Self::StoppedRollout, status.failure.as_ref().map(|failure| failure.at)),
            Stage::Committed => (Self::MissingCommit, status.committed_at),
        };
        let base = status.plan.base;
        let was_written = status.current.is_none_or(|current| current != base && current.stamp >= base.stamp);
        let is_recent = ended_at.is_some_and(|at| store.unix(now) < at + INCIDENT_SPAN);
        if is_recent && !was_written { change } else { Self::Write }
    }
}

/// Returns the running rollouts of the keys that start with `prefix`, in key order. A rollback of the prefix aborts
/// all of them, whether or not it writes their keys.
pub fn running(store: &Store, prefix: &str) -> Vec<Status> {
    let keys = planned_keys(store, prefix);
    keys.iter().filter_map(|key| Status::read(store, key)).filter(Status::is_running).collect()
}
