//! `rumormill watch --exec`: runs a command when keys change.
//!
//! The command runs for every key whose current value differs from the value recorded in the journal. Events
//! only select the keys to compare, so missed or duplicate events are harmless.

mod journal;
mod queue;

use super::subscription::{self, Mirror, Update};
use crate::args::WatchArgs;
use crate::commands::connect::plain_text;
use crate::support::locked_file::LockedFile;
use crate::support::process::Program;
use crate::support::runner::{Runner, backoff, sleep_until_some};
use journal::{Journal, Record};
use queue::Queue;
use rumormill_api::exact::EntryView;
use rumormill_core::Kind;
use serde_json::json;
use std::cell::RefCell;
use std::ffi::OsString;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::{info, warn};

/// Environment variables passed to the command. The first one is always set.
pub(crate) const VARIABLES: [&str; 4] =
    ["RUMORMILL_EVENT", "RUMORMILL_KEY", "RUMORMILL_KIND", "RUMORMILL_VALUE"];

/// Maximum size of a value passed in an environment variable. Every register value fits. Linux refuses to
/// execute a program if one variable reaches 128 KiB.
const VARIABLE_BYTES_MAX: usize = 64 * 1024;

pub(crate) async fn run(args: &WatchArgs) -> anyhow::Result<()> {
    let file = args.state.as_deref().map(LockedFile::take).transpose()?;
    let mut runner = Runner::new(file.as_ref(), args.command_timeout_ms)?;
    let journal = Journal::open(&args.prefix, file)?;
    let watcher = RefCell::new(Watcher {
        skips_snapshot: args.only_new && journal.is_new(),
        journal,
        mirror: Mirror::default(),
        queue: Queue::default(),
        failure: None,
    });
    let changed = Notify::new();
    let follow = async {
        let on_update = |update| {
            watcher.borrow_mut().on_update(update);
            changed.notify_one();
        };
        let failure = subscription::keys(&args.prefix, &args.target, on_update).await;
        watcher.borrow_mut().failure = Some(failure);
        changed.notify_one();
        std::future::pending().await
    };
    let work = async {
        while let Some(job) = runner.unless_stopped(next_job(&watcher, &changed)).await {
            let job = job?;
            match runner.run(job.program(&args.exec), &job.input()).await {
                Err(failure) if runner.is_stopping() => return runner.stop_after(failure),
                outcome => watcher.borrow_mut().finish(job, outcome)?,
            }
        }
        Ok(())
    };
    tokio::select! {
        never = follow => never,
        ended = work => ended,
    }
}

async fn next_job(watcher: &RefCell<Watcher>, changed: &Notify) -> anyhow::Result<Job> {
    loop {
        if let Some(job) = watcher.borrow_mut().begin()? {
            return Ok(job);
        }
        let deadline = watcher.borrow().queue.deadline();
        tokio::select! {
            () = changed.notified() => {}
            () = sleep_until_some(deadline) => {}
        }
    }
}

struct Watcher {
    mirror: Mirror,
    journal: Journal,
    queue: Queue,
    /// Whether to mark the next snapshot as processed without running the command (`--only-new`).
    skips_snapshot: bool,
    /// A fatal error, which is returned after the running command has finished.
    failure: Option<anyhow::Error>,
}

impl Watcher {
    fn on_update(&mut self, update: Update) {
        let now = Instant::now();
        if let Update::Change(event) = &update {
            let key = event.key.clone();
            let before = self.wanted(&key);
            self.mirror.apply(update);
            if self.wanted(&key) != before {
                self.queue.push(&key, Duration::ZERO, now);
            }
            return;
        }
        self.mirror.apply(update);
        if std::mem::take(&mut self.skips_snapshot) {
            self.failure = self.journal.skip(self.mirror.entries("")).err();
        }
        for key in self.journal.keys().chain(self.mirror.entries("").map(|entry| &entry.key)) {
            self.queue.push(key, Duration::ZERO, now);
        }
        info!(target: "rumormill::exec", "watching");
    }

    fn wanted(&self, key: &str) -> Option<Record> {
        self.mirror.entry(key).map(Record::done)
    }

    /// Returns the next job that is due, after recording its start in the journal.
    fn begin(&mut self) -> anyhow::Result<Option<Job>> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        while let Some((key, pause)) = self.queue.pop(Instant::now()) {
            let wanted = self.wanted(&key);
            let last = self.journal.record(&key).cloned();
            if wanted != last {
                let kind = wanted.or(last).expect("records that differ cannot both be `None`").kind;
                self.journal.set_record(&key, Some(Record::in_progress(kind)))?;
                return Ok(Some(Job { entry: self.mirror.entry(&key).cloned(), key, kind, pause }));
            }
        }
        Ok(None)
    }

    fn finish(&mut self, job: Job, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let Err(error) = outcome else {
            return self.journal.set_record(&job.key, job.entry.as_ref().map(Record::done));
        };
        let pause = backoff(job.pause);
        warn!(target: "rumormill::exec", key = job.key, "{error:#}; retrying in {pause:?}");
        self.queue.push(&job.key, pause, Instant::now());
        Ok(())
    }
}

/// One invocation of the command.
struct Job {
    key: String,
    kind: Kind,
    /// The current entry, or `None` if the key was deleted or has expired.
    entry: Option<EntryView>,
    /// Backoff delay that preceded this attempt. It is zero for a first attempt.
    pause: Duration,
}

impl Job {
    fn program(&self, words: &[OsString]) -> Program {
        let [event, key, kind, value] = VARIABLES;
        let mut program = Program::new(words);
        let command = &mut program.command;
        command.env(event, if self.entry.is_some() { "change" } else { "gone" });
        command.env(key, &self.key).env(kind, self.kind.to_string());
        match self.entry.as_ref().map(|entry| plain_text(&entry.value)) {
            Some(text) if text.len() <= VARIABLE_BYTES_MAX && !text.contains('\0') => {
                command.env(value, text)
            }
            _ => command.env_remove(value),
        };
        program
    }

    fn input(&self) -> String {
        let line = match &self.entry {
            Some(entry) => serde_json::to_string(entry).expect("an entry always encodes"),
            None => json!({ "key": self.key, "kind": self.kind, "gone": true }).to_string(),
        };
        line + "\n"
    }
}
