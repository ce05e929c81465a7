//! The state of one `sync` process, and the transitions that several inputs share.

use super::backoff::Backoff;
use super::journal::Journal;
use super::trial::{Trial, TrialKind};
use crate::deploy::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::Evidence;
use rumormill_core::rollout::consumer::{ConsumerState, GRACE};
use rumormill_core::{Duration, Instant};
use tracing::{info, warn};

/// How long a restored service has to recover, for the failure to count against the version.
const RECOVERY_TIME: Duration = Duration::from_secs(120);

#[derive(Debug, Clone)]
pub struct SyncConfig {
    pub key: String,
    pub service: String,
    pub path: String,
    /// Determines this machine's position in the spread of each version.
    pub seed: u64,
}

/// A directory with the rendered files of a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    pub number: u64,
    pub bundle: Bundle,
}

/// An instruction for the worker. Each effect on the disk must be durable before the worker reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Save(Journal),
    /// Write the directory, replacing any with the same number, and run the check command.
    Prepare(Release),
    /// Point the link to the directory.
    Switch(Release),
    /// Run the user's command.
    Reload,
}

/// The state machine of one process.
#[derive(Debug)]
pub struct SyncState {
    pub(super) config: SyncConfig,
    pub(super) journal: Journal,
    pub(super) saved_journal: Journal,
    pub(super) good: Option<Release>,
    /// The release to which the link points.
    pub(super) active: Option<Release>,
    pub(super) candidate: Option<Candidate>,
    pub(super) last_release_number: u64,
    pub(super) job: Option<Job>,
    pub(super) recovery: Option<Recovery>,

    /// The key's bundle, or the reason that it has none. `None` until the node has responded.
    pub(super) target: Option<Result<Bundle, MachineCause>>,
    pub(super) target_stamp: String,
    /// When the target arrived, or its latest trial failed.
    pub(super) waiting_since: Instant,
    pub(super) consumer: ConsumerState<Option<Bundle>>,
    pub(super) staged: Option<Bundle>,
    pub(super) evidence: Evidence,
    pub(super) responded_at: Instant,
    /// Whether the service had loaded the desired release when the latest request was sent.
    pub(super) is_request_fresh: bool,
    /// The first evidence after the service had loaded the active release.
    pub(super) baseline: Option<Evidence>,
    /// Whether a bundle was installed without a trial, and the published health may still be that of its predecessor.
    pub(super) awaits_check: bool,

    pub(super) running_step: Option<Step>,
    pub(super) cancel_step_at: Option<Instant>,
    pub(super) backoffs: Backoffs,
    pub(super) needs_reload: bool,
    pub(super) is_modified: bool,
    /// Whether the templates of the active release now give another output.
    pub(super) is_outdated: bool,
    pub(super) is_stopping: bool,
}

/// The release that is on trial.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) release: Release,
    pub(super) trial: Trial,
}

/// A bundle from which the worker must make a release.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) bundle: Bundle,
    pub(super) purpose: Purpose,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Trial(TrialKind),
    /// The bundle is forced, or has passed here before.
    Trusted,
    /// The release replaces one of the same bundle.
    Refresh,
}

/// The wait for a restore to cure the service, which would show that the version was the cause.
#[derive(Debug)]
pub(super) struct Recovery {
    pub(super) version: String,
    pub(super) ends_at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Backoffs {
    pub(super) save: Backoff,
    pub(super) prepare: Backoff,
    pub(super) refresh: Backoff,
    pub(super) switch: Backoff,
    pub(super) reload: Backoff,
}

impl SyncState {
    /// Creates the state of a new process from the journal, the release that it names, and the target of the link.
    pub fn new(
        config: SyncConfig,
        mut journal: Journal,
        good: Option<Release>,
        active: Option<Release>,
        now: Instant,
    ) -> Self {
        // The operator may have corrected the command or the machine, and a check does not affect the service.
        journal.clear_check_rejections();
        let mut candidate = None;
        if good.is_none()
            && let Some(release) = active.clone()
        {
            let trial = Trial::new(release.bundle.clone(), TrialKind::Local, false, now);
            candidate = Some(Candidate { release, trial });
        }
        Self {
            config,
            last_release_number: journal
                .good_release
                .max(active.as_ref().map(|release| release.number))
                .unwrap_or(0),
            needs_reload: journal.needs_reload && active.is_some(),
            awaits_check: journal.needs_reload && active.is_some(),
            saved_journal: journal.clone(),
            journal,
            good,
            active,
            candidate,
            job: None,
            recovery: None,
            target: None,
            target_stamp: String::new(),
            waiting_since: now,
            consumer: ConsumerState::new(false, now),
            staged: None,
            evidence: Evidence::default(),
            responded_at: now,
            is_request_fresh: false,
            baseline: None,
            running_step: None,
            cancel_step_at: None,
            backoffs: Backoffs::default(),
            is_modified: false,
            is_outdated: false,
            is_stopping: false,
        }
    }

