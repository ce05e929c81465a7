//! `rumormill render`: keeps a file up to date with a template that reads keys, services and members.
//!
//! After every change or failure, the template is rendered again and any outstanding steps are retried. SIGHUP
//! reloads the template.

mod filters;
mod missing;
mod number;
mod output;
mod sources;
mod template;

use crate::args::RenderArgs;
use crate::commands::connect::{client, explain};
use crate::support::exit::Exit;
use crate::support::locked_file::LockedFile;
use crate::support::output::print;
use crate::support::runner::{Runner, backoff, sleep_until_some};
use crate::support::signals::Hangups;
use sources::Sources;
use std::path::Path;
use std::time::Duration;
use template::Template;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// Minimum time between renders, which limits how often dependent programs are reloaded.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Output paths that mean stdout. If stdout is redirected, the links among them lead to a file that must not be
/// replaced.
const STDOUT: [&str; 4] = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

pub(crate) async fn run(args: &RenderArgs) -> anyhow::Result<()> {
    let mut sources = Sources::new(&args.target);
    let mut template = Template::read(&args.template, sources.data())?;
    let is_stdout = STDOUT.iter().any(|path| args.out == Path::new(path));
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
        return print(&sources.load_and_render(|| template.render()).await??);
    }
    let file = LockedFile::take(&args.out)?;
    let mut runner = Runner::new(Some(&file), args.command_timeout_ms)?;
    let mut hangups = Hangups::new()?;
    let mut pause = Duration::ZERO;
    while let Some(rendered) =
        runner.unless_stopped(render(&mut template, args, &mut sources, &mut hangups)).await
    {
        let written = match rendered? {
            Ok(text) => output::replace(&text, &file, args, &mut runner).await,
            Err(error) => Err(error),
        };
        // The command may still be pending for earlier output, even if this render failed.
        let outcome = written.and(output::run_pending(&file, args, &mut runner).await);
        if args.once {
            return outcome;
        }
        let retry = match outcome {
            Ok(()) => {
                pause = Duration::ZERO;
                None
            }
            Err(failure) if runner.is_stopping() => return runner.stop_after(failure),
            Err(error) => {
                pause = backoff(pause);
                warn!(target: "rumormill::render", "{error:#}; retrying in {pause:?} or on the next change");
                Some(Instant::now() + pause)
            }
        };
        let wait = async {
            sleep(INTERVAL_MIN).await;
            tokio::select! {
                changed = sources.changed() => return changed,
                () = sleep_until_some(retry) => {}
                () = hangups.next() => reload(&mut template, args, &sources),
            }
            Ok(())
        };
        runner.unless_stopped(wait).await.transpose()?;
    }
    anyhow::ensure!(!args.once, "stopped before {} was written", args.out.display());
    Ok(())
}

/// Renders the template once its data has been loaded. The outer error is permanent, and the inner one is an error
/// in the template.
async fn render(
    template: &mut Template,
    args: &RenderArgs,
    sources: &mut Sources,
    hangups: &mut Hangups,
) -> anyhow::Result<anyhow::Result<String>> {
    loop {
        tokio::select! {
            biased;
            () = hangups.next() => reload(template, args, sources),
            rendered = sources.load_and_render(|| template.render()) => return rendered,
        }
    }
}

/// Reads the template again, and keeps the previous one if that fails.
fn reload(template: &mut Template, args: &RenderArgs, sources: &Sources) {
    // A pipe or a terminal cannot be read twice.
    if args.template == Path::new("-") || args.template.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return;
    }
    match Template::read(&args.template, sources.data()) {
        Ok(next) => {
            *template = next;
            info!(target: "rumormill::render", "reloaded the template");
        }
        Err(error) => {
            warn!(target: "rumormill::render", "failed to reload: {error:#}; keeping the previous template")
        }
    }
}
