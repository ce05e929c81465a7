//! The worker's instructions, and the state of its work.

use super::backoff::Backoff;
use super::fetch::Fetch;
use super::journal::{Change, Journal};
use super::releases::Release;
use super::trial::{Before, TrialKind};
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::MachineCause;
use rumormill_core::Instant;
use rumormill_rollout::consumer::GRACE;

/// An instruction for the worker. Each effect on the disk must be durable before the worker reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Save(Journal),
    /// Read the chunks of a large bundle from the node, verify them, and keep its files in memory. If the node lacks a chunk,
    /// fail with [`MachineCause::Chunks`].
    Fetch(Bundle),
    /// Write the directory, replacing any with the same number, and run the check command.
    Prepare {
        release: Release,
        /// The release whose register values the templates must read instead of the latest ones.
        registers_of: Option<u64>,
        /// The release of the same bundle that this one replaces. No restore returns to it, so the two may share files.
        replaces: Option<u64>,
    },
    /// Put the files of a retired release back, and run the check command. Fail if they were changed.
    Reuse(Release),
    /// Write the parts of the directory that are missing.
    Complete(Release),
    /// Put the files of the release back if it was retired, and point the link to its directory.
    Switch(Release),
    /// Run the user's command for the active release.
    Reload,
    /// Move the files of all releases except this one out of their directories. Fail if one of those is mounted elsewhere.
    RetireAllBut(u64),
}

#[derive(Debug, Clone)]
pub struct StepError {
    pub cause: MachineCause,
    /// The explanation for the log and for a rollout. It never enters the inventory.
    pub output: String,
}

#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) job: Option<Job>,
    pub(super) running_step: Option<Step>,
    pub(super) cancel_step_at: Option<Instant>,
    pub(super) backoffs: Backoffs,
    pub(super) fetch: Option<Fetch>,
    pub(super) is_stopping: bool,
}

/// A change from which the worker must make a release.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) change: Change,
    pub(super) purpose: Purpose,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Purpose {
    Trial(TrialKind, Before),
    /// The bundle is forced, or has passed here before.
    Trusted,
    /// The release replaces one of the same bundle.
    Refresh,
}

#[derive(Debug, Default)]
pub(super) struct Backoffs {
    pub(super) save: Backoff,
    pub(super) prepare: Backoff,
    /// For the templates of the active bundle.
    pub(super) refresh: Backoff,
    /// For all steps that complete or move the files of an existing release.
    pub(super) switch: Backoff,
    pub(super) reload: Backoff,
}

impl Work {
    /// Limits the time of the running step, which delays more urgent work.
    pub(super) fn cancel_step(&mut self, now: Instant) {
        if self.running_step.is_some() {
            self.cancel_step_at.get_or_insert(now + GRACE);
        }
    }

    /// Returns the change that the worker prepares, unless it only refreshes the active release.
    pub(super) fn new_change(&self) -> Option<&Change> {
        let job = self.job.as_ref()?;
        if matches!(job.purpose, Purpose::Refresh) { None } else { Some(&job.change) }
    }

    /// Returns the kind of the trial that the worker prepares.
    pub(super) fn prepared_trial(&self) -> Option<TrialKind> {
        match self.job.as_ref()?.purpose {
            Purpose::Trial(kind, _) => Some(kind),
            Purpose::Trusted | Purpose::Refresh => None,
        }
    }
}
