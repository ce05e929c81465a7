//! `rumormill watch --exec`: runs a command when keys change.
//!
//! The command runs for every key whose current value differs from the value recorded in the journal. Events
//! only select the keys to compare, so missed or duplicate events are harmless.

mod job;
mod journal;
mod queue;
mod watcher;

pub(crate) use job::VARIABLES;

use super::consumer::RolloutConsumer;
use super::subscription;
use crate::args::WatchArgs;
use crate::support::locked_file::LockedFile;
use crate::support::runner::{CommandRunner, sleep_until_some};
use job::ExecJob;
use journal::RunJournal;
use std::cell::RefCell;
use tokio::sync::Notify;
use watcher::{ExecWatcher, read_stable_entry};

pub(crate) async fn run(args: &WatchArgs) -> anyhow::Result<()> {
    let file = args.state_file.as_deref().map(LockedFile::acquire).transpose()?;
    let mut runner = CommandRunner::new(file.as_ref(), args.command_timeout_ms)?;
    let journal = RunJournal::open(&args.prefix, file)?;
    let saved_entry = read_stable_entry(&journal)?;
    let consumer =
        RolloutConsumer::start(args.staged_service.as_deref(), saved_entry.is_some(), &args.target);
    let resubscribe = Notify::new();
    let mut watcher = ExecWatcher::new(journal, saved_entry, args, &consumer, &resubscribe);
    if args.restore_stable {
        return run_with_stable_value(&mut watcher, args, &consumer, &mut runner).await;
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
                failure = subscription::watch_keys(&args.prefix, &[], &args.target, on_update) => break failure,
            }
        };
        watcher.borrow_mut().fatal_error = Some(failure);
        changed.notify_one();
        std::future::pending().await
    };
    let work = async {
        while let Some(job) = runner.unless_stopped(next_job(&watcher, &consumer, &changed)).await {
            let job = job?;
            match runner.run(job.to_program(&args.exec), &job.stdin_text(), None, &consumer).await {
                Err(failure) if runner.is_stopping() => return runner.exit_result_after(failure),
                outcome => watcher.borrow_mut().finish_job(job, outcome)?,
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
    let restored = run_with_stable_value(&mut watcher.into_inner(), args, &consumer, &mut runner).await;
    result.and(restored)
}

async fn next_job(
    watcher: &RefCell<ExecWatcher<'_>>,
    consumer: &RolloutConsumer,
    changed: &Notify,
) -> anyhow::Result<ExecJob> {
    loop {
        if let Some(job) = watcher.borrow_mut().begin_next_job()? {
            return Ok(job);
        }
        let deadline = watcher.borrow().next_job_at();
        tokio::select! {
            () = changed.notified() => {}
            () = sleep_until_some(deadline) => {}
            due = consumer.wait_for_step() => due?,
        }
    }
}

/// Runs the command once with the stable value, if a staged value may be in use.
async fn run_with_stable_value(
    watcher: &mut ExecWatcher<'_>,
    args: &WatchArgs,
    consumer: &RolloutConsumer,
    runner: &mut CommandRunner,
) -> anyhow::Result<()> {
    let Some(job) = watcher.job_to_restore_stable()? else { return Ok(()) };
    // A full disk must not prevent the restore.
    let recorded = watcher.record_start(&job);
    runner.run(job.to_program(&args.exec), &job.stdin_text(), None, consumer).await?;
    recorded?;
    watcher.finish_job(job, Ok(()))
}
