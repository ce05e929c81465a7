//! `rumormill render`: keeps a file up to date with a template that reads keys, services and members.
//!
//! After every change or failure, the template is rendered again and any outstanding steps are retried. SIGHUP
//! reloads the template.

mod engine;
mod filters;
mod guesses;
mod lint;
mod methods;
mod missing;
mod hints;
mod number;
mod output;
mod pause;
pub(crate) mod process;
mod queries;
mod renderer;
mod reporter;
mod watch_plan;
pub(super) mod pins;
pub(super) mod sources;
pub(crate) mod template;

use crate::args::RenderArgs;
use crate::support::connect::{client, explain_client_error};
use crate::support::exit::ExitError;
use crate::support::output::print;
use output::OutputFile;
use renderer::Renderer;
use sources::TemplateSources;
use std::path::Path;
use template::Template;

/// Output paths that mean stdout. If stdout is redirected, the links among them lead to a file that must not be
/// replaced.
const STDOUT: [&str; 4] = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

pub(crate) async fn run(args: &RenderArgs) -> anyhow::Result<()> {
    let is_stdout = STDOUT.iter().any(|path| args.out == Path::new(path));
    check_output_path(args, is_stdout)?;
    if args.restore_stable {
        return OutputFile::open(args)?.restore_after_crash().await;
    }
    let mut sources = TemplateSources::new(&args.target);
    let template = Template::read(&args.template, sources.data());
    if template.is_err() && args.staged_service.is_some() {
        // A broken template must not leave an uncommitted value in place.
        OutputFile::open(args)?.restore_after_crash().await?;
    }
    let template = template?;
    if args.once || is_stdout {
        // A one-shot render waits for a node that is starting, but fails immediately if the node is
        // unreachable.
        let _ready = client(&args.target)?.readiness().await.map_err(explain_client_error)?;
    }
    if is_stdout {
        return print(&sources.load_and_render(|| template.render()).await?.output?);
    }
    Renderer::new(template, sources, args)?.run().await
}

fn check_output_path(args: &RenderArgs, is_stdout: bool) -> anyhow::Result<()> {
    if is_stdout && (args.staged_service.is_some() || args.restore_stable) {
        return Err(ExitError::usage(
            "--staged and --restore require an output file; pass a path instead of -",
        ));
    }
    if is_stdout && (args.check_command.is_some() || !args.exec.is_empty()) {
        return Err(ExitError::usage("--check and --exec require an output file; pass a path instead of -"));
    }
    if is_stdout && args.mode.is_some() {
        return Err(ExitError::usage("--mode requires an output file; pass a path instead of -"));
    }
    if args.template.canonicalize().is_ok_and(|path| args.out.canonicalize().is_ok_and(|out| out == path)) {
        return Err(ExitError::usage(
            "the output would overwrite the template; choose a different output file",
        ));
    }
    Ok(())
}
