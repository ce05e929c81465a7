//! Selects the worker's next step, and handles its result.

use super::backoff::Backoff;
use super::state::{Candidate, Job, Purpose, Release, Step, SyncState};
use super::trial::{Trial, TrialKind};
use crate::deploy::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_core::rollout::consumer::RESPONSE_TIMEOUT;
use rumormill_core::{Duration, Instant, hash};

/// The delay before another trial of the same version.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The delay before a trial while the service is unhealthy. After a boot, it lets the first health check finish.
const UNHEALTHY_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub struct StepError {
    pub cause: MachineCause,
    /// The explanation for the log and for a rollout. It never enters the inventory.
    pub output: String,
}

impl SyncState {
    /// Takes the step that is due. The driver calls this after each input, and passes the result to [`Self::finish_step`].
    pub fn next_step(&mut self, now: Instant) -> Option<Step> {
        self.handle_time(now);
        if self.running_step.is_some() {
            return None;
        }
        // If the command fails with the present files, the next ones may be the remedy.
        let is_settled = self.is_loaded() || self.backoffs.reload.cause.is_some() && self.is_switched();
        if is_settled && self.job.is_none() && !self.is_stopping {
            self.start_job(now);
        }
        self.journal.good_release = self.good.as_ref().map(|release| release.number);
        self.journal.needs_reload = self.job.is_some() || self.candidate.is_some() || !self.is_loaded();
        self.running_step = self.select_step(now);
        self.running_step.clone()
    }

    /// Returns `true` if the worker must kill its command, and report a failure.
    pub fn must_cancel_step(&self, now: Instant) -> bool {
        self.cancel_step_at.is_some_and(|at| at <= now)
    }

    /// Returns `true` if a failed command must include its output in the error.
    pub fn is_staged(&self) -> bool {
        self.staged.is_some()
    }

    pub fn finish_step(&mut self, result: Result<(), StepError>, now: Instant) {
        let failure = result.as_ref().err().map(|error| error.cause);
        self.cancel_step_at = None;
        match self.running_step.take().expect("the worker has taken a step") {
            Step::Prepare(release) => return self.finish_job(release, result, now),
            Step::Save(journal) => {
                self.backoffs.save.record(failure, now);
                match result {
                    Ok(()) => self.saved_journal = journal,
                    Err(error) => self.fail_offer(&error.output, now),
                }
                return;
            }
            Step::Switch(release) => {
                self.backoffs.switch.record(failure, now);
                if result.is_ok() {
                    self.active = Some(release);
                    self.needs_reload = true;
                    self.baseline = None;
                    self.is_modified = false;
                    self.set_outdated(false);
                    self.backoffs.reload = Backoff::default();
                }
            }
            Step::Reload => {
                self.backoffs.reload.record(failure, now);
                self.needs_reload = result.is_err();
            }
        }
        // Without a good release, the backoff reports the failure and repeats the step.
        if let Err(error) = result
            && self.good.is_some()
        {
            self.fail_trial(error.cause, &error.output, now);
        }
    }

    fn select_step(&mut self, now: Instant) -> Option<Step> {
        let is_saved = self.journal == self.saved_journal;
        if !is_saved && self.backoffs.save.is_over(now) {
            return Some(Step::Save(self.journal.clone()));
        }
        // A restore does not wait for the journal, because the disk may be full.
        if !self.is_switched() {
            let release = self.desired()?.clone();
            return self.backoffs.switch.is_over(now).then_some(Step::Switch(release));
        }
        if is_saved && let Some(job) = &self.job {
            self.last_release_number += 1;
            return Some(Step::Prepare(Release {
                number: self.last_release_number,
                bundle: job.bundle.clone(),
            }));
        }
        (self.needs_reload && self.backoffs.reload.is_over(now)).then_some(Step::Reload)
    }

