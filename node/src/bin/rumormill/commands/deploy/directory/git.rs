//! Runs git commands that only read a repository.

use crate::support::output::replace_control_characters;
use anyhow::{Context, ensure};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::thread;

pub(super) const LINK_MODE: &str = "120000";

pub(super) const SUBMODULE_MODE: &str = "160000";

/// Returns the output of a command that must succeed.
fn bytes(directory: &Path, args: &[&str]) -> anyhow::Result<Vec<u8>> {
    Ok(require_success(run(directory, args, "")?)?.stdout)
}

/// Returns the output of a command that reads `input`, and prints its messages. Git succeeds even if an optional filter fails.
pub(super) fn exchange(directory: &Path, args: &[&str], input: &str) -> anyhow::Result<Vec<u8>> {
    let output = require_success(run(directory, args, input)?)?;
    for line in String::from_utf8_lossy(&output.stderr).lines() {
        eprintln!("warning: git: {}", replace_control_characters(line));
    }
    Ok(output.stdout)
}

/// Runs the `cat-file` command in `args` once, and returns a blob for each request. A request is a line with its line feed.
pub(super) fn blobs(directory: &Path, args: &[&str], requests: &[String]) -> anyhow::Result<Vec<Vec<u8>>> {
    if requests.is_empty() {
        return Ok(Vec::new());
    }
    // Git reports the size of a blob before its conversion, so a random line separates the blobs instead.
    let separator = format!("{:032x}\n", rand::random::<u128>());
    let format = format!("--batch={}", separator.trim_end());
    let output = exchange(directory, &[args, &[&format]].concat(), &requests.concat())?;
    let mut blobs: Vec<Vec<u8>> = Vec::new();
    for line in output.split_inclusive(|byte| *byte == b'\n') {
        if line == separator.as_bytes() {
            blobs.push(Vec::new());
        } else if let Some(blob) = blobs.last_mut() {
            blob.extend_from_slice(line);
        }
    }
    ensure!(blobs.len() == requests.len(), "git has returned {} of {} files", blobs.len(), requests.len());
    for blob in &mut blobs {
        ensure!(blob.pop() == Some(b'\n'), "git has returned an incomplete file");
    }
    Ok(blobs)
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
    Ok(run(directory, args, "")?.status.success())
}

/// Returns `true` if `directory` is the top of a working tree. Elsewhere, git would use the enclosing repository.
pub(super) fn is_checked_out(directory: &Path) -> bool {
    !directory.is_symlink() && directory.join(".git").exists()
}

fn run(directory: &Path, args: &[&str], input: &str) -> anyhow::Result<Output> {
    let mut command = Command::new("git");
    command.arg("--no-optional-locks");
    // Git sets these variables for hooks. They would override the repository that contains the directory.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        command.env_remove(name);
    }
    command.args(args).current_dir(directory);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().context("failed to run git")?;
    let mut stdin = child.stdin.take().expect("stdin is piped");
    thread::scope(|scope| {
        // Git responds before it has read all input. If the write fails, its exit status has the reason.
        thread::Builder::new().spawn_scoped(scope, move || stdin.write_all(input.as_bytes()))?;
        child.wait_with_output().context("failed to run git")
    })
}

fn require_success(output: Output) -> anyhow::Result<Output> {
    ensure!(output.status.success(), "git failed: {}", first_line(&output.stderr));
    Ok(output)
}

fn first_line(output: &[u8]) -> String {
    String::from_utf8_lossy(output).lines().next().unwrap_or_default().to_owned()
}
