//! Builds the user's commands for a bundle.

use crate::args::SyncArgs;
use crate::support::process::{Program, substitute_path_placeholder};
use rumormill_agent::deploy::Bundle;
use std::path::Path;

/// Returns the command of `--check` for the directory `files`.
pub(super) fn check_command(bundle: &Bundle, files: &Path, args: &SyncArgs) -> Option<Program> {
    let words = substitute_path_placeholder(args.check_command.as_ref()?, files);
    Some(with_revision(Program::new(&words), bundle))
}

/// Returns the command of `--exec`.
pub(super) fn exec_command(bundle: &Bundle, args: &SyncArgs) -> Option<Program> {
    (!args.exec.is_empty()).then(|| with_revision(Program::new(&args.exec), bundle))
}

fn with_revision(mut program: Program, bundle: &Bundle) -> Program {
    program.command.env("RUMORMILL_REVISION", &bundle.fields.revision);
    program
}
