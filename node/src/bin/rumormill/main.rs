//! Entry point of the `rumormill` binary.
//!
//! Parses the command line and dispatches to the module that implements the command. A failure is printed to
//! stderr and mapped to an exit code.

#[macro_use]
mod table;
mod args;
mod ask;
mod backup;
mod bench;
mod checks;
mod config;
mod connect;
mod dashboard;
mod demo;
mod exec;
mod exit;
mod follow;
mod input;
mod keyfile;
mod keygen;
mod keyring;
mod locked_file;
mod logs;
mod manual;
mod owners;
mod pages;
mod processes;
mod render;
mod room;
mod run;
mod runner;
mod scenarios;
mod service;
mod signals;
mod sim;
mod spread;
mod stage;
mod start;
mod systemd;
mod token;
mod words;

use args::{Args, Bench, BenchArgs, Command, LogArgs, LogFormat, MaelstromArgs, RunArgs, Sim, SimArgs};
use clap::{CommandFactory, FromArgMatches};
use rumormill_core::Tuning;
use rumormill_node::{maelstrom, rlimit};
use std::io::{BufReader, Write};
use std::process::ExitCode;
use std::sync::Arc;

/// mimalloc returns unused memory to the operating system in cases where the system allocator retains it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let args = without_empty_variables(Args::command()).get_matches();
    match Args::from_arg_matches(&args).map_or_else(|error| error.exit(), run) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // If stderr is closed, the exit code still reports the failure.
            let _ = writeln!(std::io::stderr(), "error: {}", format_error(&error));
            error.downcast_ref().map_or(ExitCode::FAILURE, |exit: &exit::Exit| ExitCode::from(exit.code))
        }
    }
}

/// Makes `command` ignore environment variables that are set but empty. Compose files and CI systems often
/// pass unset variables that way.
fn without_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty =
        |arg: &clap::Arg| arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
    command
        .mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg })
        .mut_subcommands(without_empty_variables)
}

/// Formats an error and its causes on one line, omitting causes that the message already contains.
fn format_error(error: &anyhow::Error) -> String {
    let mut words = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !words.contains(&cause) {
            words = format!("{words}: {cause}");
        }
    }
    words
}

fn run(args: Args) -> anyhow::Result<()> {
    if let Command::Run(run) = args.command {
        return run_node(*run, args.log);
    }
    let _written = log(args.log.log.as_deref(), args.log.log_format.unwrap_or(LogFormat::Text), "warn")?;
    match args.command {
        Command::Demo(demo) if demo.manual => on(Threads::One, manual::run(demo)),
        Command::Demo(demo) if demo.processes => on(Threads::One, processes::run(demo, args.log)),
        Command::Demo(demo) => on(Threads::Many, demo::run(demo)),
        Command::Run(_) => unreachable!("`run` is handled above"),
        Command::Sim(SimArgs { command: Sim::Spread(args) }) => spread::run(args),
        Command::Sim(SimArgs { command: Sim::Run(args) }) => sim::run(&args),
        Command::Sim(SimArgs { command: Sim::Swarm(args) }) => sim::swarm(&args),
        Command::Bench(BenchArgs { command: Bench::Spread(args) }) => on(Threads::Many, bench::spread(args)),
        Command::Maelstrom(args) => run_maelstrom(args),
        Command::Keygen(args) => keygen::run(args),
        Command::Token(args) => token::run(args),
        Command::Dashboard(args) => on(Threads::One, dashboard::run(args)),
        Command::Completions(args) => pages::completions(&args),
        Command::Man(args) => pages::man(&args),
        Command::ClientCommand(ask) => on(Threads::One, ask::run(ask)),
    }
}

fn run_node(mut args: RunArgs, given: LogArgs) -> anyhow::Result<()> {
    args.log = given;
    let settings = config::load(&args, std::env::vars_os()).map_err(config::Invalid::into_error)?;
    if args.print_config {
        let text = if args.json {
            format!("{}\n", config::as_json(&settings.origins))
        } else {
            config::as_yaml(&settings.origins)
        };
        return table::print(&text);
    }
    let format =
        if settings.log_format.as_deref() == Some("json") { LogFormat::Json } else { LogFormat::Text };
    let (log, _written) = log(settings.log.as_deref(), format, "info")?;
    on(Threads::One, run::run(args, settings, log))
}

fn run_maelstrom(args: MaelstromArgs) -> anyhow::Result<()> {
    let tuning = args.tuning.tuning_over(Tuning { arity: maelstrom::ARITY, ..Tuning::default() })?;
    tuning.check().map_err(|error| exit::Exit::usage(error.to_string()))?;
    let (input, output) = (BufReader::new(std::io::stdin()), std::io::stdout().lock());
    Ok(maelstrom::run(tuning, args.workload, input, output)?)
}

fn log(
    wanted: Option<&str>,
    format: LogFormat,
    default: &str,
) -> anyhow::Result<(Arc<logs::Log>, logs::Written)> {
    logs::start(wanted, format, default).map_err(|(named, why)| exit::Exit::usage(format!("{named} {why}")))
}

enum Threads {
    One,
    Many,
}

fn on(threads: Threads, work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    // Each connection uses a file descriptor, and a demo can run hundreds of nodes in one process.
    rlimit::raise_limit();
    let mut builder = match threads {
        Threads::One => tokio::runtime::Builder::new_current_thread(),
        Threads::Many => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder.enable_all().build()?;
    let outcome = runtime.block_on(work);
    // A normal shutdown would wait for any thread that is blocked reading stdin.
    runtime.shutdown_background();
    outcome
}
