//! Judges one release: by the health checks of its service, with and without the old files, and by the machine's
//! connection to its cluster.

use super::journal::Change;
use super::reach::Reach;
use crate::keys::fleet::bundle::FINAL_CHECKS_LIMIT;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::Evidence;
use rumormill_core::{Duration, Instant};
use rumormill_rollout::DEFAULT_WARM_UP_MAX;

/// How long a service that was already unhealthy, or is still booting, has for its first passing check.
const REPAIR_TIME: Duration = Duration::from_secs(30);

/// How long the checks must pass after the old files have been moved away.
const FINAL_CHECKS_TIME: Duration = Duration::from_secs(10);

/// How long a trial waits for an acknowledgement, for a new connection, or for a response from its node.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TrialKind {
    Local,
    /// A rollout judges the failures of the health checks.
    Staged,
}

/// The state of the machine before the switch.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Before {
    pub(super) was_healthy: bool,
    pub(super) reach: Reach,
    pub(super) had_files: bool,
    /// Whether the machine has taken its place for this trial, and not for an earlier attempt.
    pub(super) has_new_place: bool,
}

/// The stages, in their order. Times in microseconds are on the node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Loading,
    /// A canary needs an acknowledgement before its rollout starts to soak.
    Announcing {
        until: Instant,
    },
    Starting,
    Soaking {
        until_us: u64,
    },
    /// The next report tells the node that the old files will go, so that a rollout can explain a failure.
    Soaked,
    RetireDue,
    Retired,
    FinalChecks {
        until_us: u64,
    },
    Confirming {
        since_us: u64,
        until: Instant,
        is_acknowledged: bool,
    },
    /// The rollout has passed. A single canary commits even while it is cut off, so it needs another acknowledgement.
    Committed {
        until: Instant,
    },
    Passed,
}

#[derive(Debug, Clone)]
pub(super) struct Trial {
    pub(super) change: Change,
    pub(super) kind: TrialKind,
    pub(super) before: Before,
    /// The failure after which the trial has started again, because there was no release to restore.
    pub(super) earlier_failure: Option<MachineCause>,
    /// Whether the bundle has been the key's value during the trial, unlike that of an aborted rollout.
    pub(super) was_deployed: bool,
    /// Whether a service that was healthy is failing after its warm-up, even if the trial still tolerates that.
    is_suspect: bool,
    stage: Stage,
    started_at: Instant,
    /// Whether the old files are out of the service's reach.
    has_retired: bool,
    node_generation: u64,
    warm_up_end_us: u64,
    /// Only checks that started at or after this time can fail the trial.
    failures_count_from_us: u64,
}

impl Trial {
    pub(super) fn new(change: Change, kind: TrialKind, before: Before, now: Instant) -> Self {
        Self {
            change,
            kind,
            before,
            earlier_failure: None,
            was_deployed: false,
            is_suspect: false,
            stage: Stage::Loading,
            started_at: now,
            has_retired: false,
            node_generation: 0,
            warm_up_end_us: 0,
            failures_count_from_us: 0,
        }
    }

    pub(super) fn restart_locally(&mut self, now: Instant) {
        *self = Self::new(self.change.clone(), TrialKind::Local, self.before, now);
    }

    /// Continues after the commit of the rollout.
    pub(super) fn handle_commit(&mut self, now: Instant) {
        self.kind = TrialKind::Local;
        self.was_deployed = true;
        if self.has_passed() {
            self.stage = Stage::Committed { until: now + SILENCE_MAX };
        }
    }

    pub(super) fn handle_retired(&mut self) {
        self.has_retired = true;
        if self.stage == Stage::RetireDue {
            self.stage = Stage::Retired;
        }
    }

    /// Returns `true` if the place is free again when maintenance interrupts the trial. A failing service may be the reason for the
    /// maintenance, so it keeps the place.
    pub(super) fn may_return_place(&self) -> bool {
        self.before.has_new_place && !self.is_suspect
    }

    pub(super) fn has_passed(&self) -> bool {
        self.stage == Stage::Passed
    }

    /// Returns the end of the warm-up, once the service has loaded the release and a canary has announced that.
    pub(super) fn warm_up_end_us(&self) -> Option<u64> {
        match self.stage {
            Stage::Loading | Stage::Announcing { .. } => None,
            _ => Some(self.warm_up_end_us),
        }
    }

    pub(super) fn must_retire(&self) -> bool {
        self.stage == Stage::RetireDue
    }

    pub(super) fn is_without_old_files(&self) -> bool {
        matches!(self.stage, Stage::Soaked | Stage::RetireDue | Stage::Retired | Stage::FinalChecks { .. })
    }

    pub(super) fn needs_ack(&self) -> bool {
        matches!(
            self.stage,
            Stage::Announcing { .. }
                | Stage::Confirming { is_acknowledged: false, .. }
                | Stage::Committed { .. }
        )
    }

    /// Returns the time from which a passing health check ends the present stage.
    pub(super) fn needs_check_at_us(&self) -> Option<u64> {
        match self.stage {
            Stage::Starting => Some(self.warm_up_end_us),
            Stage::Soaking { until_us } | Stage::FinalChecks { until_us } => Some(until_us),
            _ => None,
        }
    }

