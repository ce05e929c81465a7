//! Builds the poller's requests.

use super::state::{Purpose, SyncState};
use crate::rollouts::consumer_body;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_api::reports::{InstalledKey, MachineReport, ReportBody};
use rumormill_api::rollouts::ConsumerBody;

impl SyncState {
    /// Returns the request that registers the process as a consumer of rollouts.
    pub fn consumer_body(&self) -> ConsumerBody {
        let mut body = consumer_body(self.consumer.request(), &self.config.service);
        body.keys.push(self.config.key.clone());
        body
    }

    /// Returns the request for the inventory, which the poller must send immediately.
    pub fn report_body(&mut self) -> ReportBody {
        self.is_request_fresh = self.is_loaded();
        let bundle = self.active().map(|release| &release.bundle);
        let mut body = ReportBody::default();
        body.known_stamp = Some(self.target_stamp.clone());
        body.report = self.condition();
        let report = &mut body.report;
        report.service.clone_from(&self.config.service);
        report.path.clone_from(&self.config.path);
        report.keys.push(InstalledKey {
            key: self.config.key.clone(),
            version: bundle.map(|bundle| bundle.version.clone()),
            revision: bundle.map(|bundle| bundle.fields.revision.clone()),
        });
        report.has_fallback = self.good.is_some();
        report.needs_ack = self.candidate.as_ref().is_some_and(|candidate| candidate.trial.needs_ack());
        body
    }

    /// Returns a report that has only the state and its cause.
    fn condition(&self) -> MachineReport {
        let backoffs = &self.backoffs;
        let cause = backoffs.save.cause.or(backoffs.switch.cause).or(backoffs.reload.cause);
        if cause.is_none()
            && let Some(report) = self.target_failure()
        {
            return report;
        }
        let trial_failure = self.candidate.as_ref().and_then(|candidate| candidate.trial.earlier_failure);
        let key_failure = match self.target {
            // A new machine waits for the first deployment.
            Some(Err(MachineCause::Deleted)) if self.active.is_none() => None,
            Some(Err(cause)) => Some(cause),
            _ => None,
        };
        let mut report = MachineReport::default();
        report.cause = cause.or(key_failure).or(trial_failure).or(backoffs.refresh.cause);
        report.state = if report.cause.is_some() {
            MachineState::Failing
        } else if self.is_modified {
            MachineState::Modified
        } else if self.candidate.is_some() || self.awaits_check {
            MachineState::Trying
        } else if self.active.is_none() || !self.is_loaded() {
            MachineState::Pending
        } else {
            // Readers compare the version with their key, so a machine that waits for its turn needs no write.
            MachineState::Current
        };
        report
    }

    /// Returns the reason that the wanted bundle is not installed, unless the machine only waits for its turn.
    fn target_failure(&self) -> Option<MachineReport> {
        let bundle = self.wanted()?;
        if self.is_staged() || self.desired().is_some_and(|release| release.bundle.version == bundle.version)
        {
            return None;
        }
        let record = self.journal.record(&bundle.version);
        let is_preparing = self.job.as_ref().is_some_and(|job| job.purpose != Purpose::Refresh);
        let mut report = MachineReport::default();
        report.failed_version = Some(bundle.version.clone());
        report.state = MachineState::Failing;
        if self.backoffs.prepare.cause.is_some() {
            report.cause = self.backoffs.prepare.cause;
        } else if is_preparing || self.is_trusted(bundle) {
            return None;
        } else if record.was_tried() {
            report.cause = Some(record.failure.unwrap_or(MachineCause::Interrupted));
            if !record.may_retry() && self.is_loaded() {
                report.state = MachineState::Rejected;
            }
        } else if !self.evidence.has_checks && !bundle.fields.unchecked {
            report.cause = Some(MachineCause::Unchecked);
        } else {
            return None;
        }
        Some(report)
    }
}
