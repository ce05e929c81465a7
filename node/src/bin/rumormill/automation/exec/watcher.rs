//! Decides for which key and value the command runs next.

use super::job::ExecJob;
use super::journal::{RunJournal, RunRecord};
use super::queue::KeyRunQueue;
use crate::args::WatchArgs;
use crate::automation::staged::{OfferOutcome, RolloutConsumer, UsedKeys, stable_copy};
use crate::automation::subscription::{KeyMirror, KeyUpdate};
use crate::support::locked_file::LockedFile;
use crate::support::runner::next_retry_delay;
use anyhow::{Context, ensure};
use rumormill_api::exact::EntryView;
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
    /// A key that precedes the queue, because its staged value must be applied or removed.
    key_to_run_first: Option<String>,
    staged_entry: Option<EntryView>,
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
        args: &'a WatchArgs,
        consumer: &'a RolloutConsumer,
        resubscribe: &'a Notify,
    ) -> anyhow::Result<Self> {
        let saved_stable = match journal.file() {
            Some(file) => read_stable_entry(file)?,
            None => None,
        };
        Ok(Self {
            prefix: &args.prefix,
            rollout_consumer: consumer,
            resubscribe,
            mirror: None,
            skips_existing_values: args.only_new && journal.is_new(),
            journal,
            queue: KeyRunQueue::default(),
            key_to_run_first: saved_stable.as_ref().map(|entry| entry.key.clone()),
            staged_entry: None,
            saved_stable_entry: saved_stable,
            fatal_error: None,
        })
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
        self.rollout_consumer
            .declare_used_keys(UsedKeys { prefixes: [self.prefix.to_owned()].into(), ..UsedKeys::default() });
        info!(target: "rumormill::exec", "watching");
    }

    pub(super) fn next_job_at(&self) -> Option<Instant> {
        self.queue.next_due_at()
    }

    pub(super) fn can_take_staged_value(&self) -> bool {
        self.mirror.is_some() && self.key_to_run_first.is_none()
    }

    /// Returns the next job that is due, after recording its start in the journal.
    pub(super) fn begin_next_job(&mut self) -> anyhow::Result<Option<ExecJob>> {
        if let Some(failure) = self.fatal_error.take() {
            return Err(failure);
        }
        self.end_staging()?;
        if self.can_take_staged_value()
            && let Some(entry) = self.rollout_consumer.take_offer()
            && let Err(error) = self.apply_staged_entry(entry)
        {
            self.rollout_consumer.reject_offer(&error);
        }
        while let Some((key, pause)) = self.next_key() {
            if let Some(job) = self.job_for(key, pause) {
                self.record_start(&job)?;
                return Ok(Some(job));
            }
        }
        Ok(None)
    }

    /// Returns the job that removes a staged value, if one may be in use. The consumer must have stopped.
    pub(super) fn job_to_restore_stable(&mut self) -> anyhow::Result<Option<ExecJob>> {
        self.end_staging()?;
        let Some(stable) = &self.saved_stable_entry else { return Ok(None) };
        Ok(self.job_for(stable.key.clone(), Duration::ZERO))
    }

    pub(super) fn record_start(&mut self, job: &ExecJob) -> anyhow::Result<()> {
        self.journal.set_record(&job.key, Some(RunRecord::in_progress(job.kind)))
    }

    pub(super) fn finish_job(&mut self, job: ExecJob, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let is_staged = entry_if_key_matches(&job.key, &self.staged_entry).is_some();
        match outcome {
            Ok(()) => {
                self.journal.set_record(&job.key, job.entry.as_ref().map(RunRecord::completed))?;
                if is_staged {
                    self.rollout_consumer.confirm_offer();
                } else if entry_if_key_matches(&job.key, &self.saved_stable_entry).is_some() {
                    self.remove_stable_copy()?;
                    // The key may have been deleted.
                    self.queue.push(&job.key, Duration::ZERO, Instant::now());
                }
            }
            Err(error) if is_staged => self.rollout_consumer.reject_offer(&error),
            Err(error) => {
                let pause = next_retry_delay(job.retry_delay);
                warn!(target: "rumormill::exec", key = job.key, "{error:#}; retrying in {pause:?}");
                self.queue.push(&job.key, pause, Instant::now());
            }
        }
        Ok(())
    }

    fn next_key(&mut self) -> Option<(String, Duration)> {
        match self.key_to_run_first.take() {
            Some(key) => Some((key, Duration::ZERO)),
            None => self.queue.pop_due(Instant::now()),
        }
    }

    /// Returns the job that brings `key` up to date, or `None` if it is up to date or its value is unknown.
    fn job_for(&self, key: String, pause: Duration) -> Option<ExecJob> {
        let staged = entry_if_key_matches(&key, &self.staged_entry);
        if staged.is_none()
            && let Some(saved) = entry_if_key_matches(&key, &self.saved_stable_entry)
        {
            // A command may ignore deletions, so it receives the saved value before it learns of one.
            let entry = self.stable_entry(&key).unwrap_or(saved);
            return Some(ExecJob { key, kind: entry.kind, entry: Some(entry.clone()), retry_delay: pause });
        }
        let entry = staged.or(self.mirror.as_ref()?.entry(&key));
        let wanted = entry.map(RunRecord::completed);
        let last = self.journal.record(&key).cloned();
        if wanted == last {
            return None;
        }
        let kind = wanted.or(last).expect("records that differ cannot both be `None`").kind;
        Some(ExecJob { key, kind, entry: entry.cloned(), retry_delay: pause })
    }

    fn stable_entry(&self, key: &str) -> Option<&EntryView> {
        self.mirror.as_ref()?.entry(key)
    }

    fn apply_staged_entry(&mut self, entry: EntryView) -> anyhow::Result<()> {
        if let Some(saved) = &self.saved_stable_entry {
            ensure!(saved.key == entry.key, "the command has not yet restored the key of an earlier rollout");
        }
        let stable = self.stable_entry(&entry.key).context("the key has no stable value to restore")?.clone();
        stable_copy::save_stable_copy(&serde_json::to_string(&stable)?, None, self.state_file())?;
        self.saved_stable_entry = Some(stable);
        // The command must run even if the staged value equals the stable one.
        self.journal.set_record(&entry.key, Some(RunRecord::in_progress(entry.kind)))?;
        self.key_to_run_first = Some(entry.key.clone());
        self.staged_entry = Some(entry);
        Ok(())
    }

    fn end_staging(&mut self) -> anyhow::Result<()> {
        let Some(ending) = self.rollout_consumer.take_offer_outcome() else { return Ok(()) };
        self.staged_entry = None;
        match ending {
            OfferOutcome::Commit => {
                // The subscription may not have delivered the commit yet, and would bring back the old value.
                self.mirror = None;
                self.resubscribe.notify_one();
                self.remove_stable_copy()?;
            }
            OfferOutcome::Restore { .. } => {
                self.key_to_run_first = self.saved_stable_entry.as_ref().map(|entry| entry.key.clone())
            }
        }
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

fn entry_if_key_matches<'a>(key: &str, entry: &'a Option<EntryView>) -> Option<&'a EntryView> {
    entry.as_ref().filter(|entry| entry.key == key)
}

fn read_stable_entry(file: &LockedFile) -> anyhow::Result<Option<EntryView>> {
    let Some(bytes) = stable_copy::read_stable_copy(file)? else { return Ok(None) };
    let entry = serde_json::from_slice(&bytes).with_context(|| {
        format!(
            "{} is corrupt; remove it to apply the node's value",
            stable_copy::stable_copy_path(file).display()
        )
    })?;
    Ok(Some(entry))
}
