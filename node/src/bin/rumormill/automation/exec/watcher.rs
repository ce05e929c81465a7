//! Decides for which key and value the command runs next.

use super::job::{ExecJob, JobPurpose};
use super::journal::{RunJournal, RunRecord};
use super::queue::KeyRunQueue;
use crate::args::WatchArgs;
use crate::automation::consumer::{RolloutConsumer, UsedKeys, stable_copy};
use crate::automation::subscription::{KeyMirror, KeyUpdate};
use crate::support::locked_file::LockedFile;
use crate::support::runner::next_retry_delay;
use anyhow::{Context, ensure};
use rumormill_api::exact::EntryView;
use rumormill_rollout::consumer::Step;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::{info, warn};

pub(super) struct ExecWatcher<'a> {
    prefix: &'a str,
    rollout_consumer: &'a RolloutConsumer,
    /// Restarts the subscription, which then delivers a new snapshot.
    resubscribe: &'a Notify,
    /// `None` while a snapshot is awaited.
    mirror: Option<KeyMirror>,
    journal: RunJournal,
    queue: KeyRunQueue,
    /// A staged value that cannot be applied until a snapshot supplies its stable value.
    waiting_staged_entry: Option<EntryView>,
    /// The content of the stable copy. It remains until a commit, or until the command succeeds with a stable value.
    saved_stable_entry: Option<EntryView>,
    /// Whether to mark the next snapshot as processed without running the command (`--only-new`).
    skips_existing_values: bool,
    /// A fatal error, which is returned after the running command has finished.
    pub(super) fatal_error: Option<anyhow::Error>,
}

impl<'a> ExecWatcher<'a> {
    pub(super) fn new(
        journal: RunJournal,
        saved_stable_entry: Option<EntryView>,
        args: &'a WatchArgs,
        consumer: &'a RolloutConsumer,
        resubscribe: &'a Notify,
    ) -> Self {
        Self {
            prefix: &args.prefix,
            rollout_consumer: consumer,
            resubscribe,
            mirror: None,
            skips_existing_values: args.only_new && journal.is_new(),
            journal,
            queue: KeyRunQueue::default(),
            waiting_staged_entry: None,
            saved_stable_entry,
            fatal_error: None,
        }
    }

    pub(super) fn on_update(&mut self, update: KeyUpdate) {
        let key = match update {
            KeyUpdate::Snapshot(mirror) => return self.on_snapshot(mirror),
            KeyUpdate::Change(ref event) => event.key.clone(),
        };
        let Some(mirror) = &mut self.mirror else { return };
        let before = mirror.entry(&key).map(RunRecord::completed);
        mirror.apply(update);
        if mirror.entry(&key).map(RunRecord::completed) != before {
            self.queue.push(&key, Duration::ZERO, Instant::now());
            self.report_stable_change();
        }
    }

    /// Notifies the consumer if the key of a rollout no longer has its saved value.
    fn report_stable_change(&self) {
        if let Some(saved) = &self.saved_stable_entry
            && self
                .stable_entry(&saved.key)
                .is_some_and(|entry| RunRecord::completed(entry) != RunRecord::completed(saved))
        {
            self.rollout_consumer.report_stable_change();
        }
    }

    fn on_snapshot(&mut self, mirror: KeyMirror) {
        if std::mem::take(&mut self.skips_existing_values) {
            self.fatal_error = self.journal.mark_as_processed(mirror.entries("")).err();
        }
        let now = Instant::now();
        for key in self.journal.keys().chain(mirror.entries("").map(|entry| &entry.key)) {
            self.queue.push(key, Duration::ZERO, now);
        }
        self.mirror = Some(mirror);
        self.report_stable_change();
        self.rollout_consumer
            .declare_used_keys(UsedKeys { prefixes: [self.prefix.to_owned()].into(), ..UsedKeys::default() });
        info!("watching");
    }

    pub(super) fn next_job_at(&self) -> Option<Instant> {
        self.queue.next_due_at()
    }

    /// Returns the next job that is due, after recording its start in the journal.
    pub(super) fn begin_next_job(&mut self) -> anyhow::Result<Option<ExecJob>> {
        if let Some(failure) = self.fatal_error.take() {
            return Err(failure);
        }
        let job = self.next_rollout_job()?.or_else(|| self.next_queued_job());
        if let Some(job) = &job {
            self.record_start(job)?;
        }
        Ok(job)
    }

    /// Returns the job that removes a staged value, if one may be in use. The consumer must have stopped.
    pub(super) fn job_to_restore_stable(&mut self) -> anyhow::Result<Option<ExecJob>> {
        // An error may have interrupted a restore whose step was already taken.
        Ok(self.next_rollout_job()?.or_else(|| self.restore_job()))
    }

    pub(super) fn record_start(&mut self, job: &ExecJob) -> anyhow::Result<()> {
        self.journal.set_record(&job.key, Some(RunRecord::in_progress(job.kind)))
    }