    fn start_job(&mut self, now: Instant) {
        if let Some(bundle) = self.wanted().cloned()
            && let Some(purpose) = self.due_purpose(&bundle, now)
        {
            if purpose != Purpose::Trusted {
                let record = self.journal.record_mut(&bundle.version);
                record.attempts += 1;
                record.failure = None;
            }
            self.recovery = None;
            self.job = Some(Job { bundle, purpose });
        } else if self.is_outdated && self.backoffs.refresh.is_over(now) {
            self.job =
                self.active().map(|active| Job { bundle: active.bundle.clone(), purpose: Purpose::Refresh });
        }
    }

    /// Returns the way to install the wanted bundle, if that is due.
    fn due_purpose(&self, bundle: &Bundle, now: Instant) -> Option<Purpose> {
        if self.is_staged() {
            return self.candidate.is_none().then_some(Purpose::Trial(TrialKind::Staged));
        }
        let is_installed = self.desired().is_some_and(|release| release.bundle.version == bundle.version);
        if is_installed || !self.backoffs.prepare.is_over(now) {
            return None;
        }
        if self.is_trusted(bundle) {
            return Some(Purpose::Trusted);
        }
        self.may_try(bundle, now).then_some(Purpose::Trial(TrialKind::Local))
    }

    fn may_try(&self, bundle: &Bundle, now: Instant) -> bool {
        let record = self.journal.record(&bundle.version);
        if !record.may_retry()
            || self.recovery.as_ref().is_some_and(|recovery| recovery.version == bundle.version)
        {
            return false;
        }
        if self.good.is_none() {
            return true;
        }
        let evidence = &self.evidence;
        let is_connected = evidence.is_connected && now < self.responded_at + RESPONSE_TIMEOUT;
        if !is_connected || evidence.is_in_maintenance || !(evidence.has_checks || bundle.fields.unchecked) {
            return false;
        }
        let delay = match record.failure {
            // The version has not repaired the service, so only a healthy service can give a verdict.
            Some(MachineCause::Health | MachineCause::Command) if !evidence.is_healthy => return false,
            _ if record.was_tried() => RETRY_DELAY,
            _ if !evidence.is_healthy => UNHEALTHY_DELAY,
            _ => Duration::from_millis(
                hash::part(&bundle.version, &[self.config.seed]) % (bundle.fields.spread_ms + 1),
            ),
        };
        now >= self.waiting_since + delay
    }

    fn finish_job(&mut self, release: Release, result: Result<(), StepError>, now: Instant) {
        // The job may have been cancelled while its step was running.
        let Some(Job { purpose, .. }) = self.job.take() else { return };
        if let Err(error) = result {
            return self.fail_job(&release.bundle.version, purpose, &error, now);
        }
        if purpose != Purpose::Refresh {
            self.backoffs.prepare = Backoff::default();
            self.is_request_fresh = false;
        }
        match (purpose, &mut self.candidate) {
            (Purpose::Trial(kind), _) => {
                let trial = Trial::new(release.bundle.clone(), kind, self.evidence.is_healthy, now);
                self.candidate = Some(Candidate { release, trial });
            }
            (Purpose::Trusted, _) => {
                self.awaits_check = true;
                self.accept(release);
            }
            (Purpose::Refresh, Some(candidate)) => candidate.release = release,
            (Purpose::Refresh, None) => self.good = Some(release),
        }
    }

    fn fail_job(&mut self, version: &str, purpose: Purpose, error: &StepError, now: Instant) {
        let failure = Some(error.cause);
        match purpose {
            Purpose::Refresh => self.backoffs.refresh.record(failure, now),
            Purpose::Trusted => self.backoffs.prepare.record(failure, now),
            Purpose::Trial(TrialKind::Staged) => self.fail_offer(&error.output, now),
            Purpose::Trial(_) => {
                // The service has not seen the files.
                let record = self.journal.record_mut(version);
                record.attempts -= 1;
                let is_verdict = match error.cause {
                    MachineCause::Invalid => true,
                    // On a new machine, the check can fail because the service has not been installed yet.
                    MachineCause::Check => self.good.is_some(),
                    _ => false,
                };
                if is_verdict {
                    record.failure = failure;
                    record.is_rejected = true;
                    self.backoffs.prepare = Backoff::default();
                } else {
                    self.backoffs.prepare.record(failure, now);
                }
            }
        }
    }
}