    pub fn active(&self) -> Option<&Release> {
        self.active.as_ref()
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Returns the numbers of the releases that the driver must not remove.
    pub fn used_releases(&self) -> Vec<u64> {
        let releases = [self.good.as_ref(), self.active(), self.desired()];
        releases
            .into_iter()
            .flatten()
            .map(|release| release.number)
            .chain(self.saved_journal.good_release)
            .collect()
    }

    /// Returns the release to which the link must point.
    pub(super) fn desired(&self) -> Option<&Release> {
        self.candidate.as_ref().map(|candidate| &candidate.release).or(self.good.as_ref())
    }

    pub(super) fn is_switched(&self) -> bool {
        self.active().map(|release| release.number) == self.desired().map(|release| release.number)
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.is_switched() && !self.needs_reload
    }

    /// Returns the bundle that the machine should run.
    pub(super) fn wanted(&self) -> Option<&Bundle> {
        self.staged.as_ref().or(self.target.as_ref()?.as_ref().ok())
    }

    pub(super) fn is_wanted(&self, bundle: &Bundle) -> bool {
        self.wanted().is_some_and(|wanted| wanted.version == bundle.version)
    }

    pub(super) fn is_trusted(&self, bundle: &Bundle) -> bool {
        bundle.fields.force || self.journal.record(&bundle.version).has_passed
    }

    pub(super) fn accept(&mut self, release: Release) {
        info!(target: "rumormill::sync", revision = release.bundle.fields.revision, "accepted the bundle");
        self.journal.record_mut(&release.bundle.version).has_passed = true;
        self.candidate = None;
        self.good = Some(release);
    }

    /// Ends the trial, which makes a restore due. Without a good release, the trial starts again instead.
    pub(super) fn fail_trial(&mut self, cause: MachineCause, output: &str, now: Instant) {
        let Some(mut candidate) = self.candidate.take() else { return };
        self.is_request_fresh = false;
        if self.good.is_none() {
            candidate.trial.restart(TrialKind::Local, now);
            candidate.trial.earlier_failure = Some(cause);
            self.candidate = Some(candidate);
            return;
        }
        let Bundle { version, fields, .. } = candidate.release.bundle;
        warn!(target: "rumormill::sync", revision = fields.revision, "{output}; restoring the last good bundle");
        self.journal.record_mut(&version).failure = Some(cause);
        self.waiting_since = now;
        self.job = None;
        self.backoffs.switch = Backoff::default();
        self.cancel_step(now);
        if candidate.trial.kind == TrialKind::Staged {
            self.fail_offer(output, now);
        } else if candidate.trial.was_healthy && matches!(cause, MachineCause::Health | MachineCause::Command)
        {
            self.recovery = Some(Recovery { version, ends_at: now + RECOVERY_TIME });
        }
    }

    pub(super) fn fail_offer(&mut self, output: &str, now: Instant) {
        if self.staged.take().is_some() {
            self.consumer.handle_failure(output, now);
        }
    }

    /// Limits the time of the running step, which delays more urgent work.
    pub(super) fn cancel_step(&mut self, now: Instant) {
        if self.running_step.is_some() {
            self.cancel_step_at.get_or_insert(now + GRACE);
        }
    }
}
