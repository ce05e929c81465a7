//! Handles the responses of the node, the passing of time, and the driver's observations of the files.

use super::backoff::Backoff;
use super::state::{Purpose, SyncState};
use super::trial::{SILENCE_MAX, TrialKind};
use crate::deploy::Bundle;
use crate::deploy::inventory::describe_cause;
use crate::rollouts::parse_offer;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::ReportResponse;
use rumormill_api::rollouts::{ConsumerView, StagedValue};
use rumormill_core::Instant;
use rumormill_core::rollout::consumer::{self, Reconnect, Response};
use tracing::warn;

impl SyncState {
    /// Handles the responses to [`Self::consumer_body`] and [`Self::report_body`]. The poller sends them in that order, so the
    /// key's value is never older than the end of a rollout.
    pub fn handle_responses(&mut self, view: ConsumerView, response: ReportResponse, now: Instant) {
        // A process that was suspended must not pass a trial whose time has expired.
        self.handle_time(now);
        self.responded_at = now;
        self.evidence = response.evidence;
        if response.stamp != self.target_stamp {
            self.target_stamp = response.stamp;
            let value = response.value.ok_or(MachineCause::Deleted);
            self.set_target(
                value.and_then(|value| Bundle::parse(value.0.get()).ok_or(MachineCause::Invalid)),
                now,
            );
        }
        if self.is_request_fresh {
            self.judge_loaded_release();
            self.judge_trial(now);
        }
        let parse_bundle = |staged: StagedValue| Bundle::parse(staged.value.0.get());
        let offer = view.staged.and_then(|staged| parse_offer(staged, parse_bundle, now));
        self.consumer.handle_response(Response { offer, is_committed: view.committed }, now);
        self.handle_time(now);
    }

    pub fn handle_request_failure(&mut self, error: &str, now: Instant) -> Reconnect {
        self.evidence.is_connected = false;
        self.consumer.handle_request_failure(error, now)
    }

    /// Applies the time limits. The driver calls this at least once per second, also while a step runs.
    pub fn handle_time(&mut self, now: Instant) {
        self.consumer.handle_timeout(now);
        while let Some(step) = self.consumer.next_step(now) {
            self.on_rollout_step(step, now);
        }
        self.recovery.take_if(|recovery| now >= recovery.ends_at);
        if self
            .job
            .as_ref()
            .is_some_and(|job| job.purpose != Purpose::Refresh && !self.is_wanted(&job.bundle))
        {
            self.cancel_job(now);
        }
        let Some(candidate) = &self.candidate else { return };
        if let Err(cause) = candidate.trial.check_time(now) {
            self.fail_trial(cause, describe_cause(cause), now);
        } else if self.good.is_some() && !self.is_wanted(&candidate.release.bundle) {
            self.fail_trial(MachineCause::Interrupted, "the bundle was withdrawn", now);
        } else if self.good.is_some() && now >= self.responded_at + SILENCE_MAX {
            self.fail_trial(MachineCause::Interrupted, "the node does not respond", now);
        }
    }

    /// Prepares the exit of the process, after the poller has stopped. The worker must perform the remaining steps.
    pub fn handle_stop(&mut self, now: Instant) {
        self.is_stopping = true;
        self.consumer.handle_stop(now);
        self.cancel_job(now);
        self.fail_trial(MachineCause::Interrupted, "the consumer is stopping", now);
    }

    /// Records whether another program has changed the link or the active release.
    pub fn set_modified(&mut self, is_modified: bool) {
        self.is_modified = is_modified;
    }

    /// Records whether the templates of the active release now fail or give another output.
    pub fn set_outdated(&mut self, is_outdated: bool) {
        self.is_outdated = is_outdated;
        if !is_outdated {
            self.backoffs.refresh = Backoff::default();
        }
    }

    /// Records that data which a template reads has changed, so that a failed render may now succeed.
    pub fn handle_data_change(&mut self) {
        self.backoffs.refresh.skip();
        self.backoffs.prepare.skip();
    }

    fn set_target(&mut self, target: Result<Bundle, MachineCause>, now: Instant) {
        if self.target.as_ref() == Some(&target) {
            return;
        }
        // The command may hang with the files that a rollback replaces.
        if let Ok(bundle) = &target
            && self.is_trusted(bundle)
            && self.desired().is_some_and(|release| release.bundle.version != bundle.version)
        {
            self.cancel_step(now);
        }
        self.target = Some(target);
        self.waiting_since = now;
        self.backoffs.prepare = Backoff::default();
    }

    fn cancel_job(&mut self, now: Instant) {
        if self.job.take().is_some() {
            self.cancel_step(now);
        }
    }

    fn on_rollout_step(&mut self, step: consumer::Step<Option<Bundle>>, now: Instant) {
        let kind = match step {
            consumer::Step::Stage(offer) => return self.stage(offer.value, now),
            consumer::Step::Commit => TrialKind::Committed,
            // If the consumer has only missed the commit, a local trial follows. Otherwise the bundle is no longer wanted.
            consumer::Step::Restore { .. } => TrialKind::Local,
        };
        self.consumer.handle_success();
        self.staged = None;
        if self.job.as_ref().is_some_and(|job| job.purpose == Purpose::Trial(TrialKind::Staged)) {
            self.cancel_job(now);
        }
        if let Some(candidate) = &mut self.candidate
            && candidate.trial.kind == TrialKind::Staged
        {
            candidate.trial.restart(kind, now);
            self.is_request_fresh = false;
        }
    }

    fn stage(&mut self, bundle: Option<Bundle>, now: Instant) {
        if bundle.is_none() {
            self.consumer.handle_failure(describe_cause(MachineCause::Invalid), now);
        } else if self.good.is_none() {
            self.consumer.handle_failure("the machine has no good bundle that it could restore", now);
        } else {
            self.cancel_job(now);
            self.fail_trial(MachineCause::Interrupted, "a rollout of another bundle has started", now);
            self.staged = bundle;
        }
    }

    fn judge_trial(&mut self, now: Instant) {
        let Some(candidate) = &mut self.candidate else { return };
        match candidate.trial.handle_evidence(&self.evidence, now) {
            Err(cause) => self.fail_trial(cause, describe_cause(cause), now),
            Ok(()) if !candidate.trial.has_passed() => {}
            Ok(()) if candidate.trial.kind == TrialKind::Staged => self.consumer.handle_success(),
            Ok(()) => {
                let release = candidate.release.clone();
                self.accept(release);
            }
        }
    }

    fn judge_loaded_release(&mut self) {
        let evidence = &self.evidence;
        self.baseline.take_if(|baseline| baseline.generation != evidence.generation);
        let baseline = self.baseline.get_or_insert_with(|| evidence.clone());
        let has_passed_check = evidence.is_healthy && evidence.passed_since_us >= Some(baseline.now_us);
        if has_passed_check || !evidence.is_healthy {
            self.awaits_check = false;
        }
        if has_passed_check && let Some(recovery) = self.recovery.take() {
            warn!(target: "rumormill::sync", version = recovery.version, "rejected the bundle, because the restore cured the service");
            self.journal.record_mut(&recovery.version).is_rejected = true;
        }
    }
}
