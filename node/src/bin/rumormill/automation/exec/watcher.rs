//! Decides for which key and value the command runs next.

use super::job::Job;
use super::journal::{Journal, Record};
use super::queue::Queue;
use crate::args::WatchArgs;
use crate::automation::staged::{Consumer, Ending, Interest, stable_copy};
use crate::automation::subscription::{Mirror, Update};
use crate::support::locked_file::LockedFile;
use crate::support::runner::backoff;
use anyhow::{Context, ensure};
use rumormill_api::exact::EntryView;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::{info, warn};

pub(super) struct Watcher<'a> {
    prefix: &'a str,
    consumer: &'a Consumer,
    /// Restarts the subscription, which then delivers a new snapshot.
    resubscribe: &'a Notify,
    /// `None` while a snapshot is awaited.
    mirror: Option<Mirror>,
    journal: Journal,
    queue: Queue,
    /// A key that precedes the queue, because its staged value must be applied or removed.
    urgent_key: Option<String>,
    staged: Option<EntryView>,
    /// The content of the stable copy. It remains until a commit, or until the command succeeds with a stable value.
    saved_stable: Option<EntryView>,
    /// Whether to mark the next snapshot as processed without running the command (`--only-new`).
    skips_snapshot: bool,
    /// A fatal error, which is returned after the running command has finished.
    pub(super) failure: Option<anyhow::Error>,
}

impl<'a> Watcher<'a> {
    pub(super) fn new(
        journal: Journal,
        args: &'a WatchArgs,
        consumer: &'a Consumer,
        resubscribe: &'a Notify,
    ) -> anyhow::Result<Self> {
        let saved_stable = match journal.file() {
            Some(file) => read_stable_entry(file)?,
            None => None,
        };
        Ok(Self {
            prefix: &args.prefix,
            consumer,
            resubscribe,
            mirror: None,
            skips_snapshot: args.only_new && journal.is_new(),
            journal,
            queue: Queue::default(),
            urgent_key: saved_stable.as_ref().map(|entry| entry.key.clone()),
            staged: None,
            saved_stable,
            failure: None,
        })
    }

    pub(super) fn on_update(&mut self, update: Update) {
        let key = match update {
            Update::Snapshot(mirror) => return self.on_snapshot(mirror),
            Update::Change(ref event) => event.key.clone(),
        };
        let Some(mirror) = &mut self.mirror else { return };
        let before = mirror.entry(&key).map(Record::done);
        mirror.apply(update);
        if mirror.entry(&key).map(Record::done) != before {
            self.queue.push(&key, Duration::ZERO, Instant::now());
        }
    }

    fn on_snapshot(&mut self, mirror: Mirror) {
        if std::mem::take(&mut self.skips_snapshot) {
            self.failure = self.journal.skip(mirror.entries("")).err();
        }
        let now = Instant::now();
        for key in self.journal.keys().chain(mirror.entries("").map(|entry| &entry.key)) {
            self.queue.push(key, Duration::ZERO, now);
        }
        self.mirror = Some(mirror);
        self.consumer.declare(Interest { prefixes: [self.prefix.to_owned()].into(), ..Interest::default() });
        info!(target: "rumormill::exec", "watching");
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queue.deadline()
    }

    pub(super) fn can_stage(&self) -> bool {
        self.mirror.is_some() && self.urgent_key.is_none()
    }