    pub(super) fn finish_job(&mut self, job: ExecJob, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let is_rollout_job = job.purpose != JobPurpose::Update;
        // During a rollout, the results for other keys are not results of its steps.
        let must_report = is_rollout_job || self.saved_stable_entry.is_none();
        if let Err(error) = outcome {
            let mut retry_delay =
                if must_report { self.rollout_consumer.report_failure(&error) } else { None };
            if !is_rollout_job {
                let pause = next_retry_delay(job.retry_delay);
                self.queue.push(&job.key, pause, Instant::now());
                retry_delay = Some(pause);
            }
            if let Some(pause) = retry_delay {
                warn!(key = job.key, "{error:#}; retrying in {pause:?}");
            }
            return Ok(());
        }
        self.journal.set_record(&job.key, job.entry.as_ref().map(RunRecord::completed))?;
        if must_report {
            self.rollout_consumer.report_success();
        }
        if job.purpose == JobPurpose::Restore {
            self.remove_stable_copy()?;
            // The key may have been deleted.
            self.queue.push(&job.key, Duration::ZERO, Instant::now());
        }
        Ok(())
    }

    /// Takes the steps that are due, until one needs the command.
    fn next_rollout_job(&mut self) -> anyhow::Result<Option<ExecJob>> {
        while let Some(step) = self.rollout_consumer.next_step() {
            self.waiting_staged_entry = None;
            match step {
                Step::Stage(offer) => self.waiting_staged_entry = Some(offer.value),
                Step::Commit => {
                    // The subscription may not have delivered the commit yet, and would bring back the old value.
                    self.mirror = None;
                    self.resubscribe.notify_one();
                    self.remove_stable_copy()?;
                }
                Step::Restore { .. } => match self.restore_job() {
                    Some(job) => return Ok(Some(job)),
                    None => self.rollout_consumer.report_success(),
                },
            }
        }
        if self.mirror.is_some()
            && let Some(entry) = self.waiting_staged_entry.take()
        {
            if let Err(error) = self.save_stable_entry(&entry.key) {
                self.rollout_consumer.report_failure(&error);
                return self.next_rollout_job();
            }
            return Ok(Some(ExecJob::for_rollout(entry, JobPurpose::Stage)));
        }
        Ok(None)
    }

    fn restore_job(&self) -> Option<ExecJob> {
        let saved = self.saved_stable_entry.as_ref()?;
        // A command may ignore deletions, so it receives the saved value before it learns of one.
        let entry = self.stable_entry(&saved.key).unwrap_or(saved);
        Some(ExecJob::for_rollout(entry.clone(), JobPurpose::Restore))
    }

    fn next_queued_job(&mut self) -> Option<ExecJob> {
        while let Some((key, pause)) = self.queue.pop_due(Instant::now()) {
            if self.saved_stable_entry.as_ref().is_some_and(|saved| saved.key == key) {
                // Only steps run the command for the key of a rollout.
                self.rollout_consumer.skip_backoff();
            } else if let Some(job) = self.job_for(key, pause) {
                return Some(job);
            }
        }
        None
    }

    /// Returns the job that brings `key` up to date, or `None` if it is up to date or its value is unknown.
    fn job_for(&self, key: String, pause: Duration) -> Option<ExecJob> {
        let entry = self.mirror.as_ref()?.entry(&key);
        let wanted = entry.map(RunRecord::completed);
        let last = self.journal.record(&key).cloned();
        if wanted == last {
            return None;
        }
        let kind = wanted.or(last).expect("records that differ cannot both be `None`").kind;
        Some(ExecJob { key, kind, entry: entry.cloned(), purpose: JobPurpose::Update, retry_delay: pause })
    }

    fn stable_entry(&self, key: &str) -> Option<&EntryView> {
        self.mirror.as_ref()?.entry(key)
    }

    fn save_stable_entry(&mut self, key: &str) -> anyhow::Result<()> {
        if let Some(saved) = &self.saved_stable_entry {
            ensure!(saved.key == key, "the command has not yet restored the key of an earlier rollout");
        }
        let stable = self.stable_entry(key).context("the key has no stable value to restore")?.clone();
        stable_copy::save_stable_copy(&serde_json::to_string(&stable)?, None, self.state_file())?;
        self.saved_stable_entry = Some(stable);
        Ok(())
    }

    fn remove_stable_copy(&mut self) -> anyhow::Result<()> {
        self.saved_stable_entry = None;
        stable_copy::remove_stable_copy(self.state_file())
    }

    fn state_file(&self) -> &LockedFile {
        self.journal.file().expect("--staged requires --state")
    }
}

/// Returns the stable entry that an earlier process saved next to the state file.
pub(super) fn read_stable_entry(journal: &RunJournal) -> anyhow::Result<Option<EntryView>> {
    let Some(file) = journal.file() else { return Ok(None) };
    let Some(bytes) = stable_copy::read_stable_copy(file)? else { return Ok(None) };
    let entry = serde_json::from_slice(&bytes).with_context(|| {
        format!(
            "{} is corrupt; remove it to apply the node's value",
            stable_copy::stable_copy_path(file).display()
        )
    })?;
    Ok(Some(entry))
}
