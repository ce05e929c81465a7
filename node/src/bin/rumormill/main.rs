//! Entry point of the `rumormill` binary.
//!
//! Parses the command line and dispatches to the module that implements the command. A failure is printed to
//! stderr and mapped to an exit code.

#[macro_use]
mod support;
mod args;
mod automation;
mod commands;
mod config;
mod demo;
mod invocation;
mod os;
mod server;
#[cfg(feature = "program")]
mod sim;

use args::{Args, Bench, BenchArgs, ClientCommand, Command, LogArgs, LogFormat, MaelstromArgs, RunArgs};
use os::{file_limit, signals};
use rumormill_core::Tuning;
use rumormill_node::maelstrom;
use std::io::{BufReader, Write};
use std::process::ExitCode;
use std::sync::Arc;
use support::{advice, exit, logs, threads};

/// mimalloc returns unused memory to the operating system in cases where the system allocator retains it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(code) = file_limit::exec_if_requested() {
        return code;
    }
    if let Some(code) = automation::render::process::serve_if_requested() {
        return code;
    }
    if let Some(code) = os::supervise_if_pid_1() {
        return code;
    }
    match invocation::parse().and_then(run) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let message = advice::with_flags(&format_error(&error));
            if !message.is_empty() {
                // If stderr is closed, the exit code still reports the failure.
                let _ = writeln!(std::io::stderr(), "error: {message}");
            }
            error.downcast_ref().map_or(ExitCode::FAILURE, |exit: &exit::ExitError| ExitCode::from(exit.code))
        }
    }
}

/// Formats an error and its causes on one line, omitting causes that the message already contains.
fn format_error(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

fn run(args: Args) -> anyhow::Result<()> {
    let uses_all_cores = match args.command {
        Command::Demo(_) | Command::Bench(_) => true,
        #[cfg(feature = "program")]
        Command::Sim(_) => true,
        _ => false,
    };
    let prints_until_stopped = match &args.command {
        Command::ClientCommand(ClientCommand::Watch(watch)) => watch.exec.is_empty(),
        Command::ClientCommand(ClientCommand::Owners(owners)) => owners.watch,
        _ => false,
    };
    threads::check_thread_limit(if uses_all_cores {
        threads::worker_count()
    } else {
        prints_until_stopped.into()
    })?;
    if prints_until_stopped {
        signals::exit_on_termination()?;
    }
    // Each connection uses a file descriptor, and a demo can run hundreds of nodes in one process.
    if matches!(args.command, Command::Run(_) | Command::Demo(_) | Command::Bench(_)) {
        file_limit::raise_open_file_limit();
    }
    if let Command::Run(run) = args.command {
        return run_node(*run, args.log);
    }
    let default_filter = if matches!(args.command, Command::Sync(_)) {
        "warn,rumormill::automation::sync=info"
    } else {
        "warn"
    };
    let _flush_guard = start_logging(
        args.log.log.as_deref(),
        args.log.log_format.unwrap_or(LogFormat::Text),
        default_filter,
    )?;
    if let Some(wildcards) = commands::wildcards::Wildcards::of(&args.command) {
        block_on(Threads::One, wildcards.warn_unless_literal())?;
    }
    match args.command {
        Command::Demo(demo) if demo.manual_gossip => block_on(Threads::One, demo::manual::run(demo)),
        Command::Demo(demo) if matches!(demo.scenario, Some(args::Scenario::Shop)) => {
            block_on(Threads::Many, demo::shop::run(demo))
        }
        Command::Demo(demo) if demo.process_per_node => {
            block_on(Threads::One, demo::processes::run(demo, args.log))
        }
        Command::Demo(demo) => block_on(Threads::Many, demo::in_process::run(demo)),
        Command::Run(_) => unreachable!("`run` is handled above"),
        #[cfg(feature = "program")]
        Command::Sim(args) => sim::run(args.command),
        Command::Bench(BenchArgs { command: Bench::Spread(args) }) => {
            block_on(Threads::Many, demo::bench::measure_spread(args))
        }
        Command::Maelstrom(args) => run_maelstrom(args),
        Command::History(args) => block_on(Threads::One, commands::history::history(args)),
        Command::Rollback(args) => block_on(Threads::One, commands::rollback::rollback(args)),
        Command::Rollout(command) => block_on(Threads::One, commands::rollout::run(command)),
        Command::Deploy(command) => block_on(Threads::One, commands::deploy::run(command)),
        Command::Sync(args) => block_on(Threads::One, automation::sync::run(&args)),
        Command::Leaf(command) => block_on(Threads::One, commands::leaf::run(command)),
        Command::Keygen(args) => commands::keygen::run(args),
        Command::Token(args) => commands::token::run(args),
        Command::Dashboard(args) => block_on(Threads::One, commands::dashboard::run(args)),
        Command::Completions(args) => commands::reference::print_completions(&args),
        Command::Man(args) => commands::reference::print_man_page(&args),
        Command::ClientCommand(command) => block_on(Threads::One, commands::client::run(command)),
    }
}

fn run_node(mut args: RunArgs, given: LogArgs) -> anyhow::Result<()> {
    args.log = given;
    let settings = config::load(&args, std::env::vars_os()).map_err(config::InvalidConfig::into_error)?;
    if args.print_config {
        return server::run::print_config(&args, settings);
    }
    let format =
        if settings.log_format.as_deref() == Some("json") { LogFormat::Json } else { LogFormat::Text };
    let (log, _flush_guard) = start_logging(settings.log_filter.as_deref(), format, "info")?;
    block_on(Threads::One, server::run::run(args, settings, log))
}

fn run_maelstrom(args: MaelstromArgs) -> anyhow::Result<()> {
    let tuning = args.tuning.apply_to(Tuning { arity: maelstrom::ARITY, ..Tuning::default() })?;
    tuning.check().map_err(|error| exit::ExitError::usage(error.to_string()))?;
    let input = BufReader::new(std::io::stdin());
    let output = std::io::stdout().lock();
    Ok(maelstrom::run(tuning, args.workload, input, output)?)
}

fn start_logging(
    wanted: Option<&str>,
    format: LogFormat,
    default: &str,
) -> anyhow::Result<(Arc<logs::LogHandle>, logs::FlushGuard)> {
    logs::install_logger(wanted, format, default)
        .map_err(|(named, why)| exit::ExitError::usage(format!("{named} {why}")))
}

enum Threads {
    One,
    Many,
}

fn block_on(threads: Threads, work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let mut builder = match threads {
        Threads::One => tokio::runtime::Builder::new_current_thread(),
        Threads::Many => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder.enable_all().build()?;
    let outcome = runtime.block_on(async {
        signals::ignore_unused_signals()?;
        work.await
    });
    // A normal shutdown would wait for any thread that is blocked reading stdin.
    runtime.shutdown_background();
    outcome
}