    /// Returns the next job that is due, after recording its start in the journal.
    pub(super) fn begin(&mut self) -> anyhow::Result<Option<Job>> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        self.end_staging()?;
        if self.can_stage()
            && let Some(entry) = self.consumer.take_offer()
            && let Err(error) = self.stage(entry)
        {
            self.consumer.reject(&error);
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
    pub(super) fn restore_job(&mut self) -> anyhow::Result<Option<Job>> {
        self.end_staging()?;
        let Some(stable) = &self.saved_stable else { return Ok(None) };
        Ok(self.job_for(stable.key.clone(), Duration::ZERO))
    }

    pub(super) fn record_start(&mut self, job: &Job) -> anyhow::Result<()> {
        self.journal.set_record(&job.key, Some(Record::in_progress(job.kind)))
    }

    pub(super) fn finish(&mut self, job: Job, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let is_staged = entry_for(&job.key, &self.staged).is_some();
        match outcome {
            Ok(()) => {
                self.journal.set_record(&job.key, job.entry.as_ref().map(Record::done))?;
                if is_staged {
                    self.consumer.confirm();
                } else if entry_for(&job.key, &self.saved_stable).is_some() {
                    self.remove_stable_copy()?;
                    // The key may have been deleted.
                    self.queue.push(&job.key, Duration::ZERO, Instant::now());
                }
            }
            Err(error) if is_staged => self.consumer.reject(&error),
            Err(error) => {
                let pause = backoff(job.pause);
                warn!(target: "rumormill::exec", key = job.key, "{error:#}; retrying in {pause:?}");
                self.queue.push(&job.key, pause, Instant::now());
            }
        }
        Ok(())
    }

    fn next_key(&mut self) -> Option<(String, Duration)> {
        match self.urgent_key.take() {
            Some(key) => Some((key, Duration::ZERO)),
            None => self.queue.pop(Instant::now()),
        }
    }

    /// Returns the job that brings `key` up to date, or `None` if it is up to date or its value is unknown.
    fn job_for(&self, key: String, pause: Duration) -> Option<Job> {
        let staged = entry_for(&key, &self.staged);
        if staged.is_none()
            && let Some(saved) = entry_for(&key, &self.saved_stable)
        {
            // A command may ignore deletions, so it receives the saved value before it learns of one.
            let entry = self.stable_entry(&key).unwrap_or(saved);
            return Some(Job { key, kind: entry.kind, entry: Some(entry.clone()), pause });
        }
        let entry = staged.or(self.mirror.as_ref()?.entry(&key));
        let wanted = entry.map(Record::done);
        let last = self.journal.record(&key).cloned();
        if wanted == last {
            return None;
        }
        let kind = wanted.or(last).expect("records that differ cannot both be `None`").kind;
        Some(Job { key, kind, entry: entry.cloned(), pause })
    }

    fn stable_entry(&self, key: &str) -> Option<&EntryView> {
        self.mirror.as_ref()?.entry(key)
    }

    fn stage(&mut self, entry: EntryView) -> anyhow::Result<()> {
        if let Some(saved) = &self.saved_stable {
            ensure!(saved.key == entry.key, "the command has not yet restored the key of an earlier rollout");
        }
        let stable = self.stable_entry(&entry.key).context("the key has no stable value to restore")?.clone();
        stable_copy::save(&serde_json::to_string(&stable)?, None, self.state_file())?;
        self.saved_stable = Some(stable);
        // The command must run even if the staged value equals the stable one.
        self.journal.set_record(&entry.key, Some(Record::in_progress(entry.kind)))?;
        self.urgent_key = Some(entry.key.clone());
        self.staged = Some(entry);
        Ok(())
    }

    fn end_staging(&mut self) -> anyhow::Result<()> {
        let Some(ending) = self.consumer.take_ending() else { return Ok(()) };
        self.staged = None;
        match ending {
            Ending::Commit => {
                // The subscription may not have delivered the commit yet, and would bring back the old value.
                self.mirror = None;
                self.resubscribe.notify_one();
                self.remove_stable_copy()?;
            }
            Ending::Restore { .. } => {
                self.urgent_key = self.saved_stable.as_ref().map(|entry| entry.key.clone())
            }
        }
        Ok(())
    }

    fn remove_stable_copy(&mut self) -> anyhow::Result<()> {
        self.saved_stable = None;
        stable_copy::remove(self.state_file())
    }

    fn state_file(&self) -> &LockedFile {
        self.journal.file().expect("--staged requires --state")
    }
}

fn entry_for<'a>(key: &str, entry: &'a Option<EntryView>) -> Option<&'a EntryView> {
    entry.as_ref().filter(|entry| entry.key == key)
}

fn read_stable_entry(file: &LockedFile) -> anyhow::Result<Option<EntryView>> {
    let Some(bytes) = stable_copy::read(file)? else { return Ok(None) };
    let entry = serde_json::from_slice(&bytes).with_context(|| {
        format!("{} is corrupt; remove it to apply the node's value", stable_copy::path(file).display())
    })?;
    Ok(Some(entry))
}
