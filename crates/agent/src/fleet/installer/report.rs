//! Builds the poller's requests.

use super::journal::Change;
use super::reach::Reach;
use super::state::Installer;
use super::trial::{Trial, TrialKind};
use super::turn::Turn;
use crate::fleet::deploy::roles::Pool;
use crate::fleet::rollouts::consumer_body;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_api::reports::{
    InstalledKey, MachineReport, Place, PlaceStage, ReportBody, TrialPhase, TrialProgress,
};
use rumormill_api::rollouts::ConsumerBody;
use rumormill_rollout::DEFAULT_WARM_UP_MAX;

impl Installer {
    /// Returns the request that registers the process as a consumer of rollouts.
    pub fn consumer_body(&self) -> ConsumerBody {
        let mut body = consumer_body(self.canary.consumer.request(), &self.config.service);
        body.keys.push(self.config.key.clone());
        body
    }

    /// Returns the request for the inventory, which the poller must send immediately.
    pub fn report_body(&mut self) -> ReportBody {
        let progress = self.progress();
        self.node.is_request_fresh = self.releases.is_loaded();
        self.node.reported_phase = progress.phase;
        let bundle = self.active().map(|release| &release.bundle);
        let mut body = ReportBody::default();
        body.known_stamp = Some(self.node.target_stamp.clone());
        body.trial = Some(progress);
        body.report = self.condition();
        let report = &mut body.report;
        report.service.clone_from(&self.config.service);
        report.path.clone_from(&self.config.path);
        report.has_added_files = self.releases.observed.has_added_files;
        report.keys.push(InstalledKey {
            key: self.config.key.clone(),
            version: bundle.map(|bundle| bundle.version.clone()),
            revision: bundle.map(|bundle| bundle.fields.revision.clone()),
        });
        report.has_fallback = self.releases.good.is_some();
        report.needs_ack = self.releases.trial().is_some_and(Trial::needs_ack);
        self.add_places(report);
        report.rejected_version = self.harmful_version();
        // Stored reports without these flags are from machines that never claim a place.
        report.knows_admission = true;
        report.knows_spare_places = true;
        self.log_changes(&body.report);
        body
    }

    /// Adds the places that the machine has or claims.
    fn add_places(&self, report: &mut MachineReport) {
        let wanted = self.wanted().map(|bundle| bundle.version.as_str());
        report.place = self.journal.relevant_place(Pool::Regular, wanted);
        report.spare_place = self.journal.relevant_place(Pool::Spare, wanted);
        if let Some(Turn { change, is_in_use, pool, is_tested, .. }) = &self.schedule.turn {
            let needs_admission = !is_in_use && self.needs_admission(change);
            if self.journal.record(change.id()).place().is_some() {
                let is_claiming = needs_admission && *is_tested;
                report.needs_ack |= is_claiming;
                report.is_starting = is_claiming || self.work.prepared_trial() == Some(TrialKind::Local);
            } else if needs_admission {
                report.needs_ack = true;
                let place = if *pool == Pool::Regular { &mut report.place } else { &mut report.spare_place };
                *place = Some(Place { version: change.bundle.version.clone(), stage: PlaceStage::Claimed });
            }
        }
        let spare_record = report.spare_place.as_ref().map(|place| self.journal.record(&place.version));
        report.has_broken_service = spare_record.is_some_and(|record| record.has_broken_service);
    }

    /// Returns the wanted version if it has broken the service, and has not passed since.
    fn harmful_version(&self) -> Option<String> {
        let record = self.journal.record(&self.wanted()?.version);
        (record.has_broken_service && !record.has_passed).then_some(record.version)
    }

    fn progress(&self) -> TrialProgress {
        let trial = self.releases.trial();
        let turn = self.schedule.turn.as_ref();
        let mut progress = TrialProgress::default();
        progress.phase = match turn {
            _ if trial.is_some_and(|trial| trial.kind == TrialKind::Staged && trial.has_passed()) => {
                TrialPhase::Passed
            }
            None => TrialPhase::Idle,
            Some(turn) if !turn.is_in_use => TrialPhase::Waiting,
            Some(_) if trial.is_some_and(Trial::is_without_old_files) => TrialPhase::WithoutOldFiles,
            Some(_) => TrialPhase::Running,
        };
        progress.turn_limit_ms = turn.map_or(0, |turn| turn.limit().as_millis());
        progress.failures_count_from_us = self.rollout_failures_count_from_us();
        let reach = match trial {
            _ if progress.phase == TrialPhase::Waiting => Reach::needed_before_trial(&self.node.evidence),
            Some(trial) => trial.needed_reach(&self.node.evidence),
            None => self.verdict.needed_reach(),
        };
        progress.needs_dial = reach.outgoing;
        progress.needs_uplink = turn.is_some_and(|turn| turn.needs_uplink);
        progress.needs_dial_back = reach.incoming;
        progress.needs_check_at_us = trial.and_then(Trial::needs_check_at_us);
        progress.needs_catch_up = turn.is_some_and(Turn::needs_catch_up);
        progress
    }

