//! Runs git commands that only read a repository.

use anyhow::{Context, ensure};
use std::path::Path;
use std::process::{Command, Output};

pub(super) const LINK_MODE: &str = "120000";

pub(super) const SUBMODULE_MODE: &str = "160000";

/// Returns the output of a command that must succeed.
pub(super) fn bytes(directory: &Path, args: &[&str]) -> anyhow::Result<Vec<u8>> {
    let output = run(directory, args)?;
    ensure!(output.status.success(), "git failed: {}", first_line(&output.stderr));
    Ok(output.stdout)
}

pub(super) fn line(directory: &Path, args: &[&str]) -> anyhow::Result<String> {
    Ok(first_line(&bytes(directory, args)?))
}

/// Returns the records of a command that has the option `-z`. Bytes that are not UTF-8 are replaced.
pub(super) fn records(directory: &Path, args: &[&str]) -> anyhow::Result<Vec<String>> {
    let output = bytes(directory, args)?;
    Ok(String::from_utf8_lossy(&output).split_terminator('\0').map(str::to_owned).collect())
}

/// Runs a command that responds with its exit status.
pub(super) fn succeeds(directory: &Path, args: &[&str]) -> anyhow::Result<bool> {
    Ok(run(directory, args)?.status.success())
}

/// Returns `true` if `directory` is the top of a working tree. Elsewhere, git would use the enclosing repository.
pub(super) fn is_checked_out(directory: &Path) -> bool {
    !directory.is_symlink() && directory.join(".git").exists()
}

fn run(directory: &Path, args: &[&str]) -> anyhow::Result<Output> {
    let mut command = Command::new("git");
    // The user's global ignore file would differ between machines.
    command.args(["--no-optional-locks", "-c", "core.excludesFile=/dev/null"]);
    // Git sets these variables for hooks. They would override the repository that contains the directory.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    command.args(args).current_dir(directory).output().context("failed to run git")
}

fn first_line(output: &[u8]) -> String {
    String::from_utf8_lossy(output).lines().next().unwrap_or_default().to_owned()
}
