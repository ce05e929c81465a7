//! `rumormill render`: keeps a file up to date with a template that reads keys, services and members.
//!
//! After every change or failure, the template is rendered again and any outstanding steps are retried.

mod output;
mod sources;
mod template;

use crate::args::RenderArgs;
use crate::commands::connect::{client, explain};
use crate::support::exit::Exit;
use crate::support::locked_file::LockedFile;
use crate::support::output::print;
use crate::support::runner::{Runner, alarm, backoff};
use sources::Sources;
use std::path::Path;
use std::time::Duration;
use template::Template;
use tokio::time::{Instant, sleep};
use tracing::warn;

/// Minimum time between renders, which limits how often dependent programs are reloaded.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

pub(crate) async fn run(args: &RenderArgs) -> anyhow::Result<()> {
    let mut sources = Sources::new(&args.target);
    let template = Template::read(&args.template, sources.data())?;
    let is_stdout = args.out == Path::new("-");
    if is_stdout && (args.check.is_some() || !args.exec.is_empty()) {
        return Err(Exit::usage("--check and --exec require an output file; pass a path instead of -"));
    }
    if args.template.canonicalize().is_ok_and(|path| args.out.canonicalize().is_ok_and(|out| out == path)) {
        return Err(Exit::usage("the output would overwrite the template; choose a different output file"));
    }
    if args.once || is_stdout {
        // A one-shot render waits for a node that is starting, but fails immediately if the node is
        // unreachable.
        let _ready = client(&args.target)?.readiness().await.map_err(explain)?;
    }
    if is_stdout {
        return print(&sources.complete(|| template.render()).await??);
    }
    let file = LockedFile::take(&args.out)?;
    let mut runner = Runner::new(Some(&file))?;
    let mut pause = Duration::ZERO;
    while let Some(rendered) = runner.unless_stopped(sources.complete(|| template.render())).await {
        let written = match rendered? {
            Ok(text) => output::replace(&text, &file, args, &mut runner).await,
            Err(error) => Err(error),
        };
        // The command may still be pending for earlier output, even if this render failed.
        let outcome = written.and(output::run_pending(&file, args, &mut runner).await);
        if args.once {
            return outcome;
        }
        pause = if outcome.is_ok() { Duration::ZERO } else { backoff(pause) };
        let retry = outcome.err().map(|error| {
            warn!(target: "rumormill::render", "{error:#}; retrying in {pause:?} or on the next change");
            Instant::now() + pause
        });
        runner.unless_stopped(wait(&mut sources, retry)).await.transpose()?;
    }
    anyhow::ensure!(!args.once, "stopped before {} was written", args.out.display());
    Ok(())
}

async fn wait(sources: &mut Sources, retry: Option<Instant>) -> anyhow::Result<()> {
    sleep(INTERVAL_MIN).await;
    tokio::select! {
        changed = sources.changed() => changed,
        () = alarm(retry) => Ok(()),
    }
}