    /// Returns the end of a canary's warm-up. The rollout's own warm-up also covers the wait for the turn, and so ends too early.
    fn rollout_failures_count_from_us(&self) -> Option<u64> {
        let warm_up = self.canary.staged.as_ref()?.warm_up();
        let limit = if warm_up.is_zero() { DEFAULT_WARM_UP_MAX } else { warm_up };
        let latest_us = self.canary.started_us? + limit.as_micros();
        let healthy_trial = self.releases.trial().filter(|trial| trial.before.was_healthy);
        let loaded_us = healthy_trial.and_then(Trial::warm_up_end_us);
        Some(loaded_us.map_or(latest_us, |loaded_us| loaded_us.min(latest_us)))
    }

    /// Returns a report that has only the state and its cause.
    fn condition(&self) -> MachineReport {
        let backoffs = &self.work.backoffs;
        let cause = backoffs.save.cause.or(backoffs.switch.cause).or(backoffs.reload.cause);
        if cause.is_none()
            && let Some(report) = self.target_failure()
        {
            return report;
        }
        let trial = self.releases.trial();
        let trial_failure = trial.and_then(|trial| trial.earlier_failure);
        let key_failure = match self.node.target {
            // A new machine waits for the first deployment.
            Some(Err(MachineCause::Deleted)) if self.active().is_none() => None,
            Some(Err(cause)) => Some(cause),
            _ => None,
        };
        let wanted_data = self.wanted_data().filter(|_| trial.is_none());
        let has_failed_data =
            wanted_data.as_ref().is_some_and(|change| self.journal.record(change.id()).failure.is_some());
        let data_failure = has_failed_data.then_some(MachineCause::Data);
        let has_stale_mount = self.releases.observed.has_stale_mount && trial.is_none();
        let mount_failure = has_stale_mount.then_some(MachineCause::OldFiles);
        let mut report = MachineReport::default();
        report.cause = cause
            .or(key_failure)
            .or(trial_failure)
            .or(mount_failure)
            .or(backoffs.refresh.cause)
            .or(data_failure);
        report.state = if report.cause.is_some() {
            MachineState::Failing
        } else if self.releases.observed.is_modified {
            MachineState::Modified
        } else if trial.is_some() || self.verdict.awaits_check {
            MachineState::Trying
        } else if self.active().is_none() || !self.releases.is_loaded() || wanted_data.is_some() {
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
        if self.is_staged() || self.releases.is_installed(bundle) {
            return None;
        }
        let record = self.journal.record(&bundle.version);
        let is_preparing = self.work.new_change().is_some_and(|change| change.data.is_none());
        let mut report = MachineReport::default();
        report.failed_version = Some(bundle.version.clone());
        report.state = MachineState::Failing;
        let fetch = self.work.fetch.as_ref().filter(|fetch| fetch.is_for(bundle));
        if let Some(cause) = fetch.and_then(|fetch| fetch.backoff.cause) {
            report.cause = Some(cause);
            if cause == MachineCause::Chunks {
                report.state = MachineState::Pending;
            }
        } else if self.work.backoffs.prepare.cause.is_some() {
            report.cause = self.work.backoffs.prepare.cause;
        } else if is_preparing || self.is_trusted(bundle) {
            return None;
        } else if record.was_tried() {
            report.cause = Some(record.failure.unwrap_or(MachineCause::Interrupted));
            // The last attempt may still be refunded.
            let is_open = !self.verdict.needed_reach().is_empty()
                && self.verdict.is_pending_for(&Change::of_bundle(bundle));
            if !record.may_retry() && !is_open && self.releases.is_loaded() {
                report.state = MachineState::Rejected;
            }
        } else if !self.node.evidence.has_checks && !bundle.fields.unchecked {
            report.cause = Some(MachineCause::Unchecked);
        } else {
            return None;
        }
        Some(report)
    }
}
