//! Builds the user's commands for a release.

use super::releases::Releases;
use crate::args::SyncArgs;
use crate::support::process::{Program, substitute_path_placeholder};
use rumormill_agent::fleet::Release;

/// Returns the command of `--check`.
pub(super) fn check_command(release: &Release, releases: &Releases, args: &SyncArgs) -> Option<Program> {
    let files = releases.layout.files(release.number);
    let words = substitute_path_placeholder(args.check_command.as_ref()?, &files);
    Some(with_variables(Program::new(&words), release, releases))
}

/// Returns the command of `--exec`.
pub(super) fn exec_command(release: &Release, releases: &Releases, args: &SyncArgs) -> Option<Program> {
    (!args.exec.is_empty()).then(|| with_variables(Program::new(&args.exec), release, releases))
}

fn with_variables(mut program: Program, release: &Release, releases: &Releases) -> Program {
    program.command.env("RUMORMILL_REVISION", &release.bundle.fields.revision);
    program.command.env("RUMORMILL_CHECKSUM", releases.read_checksum(release.number));
    program
}
