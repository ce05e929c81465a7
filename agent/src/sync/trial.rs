//! Judges one release by the health checks of its service and by an acknowledgement from another node.

use crate::deploy::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::Evidence;
use rumormill_core::rollout::DEFAULT_WARM_UP_MAX;
use rumormill_core::{Duration, Instant};

/// How long a service that was already unhealthy, or is still booting, has for its first passing check.
const REPAIR_TIME: Duration = Duration::from_secs(30);

/// How long a trial waits for an acknowledgement, or for a response from its node.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TrialKind {
    Local,
    /// A rollout judges the health, so the trial needs only an acknowledgement.
    Staged,
    /// The rollout has passed. A single canary commits even while it is cut off, so it needs another acknowledgement.
    Committed,
}

/// Times in microseconds are on the node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Loading,
    Starting { warm_up_end_us: u64 },
    Soaking { since_us: u64 },
    Confirming { since_us: u64, until: Instant },
    Passed,
}

#[derive(Debug, Clone)]
pub(super) struct Trial {
    pub(super) kind: TrialKind,
    pub(super) was_healthy: bool,
    /// The failure after which the trial has started again, because there was no release to restore.
    pub(super) earlier_failure: Option<MachineCause>,
    bundle: Bundle,
    stage: Stage,
    ends_at: Instant,
    node_generation: u64,
}

impl Trial {
    pub(super) fn new(bundle: Bundle, kind: TrialKind, was_healthy: bool, now: Instant) -> Self {
        let ends_at = now + bundle.trial_limit();
        Self {
            kind,
            was_healthy,
            earlier_failure: None,
            bundle,
            stage: Stage::Loading,
            ends_at,
            node_generation: 0,
        }
    }

    pub(super) fn restart(&mut self, kind: TrialKind, now: Instant) {
        *self = Self::new(self.bundle.clone(), kind, self.was_healthy, now);
    }

    pub(super) fn has_passed(&self) -> bool {
        self.stage == Stage::Passed
    }

    pub(super) fn needs_ack(&self) -> bool {
        matches!(self.stage, Stage::Confirming { .. })
    }

    /// Fails if a time limit has expired.
    pub(super) fn check_time(&self, now: Instant) -> Result<(), MachineCause> {
        match self.stage {
            Stage::Passed => Ok(()),
            Stage::Confirming { until, .. } if now >= until.min(self.ends_at) => Err(MachineCause::Uplink),
            _ if now >= self.ends_at => Err(MachineCause::Health),
            _ => Ok(()),
        }
    }

    /// Handles the response to a request that was sent after the service had loaded the release.
    pub(super) fn handle_evidence(&mut self, evidence: &Evidence, now: Instant) -> Result<(), MachineCause> {
        // A node that has restarted knows nothing about the earlier checks.
        if evidence.generation != self.node_generation && !self.has_passed() {
            self.node_generation = evidence.generation;
            self.stage = Stage::Loading;
        }
        if self.kind != TrialKind::Staged {
            self.check_health(evidence)?;
        }
        let has_passed_since = |at_us: u64| evidence.is_healthy && evidence.passed_since_us >= Some(at_us);
        let until = now + SILENCE_MAX;
        self.stage = match self.stage {
            Stage::Loading if self.kind == TrialKind::Local => {
                Stage::Starting { warm_up_end_us: evidence.now_us + self.bundle.warm_up().as_micros() }
            }
            Stage::Loading => Stage::Confirming { since_us: evidence.now_us, until },
            Stage::Starting { warm_up_end_us } if has_passed_since(warm_up_end_us) => {
                Stage::Soaking { since_us: evidence.now_us }
            }
            Stage::Soaking { since_us } if has_passed_since(since_us + self.bundle.soak().as_micros()) => {
                Stage::Confirming { since_us, until }
            }
            Stage::Confirming { .. } if evidence.is_acknowledged => Stage::Passed,
            stage => stage,
        };
        Ok(())
    }

    fn check_health(&self, evidence: &Evidence) -> Result<(), MachineCause> {
        if !evidence.has_checks && !self.bundle.fields.unchecked {
            return Err(MachineCause::Unchecked);
        }
        if evidence.is_in_maintenance {
            return Err(MachineCause::Interrupted);
        }
        let tolerance = if self.was_healthy { DEFAULT_WARM_UP_MAX } else { REPAIR_TIME };
        let counted_since_us = match self.stage {
            Stage::Loading | Stage::Passed => return Ok(()),
            Stage::Starting { warm_up_end_us } => warm_up_end_us + tolerance.as_micros(),
            Stage::Soaking { since_us } | Stage::Confirming { since_us, .. } => since_us,
        };
        if evidence.failed_since_us >= Some(counted_since_us) { Err(MachineCause::Health) } else { Ok(()) }
    }
}
