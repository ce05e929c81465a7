//! The state of one `sync` process, and the transitions that several inputs share.

use super::backoff::Backoff;
use super::journal::{Change, Journal};
use super::node_view::{Canary, NodeView};
use super::releases::{Candidate, Release, Releases, StoredReleases, number_of};
use super::trial::{Before, Trial, TrialKind};
use super::turn::Schedule;
use super::uplink::UplinkMemory;
use super::verdict::{RECOVERY_TIME, Recovery, Symptom, Verdict};
use super::work::{Job, Purpose, Work};
use crate::SYNC_LOG_TARGET;
use crate::fleet::chunks::manifest_of;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_core::{Duration, Instant};
use tracing::{info, warn};

/// The longest warm-up and soak for which a canary's trial waits. The time limit of its rollout has eight minutes to spare.
const CANARY_DELAY_MAX: Duration = Duration::from_secs(3 * 60);

#[derive(Debug, Clone)]
pub struct InstallerConfig {
    pub key: String,
    pub service: String,
    pub path: String,
    /// Determines this machine's position in the spread of each version.
    pub seed: u64,
}

/// The state machine of one process.
#[derive(Debug)]
pub struct Installer {
    pub(super) config: InstallerConfig,
    pub(super) journal: Journal,
    /// `None` if another program has removed the file.
    pub(super) saved_journal: Option<Journal>,
    pub(super) releases: Releases,
    pub(super) node: NodeView,
    pub(super) uplink: UplinkMemory,
    pub(super) canary: Canary,
    pub(super) schedule: Schedule,
    pub(super) work: Work,
    pub(super) verdict: Verdict,
}

impl Installer {
    /// Creates the state of a new process.
    pub fn new(config: InstallerConfig, stored: StoredReleases, now: Instant) -> Self {
        let StoredReleases { mut journal, good, previous, active, last_number } = stored;
        // The operator may have corrected the command or the machine, and a check does not affect the service.
        journal.clear_check_rejections();
        let needs_reload = journal.needs_reload && active.is_some();
        let mut releases =
            Releases { good, previous, active, last_number, needs_reload, ..Releases::default() };
        if releases.good.is_none()
            && let Some(release) = releases.active.clone()
        {
            // An earlier release may still be on the disk.
            let before = Before { had_files: release.number > 1, ..Before::default() };
            let trial = Trial::new(Change::of_bundle(&release.bundle), TrialKind::Local, before, now);
            releases.candidate = Some(Candidate { release, trial });
        }
        releases.observed.new_data = journal.data.as_ref().map(|record| record.version.clone());
        Self {
            config,
            uplink: UplinkMemory::new(journal.had_uplink, now),
            saved_journal: Some(journal.clone()),
            journal,
            releases,
            node: NodeView { responded_at: now, ..NodeView::default() },
            canary: Canary::new(now),
            schedule: Schedule::new(now),
            work: Work::default(),
            verdict: Verdict { awaits_check: needs_reload, ..Verdict::default() },
        }
    }

    pub fn active(&self) -> Option<&Release> {
        self.releases.active.as_ref()
    }

    pub fn is_stopping(&self) -> bool {
        self.work.is_stopping
    }

    /// Returns the numbers of the releases whose files the service may use. The driver retires the others.
    pub fn used_releases(&self) -> Vec<u64> {
        let releases = [self.releases.good.as_ref(), self.active(), self.releases.desired()];
        releases.into_iter().filter_map(number_of).collect()
    }

    /// Returns the numbers of the releases that the driver must not remove.
    pub fn kept_releases(&self) -> Vec<u64> {
        let mut kept = self.used_releases();
        kept.extend(number_of(self.releases.previous.as_ref()));
        kept.extend(self.saved_journal.as_ref().and_then(|journal| journal.good_release));
        kept
    }

    /// Returns `true` if the templates of the active release keep its register values until new ones have passed a trial.
    pub fn pins_registers(&self) -> bool {
        // Without a good release, new values may be the only remedy.
        self.releases.good.is_some() && self.active().is_some_and(|active| active.bundle.options.try_keys)
    }

    /// Returns the bundle that the machine should run.
    pub(super) fn wanted(&self) -> Option<&Bundle> {
        self.canary.staged.as_ref().or(self.node.target.as_ref()?.as_ref().ok())
    }

    /// Returns the large bundle whose chunks or files the worker must keep in memory for a trial.
    pub fn bundle_to_fetch(&self) -> Option<&Bundle> {
        let bundle = self.wanted().filter(|bundle| manifest_of(bundle).is_some())?;
        if self.releases.is_installed(bundle) {
            return None;
        }
        let is_needed = if self.is_staged() {
            true
        } else if self.is_trusted(bundle) {
            self.releases.previous_of(bundle).is_none()
        } else {
            // The last attempt has already been counted while its files are written.
            self.journal.record(&bundle.version).may_retry() || self.work.new_change().is_some()
        };
        is_needed.then_some(bundle)
    }

