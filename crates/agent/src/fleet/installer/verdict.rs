//! Observes the machine after a switch that no trial judges. After a restore, this shows whether the change had caused the
//! failure.

use super::journal::{Change, Journal};
use super::reach::Reach;
use crate::SYNC_LOG_TARGET;
use rumormill_api::reports::Evidence;
use rumormill_core::{Duration, Instant};
use tracing::warn;

/// How long a restored service has to recover, for the failure to count against the change.
pub(super) const RECOVERY_TIME: Duration = Duration::from_secs(120);

/// How long the network has to recover after a restore, for the attempt to count. It exceeds the time limit of a dial that
/// started before the restore.
const RECONNECT_TIME: Duration = Duration::from_secs(15);

#[derive(Debug, Default)]
pub(super) struct Verdict {
    /// The first evidence after the service had loaded the active release.
    pub(super) baseline: Option<Evidence>,
    /// Whether a bundle was installed without a trial, and the published health may still be that of its predecessor.
    pub(super) awaits_check: bool,
    pub(super) recovery: Option<Recovery>,
}

/// The wait for a restore to cure the machine.
#[derive(Debug)]
pub(super) struct Recovery {
    pub(super) change: Change,
    pub(super) symptom: Symptom,
    pub(super) ends_at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Symptom {
    Unhealthy,
    /// New connections had worked in these directions before the trial.
    Disconnected(Reach),
}

impl Verdict {
    pub(super) fn is_pending_for(&self, change: &Change) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.change.id() == change.id())
    }

    /// Returns the directions in which the node must test new connections.
    pub(super) fn needed_reach(&self) -> Reach {
        match self.recovery {
            Some(Recovery { symptom: Symptom::Disconnected(reach), .. }) => reach,
            _ => Reach::default(),
        }
    }

    /// Handles the response to a request that was sent after the service had loaded the active release.
    pub(super) fn handle_evidence(&mut self, evidence: &Evidence, journal: &mut Journal) {
        self.baseline.take_if(|baseline| baseline.generation != evidence.generation);
        let loaded_us = self.baseline.get_or_insert_with(|| evidence.clone()).now_us;
        let has_passed_check = evidence.is_healthy && evidence.passed_since_us >= Some(loaded_us);
        if has_passed_check || !evidence.is_healthy {
            self.awaits_check = false;
        }
        let Some(Recovery { change, symptom, .. }) = &self.recovery else { return };
        let revision = &change.bundle.fields.revision;
        match symptom {
            Symptom::Unhealthy if has_passed_check => {
                warn!(target: SYNC_LOG_TARGET, revision, "rejected the change, because the restore cured the service");
                journal.record_mut(change).is_rejected = true;
            }
            Symptom::Disconnected(reach) if reach.unconfirmed(evidence, loaded_us).is_empty() => {}
            Symptom::Disconnected(_) if evidence.now_us >= loaded_us + RECONNECT_TIME.as_micros() => {
                warn!(target: SYNC_LOG_TARGET, revision, "the attempt does not count, because connecting also fails after the restore");
                journal.record_mut(change).refund_attempt();
            }
            Symptom::Unhealthy | Symptom::Disconnected(_) => return,
        }
        self.recovery = None;
    }
}
