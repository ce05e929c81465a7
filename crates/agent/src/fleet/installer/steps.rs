//! Selects the worker's next step, and handles its result.

use super::backoff::Backoff;
use super::fetch::Fetch;
use super::journal::Change;
use super::releases::{Candidate, Release, number_of};
use super::state::Installer;
use super::trial::{Trial, TrialKind};
use super::work::{Job, Purpose, Step, StepError};
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_core::Instant;

impl Installer {
    /// Takes the step that is due. The driver calls this after each input, and passes the result to [`Self::finish_step`].
    pub fn next_step(&mut self, now: Instant) -> Option<Step> {
        self.handle_time(now);
        if self.work.running_step.is_some() {
            return None;
        }
        self.update_schedule(now);
        let releases = &self.releases;
        self.journal.good_release = number_of(releases.good.as_ref());
        self.journal.previous_release = number_of(releases.previous.as_ref());
        self.journal.needs_reload =
            self.work.job.is_some() || releases.candidate.is_some() || !releases.is_loaded();
        self.journal.had_uplink = releases.good.is_some() && self.uplink.is_recent(now);
        self.forget_obsolete_failures();
        self.update_fetch();
        self.work.running_step = self.select_step(now).or_else(|| self.select_fetch(now));
        self.work.running_step.clone()
    }

    /// Returns `true` if the worker must kill its command, and report a failure.
    pub fn must_cancel_step(&self, now: Instant) -> bool {
        self.work.cancel_step_at.is_some_and(|at| at <= now)
    }

    /// Returns `true` if a failed command must include its output in the error.
    pub fn is_staged(&self) -> bool {
        self.canary.staged.is_some()
    }

    pub fn finish_step(&mut self, result: Result<(), StepError>, now: Instant) {
        let failure = result.as_ref().err().map(|error| error.cause);
        let was_cancelled = self.work.cancel_step_at.take().is_some();
        let backoffs = &mut self.work.backoffs;
        match self.work.running_step.take().expect("the worker has taken a step") {
            // The job of a cancelled step has ended, and another one may have started since.
            Step::Prepare { .. } | Step::Reuse(_) if was_cancelled => return,
            Step::Reuse(_) if failure.is_some_and(|cause| cause != MachineCause::Check) => {
                self.releases.previous = None;
                if self.awaits_fetch() {
                    self.cancel_job(now);
                }
                return;
            }
            Step::Fetch(bundle) => return self.finish_fetch(&bundle, result, was_cancelled, now),
            Step::Prepare { release, .. } | Step::Reuse(release) => {
                return self.finish_job(release, result, now);
            }
            Step::Save(journal) => {
                backoffs.save.record(failure, now);
                match result {
                    Ok(()) => self.saved_journal = Some(journal),
                    Err(error) => self.canary.fail_offer(&error.output, now),
                }
                return;
            }
            Step::Complete(release) => {
                backoffs.switch.record(failure, now);
                if result.is_ok() {
                    self.releases.observed.incomplete.remove(&release.number);
                    self.releases.active.take_if(|active| active.number == release.number);
                }
            }
            Step::Switch(release) => {
                backoffs.switch.record(failure, now);
                if result.is_ok() {
                    self.on_switched(release);
                }
            }
            Step::Reload => {
                backoffs.reload.record(failure, now);
                self.releases.needs_reload = result.is_err();
            }
            Step::RetireAllBut(_) => {
                backoffs.switch.record(failure, now);
                if result.is_ok()
                    && let Some(candidate) = &mut self.releases.candidate
                {
                    candidate.trial.handle_retired();
                    self.node.is_request_fresh = false;
                }
            }
        }
        // Without a good release, the backoff reports the failure and repeats the step.
        if let Err(error) = result
            && self.releases.good.is_some()
        {
            self.fail_trial(error.cause, &error.output, now);
        }
    }

    /// Stops reporting the failure of a step that is no longer needed, and will therefore never succeed.
    fn forget_obsolete_failures(&mut self) {
        if self.saved_journal.as_ref() == Some(&self.journal) {
            self.work.backoffs.save = Backoff::default();
        }
        let releases = &self.releases;
        let is_complete =
            releases.desired().is_none_or(|desired| !releases.observed.incomplete.contains(&desired.number));
        if releases.is_switched() && is_complete && !releases.trial().is_some_and(Trial::must_retire) {
            self.work.backoffs.switch = Backoff::default();
        }
    }

