//! A second `sync` for the service of a site. Each of its trials breaks the service, and ends with a restore.

use super::support::SITE;
use rumormill_api::inventory::MachineState;
use rumormill_api::reports::{InstalledKey, ReportBody, ReportResponse, TrialPhase, TrialProgress};
use rumormill_core::{Duration, Instant};

/// How long a trial breaks the service. It exceeds the time for which another trial tolerates failures.
const BROKEN_TIME: Duration = Duration::from_secs(14);

/// How long the consumer keeps its turn after the restore, so that a health check can pass.
const RECOVERY_TIME: Duration = Duration::from_secs(4);

const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Neighbour {
    pub(crate) wants_turn: bool,
    trial_started_at: Option<Instant>,
    /// Whether the node must still learn that the trial has ended.
    holds_turn: bool,
    poll_at: Instant,
}

impl Neighbour {
    pub(crate) fn breaks_service(&self, now: Instant) -> bool {
        self.trial_started_at.is_some_and(|at| now < at + BROKEN_TIME)
    }

    /// Returns the report that is due.
    pub(crate) fn next_report(&mut self, now: Instant) -> Option<ReportBody> {
        self.trial_started_at.take_if(|at| now >= *at + BROKEN_TIME + RECOVERY_TIME);
        let mut progress = TrialProgress::default();
        progress.turn_limit_ms = 60_000;
        progress.phase = match self.trial_started_at {
            _ if now < self.poll_at => return None,
            Some(_) => TrialPhase::Running,
            None if self.wants_turn => TrialPhase::Waiting,
            None if self.holds_turn => TrialPhase::Idle,
            None => return None,
        };
        self.holds_turn = progress.phase != TrialPhase::Idle;
        self.poll_at = now + POLL_INTERVAL;
        let mut body = ReportBody::default();
        body.trial = Some(progress);
        body.report.service = SITE.into();
        body.report.path = "/pages".into();
        body.report.state = MachineState::Current;
        body.report.keys.push(InstalledKey { key: "site/pages".into(), version: None, revision: None });
        Some(body)
    }

    pub(crate) fn handle_response(&mut self, phase: TrialPhase, response: &ReportResponse, now: Instant) {
        let has_turn = response.evidence.trial.is_some_and(|trial| trial.turn_since_us.is_some());
        if phase == TrialPhase::Waiting && has_turn && self.wants_turn {
            self.wants_turn = false;
            self.trial_started_at = Some(now);
        } else if phase == TrialPhase::Running && !has_turn {
            self.trial_started_at = None;
        }
    }
}