    /// Returns `true` if no job for the wanted bundle can start before the worker has fetched it.
    pub(super) fn awaits_fetch(&self) -> bool {
        let is_fetched =
            |bundle| self.work.fetch.as_ref().is_some_and(|fetch| fetch.is_for(bundle) && fetch.is_complete);
        self.bundle_to_fetch().is_some_and(|bundle| !is_fetched(bundle))
    }

    /// Returns the new register values that the good bundle should use.
    pub(super) fn wanted_data(&self) -> Option<Change> {
        let bundle = &self.releases.good.as_ref()?.bundle;
        let data = self.releases.observed.new_data.clone()?;
        bundle.options.try_keys.then(|| Change { bundle: bundle.clone(), data: Some(data) })
    }

    pub(super) fn is_wanted(&self, change: &Change) -> bool {
        let is_same_bundle = self.wanted().is_some_and(|wanted| wanted.version == change.bundle.version);
        // A trial of data runs to its end even if the data changes again, but it does not delay a rollback.
        let yields = self.wanted().is_some_and(|wanted| self.is_trusted(wanted));
        is_same_bundle || (change.data.is_some() && !yields)
    }

    /// Returns `true` if the trial of a deployed bundle continues although a successor has arrived.
    pub(super) fn may_finish_before(&self, successor: &Bundle) -> bool {
        let Some(trial) = self.releases.trial() else { return false };
        let bundle = &trial.change.bundle;
        // A rollback restores an older bundle, which this machine may never have passed.
        let is_newer = successor.fields.created_us > bundle.fields.created_us && !self.is_trusted(successor);
        let delays_rollout = self.is_staged() && bundle.warm_up() + bundle.soak() > CANARY_DELAY_MAX;
        trial.was_deployed && self.node.evidence.is_healthy && is_newer && !delays_rollout
    }

    pub(super) fn is_trusted(&self, bundle: &Bundle) -> bool {
        bundle.fields.force || self.journal.record(&bundle.version).has_passed
    }

    /// Returns `true` if the worker has nothing left to do for the desired release, or cannot load it.
    pub(super) fn is_settled(&self) -> bool {
        // If the command fails with the present files, the next ones may be the remedy.
        self.releases.is_loaded() || self.work.backoffs.reload.cause.is_some() && self.releases.is_switched()
    }

    pub(super) fn accept(&mut self, release: Release) {
        info!(target: SYNC_LOG_TARGET, revision = release.bundle.fields.revision, "accepted the files");
        self.journal.record_mut(&Change::of_bundle(&release.bundle)).has_passed = true;
        // After a rollback, the verdict on the latest data still holds.
        if self.releases.candidate.is_some() {
            self.journal.data = None;
        }
        self.releases.accept(release);
    }

    /// Ends the trial, which makes a restore due. Without a good release, the trial starts again instead.
    pub(super) fn fail_trial(&mut self, cause: MachineCause, output: &str, now: Instant) {
        let Some(mut candidate) = self.releases.candidate.take() else { return };
        self.node.is_request_fresh = false;
        if self.releases.good.is_none() {
            candidate.trial.restart_locally(now);
            candidate.trial.earlier_failure = Some(cause);
            self.releases.candidate = Some(candidate);
            return;
        }
        let Trial { change, kind, before, .. } = candidate.trial;
        warn!(target: SYNC_LOG_TARGET, revision = change.bundle.fields.revision, "{output}; restoring the last good files");
        self.journal.record_mut(&change).failure = Some(cause);
        self.schedule.failed_at = now;
        self.work.job = None;
        self.work.backoffs.switch = Backoff::default();
        self.work.cancel_step(now);
        if kind == TrialKind::Staged {
            return self.canary.fail_offer(output, now);
        }
        let symptom = match cause {
            _ if is_service_failure(cause) && before.was_healthy => Symptom::Unhealthy,
            MachineCause::Uplink | MachineCause::NewConnection if !before.reach.is_empty() => {
                Symptom::Disconnected(before.reach)
            }
            _ => return,
        };
        self.journal.record_mut(&change).has_broken_service |= symptom == Symptom::Unhealthy;
        self.verdict.recovery = Some(Recovery { change, symptom, ends_at: now + RECOVERY_TIME });
    }

    pub(super) fn cancel_job(&mut self, now: Instant) {
        let Some(Job { change, purpose }) = self.work.job.take() else { return };
        if matches!(purpose, Purpose::Trial(..)) {
            // The service has not seen the files.
            self.journal.record_mut(&change).refund_attempt();
        }
        self.work.cancel_step(now);
    }
}

pub(super) fn is_service_failure(cause: MachineCause) -> bool {
    matches!(cause, MachineCause::Health | MachineCause::Command | MachineCause::OldFiles)
}
