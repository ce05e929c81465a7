//! Handles the responses of the node, the passing of time, and the driver's observations of the files.

use super::backoff::Backoff;
use super::releases::Candidate;
use super::state::Installer;
use super::trial::{SILENCE_MAX, TrialKind};
use crate::fleet::deploy::inventory::describe_cause;
use crate::fleet::rollouts::parse_offer;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::{ReportResponse, TrialPhase};
use rumormill_api::rollouts::{ConsumerView, StagedValue};
use rumormill_core::Instant;
use rumormill_rollout::consumer::{self, Reconnect, Response};

impl Installer {
    /// Handles the responses to [`Self::consumer_body`] and [`Self::report_body`]. The poller sends them in that order, so the
    /// key's value is never older than the end of a rollout.
    pub fn handle_responses(&mut self, view: ConsumerView, response: ReportResponse, now: Instant) {
        // A process that was suspended must not pass a trial whose time has expired.
        self.handle_time(now);
        self.node.responded_at = now;
        let was_limited = self.node.is_limited();
        self.node.evidence = response.evidence;
        // After `deploy resume`, the machines that have waited must not all start together.
        if was_limited && !self.node.is_limited() {
            self.schedule.target_since = now;
        }
        self.uplink.handle_evidence(&self.node.evidence, now);
        if response.stamp != self.node.target_stamp {
            self.node.target_stamp = response.stamp;
            let value = response.value.ok_or(MachineCause::Deleted);
            self.set_target(
                value.and_then(|value| Bundle::parse(value.0.get()).ok_or(MachineCause::Invalid)),
                now,
            );
        }
        self.releases
            .previous
            .take_if(|previous| previous.bundle.fields.created_us <= response.purged_until_us);
        self.check_turn(now);
        if self.node.is_request_fresh {
            self.verdict.handle_evidence(&self.node.evidence, &mut self.journal);
            self.judge_trial(now);
        }
        let parse_bundle = |staged: StagedValue| Bundle::parse(staged.value.0.get());
        let offer = view.staged.and_then(|staged| parse_offer(staged, parse_bundle, now));
        self.canary.consumer.handle_response(Response { offer, is_committed: view.committed }, now);
        self.handle_time(now);
        self.use_turn(now);
    }

    pub fn handle_request_failure(&mut self, error: &str, now: Instant) -> Reconnect {
        self.node.evidence.is_connected = false;
        self.canary.consumer.handle_request_failure(error, now)
    }

    /// Applies the time limits. The driver calls this at least once per second, also while a step runs.
    pub fn handle_time(&mut self, now: Instant) {
        if let Some(Candidate { trial, .. }) = &mut self.releases.candidate
            && let Some(Ok(target)) = &self.node.target
        {
            trial.was_deployed |= trial.kind == TrialKind::Local && trial.change.id() == target.version;
        }
        self.canary.consumer.handle_timeout(now);
        while let Some(step) = self.canary.consumer.next_step(now) {
            self.on_rollout_step(step, now);
        }
        self.verdict.recovery.take_if(|recovery| now >= recovery.ends_at);
        if self.work.new_change().is_some_and(|change| !self.is_wanted(change)) {
            self.cancel_job(now);
        }
        let Some(trial) = self.releases.trial() else { return };
        let can_restore = self.releases.good.is_some();
        let may_finish = self.wanted().is_some_and(|wanted| self.may_finish_before(wanted));
        if let Err(cause) = trial.check_time(now) {
            self.fail_trial(cause, describe_cause(cause), now);
        } else if can_restore && !self.is_wanted(&trial.change) && !may_finish {
            self.fail_trial(MachineCause::Interrupted, "the bundle was replaced or withdrawn", now);
        } else if can_restore && now >= self.node.responded_at + SILENCE_MAX {
            self.fail_trial(MachineCause::Interrupted, "the node does not respond", now);
        }
    }

    /// Prepares the exit of the process, after the poller has stopped. The worker must perform the remaining steps.
    pub fn handle_stop(&mut self, now: Instant) {
        self.work.is_stopping = true;
        self.canary.consumer.handle_stop(now);
        self.cancel_job(now);
        self.fail_trial(MachineCause::Interrupted, "the consumer is stopping", now);
        self.verdict.recovery = None;
    }

    /// Records whether another program has changed the link or the active release.
    pub fn set_modified(&mut self, is_modified: bool) {
        self.releases.observed.is_modified = is_modified;
    }

    /// Records whether another program has added files to the active release.
    pub fn set_added_files(&mut self, has_added_files: bool) {
        self.releases.observed.has_added_files = has_added_files;
    }

    /// Records whether a mount shows a directory that the active release has replaced.
    pub fn set_stale_mount(&mut self, has_stale_mount: bool) {
        self.releases.observed.has_stale_mount = has_stale_mount;
    }

    /// Records whether the templates of the active release now fail or give another output. If the release
    /// [pins its registers](Self::pins_registers), this refers to the pinned values.
    pub fn set_outdated(&mut self, is_outdated: bool) {
        self.releases.observed.is_outdated = is_outdated;
        if !is_outdated && self.releases.observed.new_data.is_none() {
            self.work.backoffs.refresh = Backoff::default();
        }
    }