    fn select_step(&mut self, now: Instant) -> Option<Step> {
        let backoffs = &self.work.backoffs;
        let is_saved = self.saved_journal.as_ref() == Some(&self.journal);
        if !is_saved && backoffs.save.is_over(now) {
            return Some(Step::Save(self.journal.clone()));
        }
        // Neither a restore nor a rollback waits for the journal, because the disk may be full.
        if let Some(desired) = self.releases.desired() {
            if self.releases.observed.incomplete.contains(&desired.number) {
                return backoffs.switch.is_over(now).then(|| Step::Complete(desired.clone()));
            }
            if !self.releases.is_switched() {
                return backoffs.switch.is_over(now).then(|| Step::Switch(desired.clone()));
            }
        }
        if let Some(Job { change, purpose }) = &self.work.job {
            if matches!(purpose, Purpose::Trusted)
                && let Some(previous) = self.releases.previous_of(&change.bundle)
            {
                return Some(Step::Reuse(Release { number: previous.number, bundle: change.bundle.clone() }));
            }
            if is_saved {
                let replaces =
                    if matches!(purpose, Purpose::Refresh) { number_of(self.active()) } else { None };
                let registers_of = if self.pins_registers() { replaces } else { None };
                self.releases.last_number += 1;
                let release = Release { number: self.releases.last_number, bundle: change.bundle.clone() };
                return Some(Step::Prepare { release, registers_of, replaces });
            }
        }
        if self.releases.needs_reload {
            return (self.active().is_some() && backoffs.reload.is_over(now)).then_some(Step::Reload);
        }
        let Candidate { release, trial } = self.releases.candidate.as_ref()?;
        (trial.must_retire() && backoffs.switch.is_over(now)).then_some(Step::RetireAllBut(release.number))
    }

    /// Forgets the files of a bundle that is no longer needed, as the worker does.
    fn update_fetch(&mut self) {
        let Some(bundle) = self.bundle_to_fetch() else {
            self.work.fetch = None;
            return;
        };
        if !self.work.fetch.as_ref().is_some_and(|fetch| fetch.is_for(bundle)) {
            self.work.fetch = Some(Fetch::new(bundle));
        }
    }

    fn select_fetch(&self, now: Instant) -> Option<Step> {
        let fetch = self.work.fetch.as_ref()?;
        let is_due = !fetch.is_complete && fetch.backoff.is_over(now) && !self.work.is_stopping;
        self.bundle_to_fetch().filter(|_| is_due).cloned().map(Step::Fetch)
    }

    fn finish_fetch(
        &mut self,
        bundle: &Bundle,
        result: Result<(), StepError>,
        was_cancelled: bool,
        now: Instant,
    ) {
        let Some(fetch) = self.work.fetch.as_mut().filter(|_| !was_cancelled) else { return };
        fetch.record(result.as_ref().err().map(|error| error.cause), now);
        if let Err(error) = result
            && error.cause != MachineCause::Chunks
            && self.canary.staged.as_ref() == Some(bundle)
        {
            self.canary.fail_offer(&error.output, now);
        }
    }

    fn on_switched(&mut self, release: Release) {
        self.releases.active = Some(release);
        self.releases.needs_reload = true;
        self.releases.observed.is_modified = false;
        self.releases.observed.has_stale_mount = false;
        self.set_outdated(false);
        self.verdict.baseline = None;
        self.work.backoffs.reload = Backoff::default();
    }

    fn finish_job(&mut self, release: Release, result: Result<(), StepError>, now: Instant) {
        let Some(Job { change, purpose }) = self.work.job.take() else { return };
        if let Err(error) = result {
            return self.fail_job(&change, purpose, &error, now);
        }
        if !matches!(purpose, Purpose::Refresh) {
            *self.prepare_backoff(&change) = Backoff::default();
            self.node.is_request_fresh = false;
        }
        match (purpose, &mut self.releases.candidate) {
            (Purpose::Trial(kind, before), _) => {
                self.releases.candidate =
                    Some(Candidate { release, trial: Trial::new(change, kind, before, now) });
            }
            (Purpose::Trusted, _) => {
                self.verdict.awaits_check = true;
                self.accept(release);
            }
            (Purpose::Refresh, Some(candidate)) => candidate.release = release,
            (Purpose::Refresh, None) => self.releases.good = Some(release),
        }
    }

    fn fail_job(&mut self, change: &Change, purpose: Purpose, error: &StepError, now: Instant) {
        let failure = Some(error.cause);
        let kind = match purpose {
            Purpose::Refresh => return self.work.backoffs.refresh.record(failure, now),
            Purpose::Trusted => return self.work.backoffs.prepare.record(failure, now),
            Purpose::Trial(kind, _) => kind,
        };
        // The service has not seen the files.
        let record = self.journal.record_mut(change);
        record.refund_attempt();
        if kind == TrialKind::Staged {
            return self.canary.fail_offer(&error.output, now);
        }
        let is_verdict = match error.cause {
            MachineCause::Invalid => true,
            // On a new machine, the check can fail because the service has not been installed yet.
            MachineCause::Check => self.releases.good.is_some(),
            _ => false,
        };
        if is_verdict {
            record.failure = failure;
            record.is_rejected = true;
            self.schedule.failed_at = now;
            *self.prepare_backoff(change) = Backoff::default();
        } else {
            self.prepare_backoff(change).record(failure, now);
        }
    }

    fn prepare_backoff(&mut self, change: &Change) -> &mut Backoff {
        let backoffs = &mut self.work.backoffs;
        if change.data.is_some() { &mut backoffs.refresh } else { &mut backoffs.prepare }
    }
}