    /// Returns the directions in which the node must still test new connections.
    pub(super) fn needed_reach(&self, evidence: &Evidence) -> Reach {
        match self.stage {
            Stage::Confirming { since_us, .. } => self.before.reach.unconfirmed(evidence, since_us),
            _ => Reach::default(),
        }
    }

    /// Fails if a time limit has expired.
    pub(super) fn check_time(&self, now: Instant) -> Result<(), MachineCause> {
        let extension = if self.has_retired { FINAL_CHECKS_LIMIT } else { Duration::ZERO };
        let ends_at = self.started_at + self.change.bundle.soak_limit() + extension;
        let (until, cause) = match self.stage {
            Stage::Passed => return Ok(()),
            Stage::Committed { until } => (until, MachineCause::Uplink),
            Stage::Confirming { until, is_acknowledged: true, .. } => {
                (until.min(ends_at), MachineCause::NewConnection)
            }
            Stage::Announcing { until } | Stage::Confirming { until, .. } => {
                (until.min(ends_at), MachineCause::Uplink)
            }
            _ => (ends_at, MachineCause::Health),
        };
        if now >= until { Err(cause) } else { Ok(()) }
    }

    /// Handles the response to a request that was sent after the service had loaded the release.
    pub(super) fn handle_evidence(&mut self, evidence: &Evidence, now: Instant) -> Result<(), MachineCause> {
        // A node that has restarted knows nothing about the earlier checks.
        let needs_checks = !matches!(self.stage, Stage::Committed { .. } | Stage::Passed);
        if evidence.generation != self.node_generation && needs_checks {
            self.node_generation = evidence.generation;
            self.stage = Stage::Loading;
        }
        if self.kind == TrialKind::Local {
            self.check_health(evidence)?;
        }
        self.advance(evidence, now);
        self.is_suspect =
            self.before.was_healthy && !evidence.is_healthy && evidence.now_us >= self.warm_up_end_us;
        Ok(())
    }

    fn advance(&mut self, evidence: &Evidence, now: Instant) {
        let has_passed_since = |at_us: u64| evidence.is_healthy && evidence.passed_since_us >= Some(at_us);
        let now_us = evidence.now_us;
        let until = now + SILENCE_MAX;
        let confirming = Stage::Confirming { since_us: now_us, until, is_acknowledged: false };
        self.stage = match self.stage {
            Stage::Loading => {
                let tolerance = if self.before.was_healthy { DEFAULT_WARM_UP_MAX } else { REPAIR_TIME };
                self.warm_up_end_us = now_us + self.change.bundle.warm_up().as_micros();
                self.failures_count_from_us = self.warm_up_end_us + tolerance.as_micros();
                if self.kind == TrialKind::Staged { Stage::Announcing { until } } else { Stage::Starting }
            }
            Stage::Announcing { .. } if evidence.is_acknowledged => Stage::Starting,
            Stage::Starting if has_passed_since(self.warm_up_end_us) => {
                self.failures_count_from_us = now_us;
                Stage::Soaking { until_us: now_us + self.soak_with_old_files().as_micros() }
            }
            Stage::Soaking { until_us } if has_passed_since(until_us) => match self.kind {
                _ if !self.before.had_files => confirming,
                TrialKind::Staged => Stage::Soaked,
                TrialKind::Local => Stage::RetireDue,
            },
            Stage::Soaked => Stage::RetireDue,
            Stage::Retired => Stage::FinalChecks { until_us: now_us + FINAL_CHECKS_TIME.as_micros() },
            Stage::FinalChecks { until_us } if has_passed_since(until_us) => confirming,
            Stage::Confirming { since_us, until, is_acknowledged } => {
                let is_acknowledged = is_acknowledged || evidence.is_acknowledged;
                if is_acknowledged && self.before.reach.unconfirmed(evidence, since_us).is_empty() {
                    Stage::Passed
                } else {
                    Stage::Confirming { since_us, until, is_acknowledged }
                }
            }
            Stage::Committed { .. } if evidence.is_acknowledged => Stage::Passed,
            stage => stage,
        };
    }

    /// Returns the part of the soak that precedes the final checks. A short soak keeps its length, so that a failure in its first
    /// seconds is not blamed on the missing old files.
    fn soak_with_old_files(&self) -> Duration {
        let soak = self.change.bundle.soak();
        if !self.before.had_files || soak <= FINAL_CHECKS_TIME {
            return soak;
        }
        FINAL_CHECKS_TIME.max(Duration::from_micros(soak.as_micros() - FINAL_CHECKS_TIME.as_micros()))
    }

    fn check_health(&self, evidence: &Evidence) -> Result<(), MachineCause> {
        if !evidence.has_checks && !self.change.bundle.fields.unchecked {
            return Err(MachineCause::Unchecked);
        }
        if evidence.is_in_maintenance {
            return Err(MachineCause::Interrupted);
        }
        match self.stage {
            // After a canary's pass, the turn may belong to another trial.
            Stage::Loading | Stage::Committed { .. } | Stage::Passed => Ok(()),
            _ if evidence.failed_since_us < Some(self.failures_count_from_us) => Ok(()),
            Stage::Retired | Stage::FinalChecks { .. } => Err(MachineCause::OldFiles),
            _ => Err(MachineCause::Health),
        }
    }
}