    /// Records whether the latest register values would change the output of the active release. `data` identifies them.
    pub fn set_new_data(&mut self, data: Option<String>, now: Instant) {
        let is_good_release_active = self.releases.candidate.is_none() && self.releases.is_switched();
        if !is_good_release_active {
            return;
        }
        let has_verdict =
            self.journal.data.take_if(|record| Some(&record.version) != data.as_ref()).is_some();
        if self.releases.observed.new_data == data {
            return;
        }
        if has_verdict || self.releases.observed.new_data.is_none() {
            self.schedule.data_since = now;
        }
        self.verdict.recovery.take_if(|recovery| recovery.change.data.is_some());
        self.releases.observed.new_data = data;
        self.work.backoffs.refresh = Backoff::default();
    }

    /// Records that data which a template reads has changed, so that a failed render may now succeed.
    pub fn handle_data_change(&mut self) {
        self.work.backoffs.refresh.skip();
        self.work.backoffs.prepare.skip();
    }

    /// Records that another program has removed the link.
    pub fn handle_missing_link(&mut self) {
        self.releases.active = None;
    }

    /// Records that another program has removed the journal.
    pub fn handle_missing_journal(&mut self) {
        self.saved_journal = None;
    }

    /// Records that another program has removed a release, or one of the files that describe it.
    pub fn handle_incomplete_release(&mut self, number: u64) {
        let used = self.used_releases();
        let incomplete = &mut self.releases.observed.incomplete;
        incomplete.insert(number);
        incomplete.retain(|number| used.contains(number));
    }

    fn set_target(&mut self, target: Result<Bundle, MachineCause>, now: Instant) {
        if self.node.target.as_ref() == Some(&target) {
            return;
        }
        // The command may hang with the files that a rollback replaces.
        if let Ok(bundle) = &target
            && self.is_trusted(bundle)
            && self.releases.desired().is_some_and(|release| release.bundle.version != bundle.version)
        {
            self.work.cancel_step(now);
        }
        self.node.target = Some(target);
        self.schedule.target_since = now;
        self.work.backoffs.prepare = Backoff::default();
    }

    /// Ends the trial if the node has given its turn to another consumer.
    fn check_turn(&mut self, now: Instant) {
        let has_claimed_turn =
            matches!(self.node.reported_phase, TrialPhase::Running | TrialPhase::WithoutOldFiles);
        let is_refused = self.node.evidence.trial.is_some_and(|trial| trial.turn_since_us.is_none());
        if !(has_claimed_turn && is_refused) {
            return;
        }
        self.schedule.turn = None;
        self.verdict.recovery = None;
        if self.work.prepared_trial().is_some() {
            self.cancel_job(now);
        }
        self.fail_trial(MachineCause::Interrupted, "another trial of the service has taken the turn", now);
    }

    fn on_rollout_step(&mut self, step: consumer::Step<Option<Bundle>>, now: Instant) {
        let is_committed = match step {
            consumer::Step::Stage(offer) => return self.stage(offer.value, now),
            consumer::Step::Commit => true,
            consumer::Step::Restore { .. } => false,
        };
        self.canary.consumer.handle_success();
        self.canary.staged = None;
        if self.work.prepared_trial() == Some(TrialKind::Staged) {
            self.cancel_job(now);
        }
        let Some(candidate) = &mut self.releases.candidate else { return };
        if candidate.trial.kind != TrialKind::Staged {
            return;
        }
        self.node.is_request_fresh = false;
        if is_committed {
            candidate.trial.handle_commit(now);
        } else if self.schedule.turn.is_none() {
            self.fail_trial(MachineCause::Interrupted, "the rollout has ended without a commit", now);
        } else {
            // If the consumer has only missed the commit, a local trial follows. Otherwise the bundle is no longer wanted.
            candidate.trial.restart_locally(now);
        }
    }

    fn stage(&mut self, bundle: Option<Bundle>, now: Instant) {
        let consumer = &mut self.canary.consumer;
        if bundle.is_none() {
            consumer.handle_failure(describe_cause(MachineCause::Invalid), now);
        } else if self.releases.good.is_none() {
            consumer.handle_failure("the machine has no good bundle that it could restore", now);
        } else {
            self.cancel_job(now);
            if !bundle.as_ref().is_some_and(|bundle| self.may_finish_before(bundle)) {
                self.fail_trial(MachineCause::Interrupted, "a rollout of another bundle has started", now);
            }
            self.canary.staged = bundle;
            self.canary.started_us = None;
        }
    }

    fn judge_trial(&mut self, now: Instant) {
        let Some(candidate) = &mut self.releases.candidate else { return };
        if let Err(cause) = candidate.trial.handle_evidence(&self.node.evidence, now) {
            if self.node.evidence.is_in_maintenance && candidate.trial.may_return_place() {
                self.journal.record_mut(&candidate.trial.change).set_place(None);
            }
            return self.fail_trial(cause, describe_cause(cause), now);
        }
        let trial = &candidate.trial;
        if trial.kind == TrialKind::Staged {
            if trial.warm_up_end_us().is_some() {
                self.canary.consumer.handle_success();
            }
            if trial.has_passed() {
                // The rollout may wait for other canaries, which may in turn wait for a trial that needs this turn.
                self.schedule.turn = None;
            }
        } else if trial.has_passed() {
            let release = candidate.release.clone();
            self.accept(release);
        }
    }
}
