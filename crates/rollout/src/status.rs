//! The state of a rollout, as far as one replica shows it.

use crate::plan::{Cause, Failure, Outcome, Plan, Report, ValueVersion};
use crate::registers::{PlanRecord, last_report_stamp, read_reports, report_generation};
use rumormill_core::id::{Generation, NodeId};
use rumormill_core::ordered::Map;
use rumormill_core::store::{Key, Store, Value};
use rumormill_core::time::Instant;

/// The latest rollout of a key.
#[derive(Debug, Clone)]
pub struct Status {
    /// The parameters.
    pub plan: Plan,
    /// The new value, until the plan is closed.
    pub value: Option<Value>,
    /// The reports that have arrived and have not expired.
    pub reports: Map<NodeId, Report>,
    /// The version that reads of the key return.
    pub current: Option<ValueVersion>,
    /// The wall-clock time of the commit, once a node has recorded it.
    pub committed_at: Option<Instant>,
    /// The earliest recorded failure. It may have lost the race with a commit.
    pub failure: Option<Failure>,
}

/// Whether a rollout is running, or how it ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The plan is live.
    Live,
    /// The key is absent or older than the stable value. Either this replica is behind, or the key has been deleted.
    AwaitingBase,
    /// The value has been written to the key.
    Committed,
    /// The rollout has ended without a commit.
    Stopped(Cause),
}

impl Status {
    /// Reads the latest rollout of `key`.
    pub fn read(store: &Store, key: &Key) -> Option<Self> {
        let record = PlanRecord::winning_record(PlanRecord::read_all(store, key))?;
        Some(Self::new(store, record))
    }

    /// Returns the status that a plan has when it starts.
    pub fn initial(store: &Store, plan: Plan, value: Value) -> Self {
        Self::new(store, PlanRecord::running(plan, value))
    }

    pub(crate) fn new(store: &Store, record: PlanRecord) -> Self {
        let PlanRecord { plan, staged_value: value, mut outcome, .. } = record;
        let reports = read_reports(store, &plan);
        // A node that reports a failure after the plan was stopped does not change the reason.
        if outcome.failure.is_none() {
            for report in reports.values() {
                if let Report::Failed(failure) = report {
                    outcome.merge(Outcome { committed_at: None, failure: Some(failure.clone()) });
                }
            }
        }
        let current = ValueVersion::current(store, &plan.key);
        Self { plan, value, reports, current, committed_at: outcome.committed_at, failure: outcome.failure }
    }

    /// Returns `true` if the key's current version on this node is the one that the commit writes.
    pub fn key_has_target(&self) -> bool {
        self.current == Some(self.plan.target)
    }

    /// Returns whether the rollout is running, or how it ended.
    pub fn stage(&self) -> Stage {
        if self.committed_at.is_some() || self.key_has_target() {
            return Stage::Committed;
        }
        if let Some(failure) = &self.failure {
            return Stage::Stopped(failure.cause);
        }
        if self.value.is_none() {
            // Only a later version can close a plan without a commit or a failure.
            return Stage::Stopped(Cause::Abort);
        }
        match self.current {
            Some(current) if current == self.plan.base => Stage::Live,
            Some(current) if current.stamp >= self.plan.base.stamp => Stage::Stopped(Cause::Write),
            _ => Stage::AwaitingBase,
        }
    }

    /// Returns `true` unless the rollout is known to have ended.
    pub fn is_running(&self) -> bool {
        matches!(self.stage(), Stage::Live | Stage::AwaitingBase)
    }

    /// Returns the wall-clock time of the latest report, or of the start if there is none.
    pub fn last_progress(&self, store: &Store) -> Instant {
        Instant::from_micros(last_report_stamp(store, &self.plan).unwrap_or(self.plan.id.stamp).0)
    }

    /// Returns the first participant that has not passed.
    pub fn first_pending(&self) -> Option<&NodeId> {
        self.plan.participants().find(|node| self.reports.get(*node) != Some(&Report::Passed))
    }

    /// Returns `true` if `node` has received the value, and has since gone down or restarted. `running` is its
    /// [current generation](super::running_generation).
    pub fn has_lost(&self, node: &NodeId, running: Option<Generation>, store: &Store) -> bool {
        let Some(reporter) = report_generation(store, &self.plan, node) else { return false };
        // A node that has restarted is a member again before it can report its failure. The generation of a writer
        // can be greater than that of its process, but not less.
        running.is_none_or(|running| running > reporter)
    }

    /// Returns `true` if `node` is in the first wave that has not passed completely.
    pub(crate) fn is_in_current_wave(&self, node: &NodeId) -> bool {
        let Some(pending) = self.first_pending() else { return false };
        self.plan.waves.iter().any(|wave| wave.contains(pending) && wave.contains(node))
    }

    /// Returns the outcome to record for a rollout that has ended. `unix` replaces any time that is not recorded yet.
    pub fn outcome(&self, unix: Instant) -> Outcome {
        let mut outcome = Outcome { committed_at: self.committed_at, failure: self.failure.clone() };
        match self.stage() {
            Stage::Committed => {
                outcome.committed_at.get_or_insert(unix);
            }
            Stage::Stopped(cause) => {
                outcome.failure.get_or_insert_with(|| Failure::new(cause, None, "", unix));
            }
            Stage::Live | Stage::AwaitingBase => {}
        }
        outcome
    }
}
