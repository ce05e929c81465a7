//! `rumormill watch --exec`: runs a command when keys change.
//!
//! The command runs for every key whose current value differs from the value recorded in the journal. Events
//! only select the keys to compare, so missed or duplicate events are harmless.

mod job;
mod journal;
mod queue;
mod watcher;

pub(crate) use job::VARIABLES;

use super::staged::Consumer;
use super::subscription;
use crate::args::WatchArgs;
use crate::support::locked_file::LockedFile;
use crate::support::runner::{Runner, sleep_until_some};
use job::Job;
use journal::Journal;
use std::cell::RefCell;
use tokio::sync::Notify;
use watcher::Watcher;

pub(crate) async fn run(args: &WatchArgs) -> anyhow::Result<()> {
    let file = args.state.as_deref().map(LockedFile::take).transpose()?;
    let mut runner = Runner::new(file.as_ref(), args.command_timeout_ms)?;
    let journal = Journal::open(&args.prefix, file)?;
    let consumer = Consumer::start(args.staged.as_deref(), &args.target);
    let resubscribe = Notify::new();
    let mut watcher = Watcher::new(journal, args, &consumer, &resubscribe)?;
    if args.restore {
        return restore(&mut watcher, args, &consumer, &mut runner).await;
    }
    let watcher = RefCell::new(watcher);
    let changed = Notify::new();
    let follow = async {
        let on_update = |update| {
            watcher.borrow_mut().on_update(update);
            changed.notify_one();
        };
        let failure = loop {
            tokio::select! {
                biased;
                () = resubscribe.notified() => {}
                failure = subscription::keys(&args.prefix, &args.target, on_update) => break failure,
            }
        };
        watcher.borrow_mut().failure = Some(failure);
        changed.notify_one();
        std::future::pending().await
    };
    let work = async {
        while let Some(job) = runner.unless_stopped(next_job(&watcher, &consumer, &changed)).await {
            let job = job?;
            match consumer.run(job.program(&args.exec), &job.input(), &mut runner).await {
                Err(failure) if runner.is_stopping() => return runner.stop_after(failure),
                outcome => watcher.borrow_mut().finish(job, outcome)?,
            }
        }
        Ok(())
    };
    let result = tokio::select! {
        never = follow => never,
        ended = work => ended,
    };
    consumer.stop().await;
    runner.begin_cleanup();
    let restored = restore(&mut watcher.into_inner(), args, &consumer, &mut runner).await;
    result.and(restored)
}

async fn next_job(
    watcher: &RefCell<Watcher<'_>>,
    consumer: &Consumer,
    changed: &Notify,
) -> anyhow::Result<Job> {
    loop {
        if let Some(job) = watcher.borrow_mut().begin()? {
            return Ok(job);
        }
        let deadline = watcher.borrow().deadline();
        let can_stage = watcher.borrow().can_stage();
        tokio::select! {
            () = changed.notified() => {}
            () = sleep_until_some(deadline) => {}
            () = consumer.wait_for_offer(), if can_stage => {}
            ending = consumer.wait_for_ending() => ending?,
        }
    }
}

/// Runs the command once with the stable value, if a staged value may be in use.
async fn restore(
    watcher: &mut Watcher<'_>,
    args: &WatchArgs,
    consumer: &Consumer,
    runner: &mut Runner,
) -> anyhow::Result<()> {
    let Some(job) = watcher.restore_job()? else { return Ok(()) };
    // A full disk must not prevent the restore.
    let recorded = watcher.record_start(&job);
    consumer.run(job.program(&args.exec), &job.input(), runner).await?;
    recorded?;
    watcher.finish(job, Ok(()))
}
