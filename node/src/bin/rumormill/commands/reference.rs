//! `rumormill completions` and `rumormill man`: generate shell completions and man pages from the clap
//! definition of the command line.

use crate::args::{Args, CompletionsArgs, ManArgs};
use crate::support::exit::ExitError;
use crate::support::output;
use clap::CommandFactory;

/// Prints the completion script for a shell.
pub(crate) fn print_completions(args: &CompletionsArgs) -> anyhow::Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Args::command(), "rumormill", &mut script);
    output::print(&String::from_utf8(script)?)
}

/// Prints the man page of the binary or of a subcommand in roff format.
pub(crate) fn print_man_page(args: &ManArgs) -> anyhow::Result<()> {
    let mut program = Args::command();
    // Propagate global options to the subcommands and compute their full names.
    program.build();
    let mut command = &program;
    for name in &args.command {
        command = command.find_subcommand(name).ok_or_else(|| {
            let names: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
            ExitError::usage(format!(
                "no man page for unknown command '{name}'; available commands: {}",
                names.join(", ")
            ))
        })?;
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(command.clone()).render(&mut page)?;
    output::print(&String::from_utf8(page)?)
}
