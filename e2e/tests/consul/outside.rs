//! Runs outside programs in a scratch directory, and shows their output if the test fails.

use crate::process::{Running, text};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, thread};

/// Creates an empty directory. `name` must be unique among the tests.
pub(crate) fn directory(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("consul").join(name);
    // The directory does not exist before the first run.
    let _ = fs::remove_dir_all(&path);
    fs::create_dir_all(&path).expect("a directory");
    path
}

/// Returns a command that does not check for updates, and ignores the user's Consul and proxy settings.
pub(crate) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in env::vars_os() {
        let upper = name.to_string_lossy().to_uppercase();
        if upper.starts_with("CONSUL_") || upper.ends_with("_PROXY") {
            command.env_remove(name);
        }
    }
    command.env("CHECKPOINT_DISABLE", "1").stdin(Stdio::null());
    command
}

/// Runs a command, asserts that it succeeds and returns its stdout.
#[track_caller]
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().expect("the program is on PATH");
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    text(&output.stdout)
}

/// A background process that is killed when it is dropped.
pub(crate) struct Program {
    pub(crate) running: Running,
    log: PathBuf,
}

impl Program {
    /// Starts a command in `directory`, and appends its output to the file `log` there.
    pub(crate) fn start(command: &mut Command, directory: &Path) -> Self {
        let log = directory.join("log");
        let file = || File::options().create(true).append(true).open(&log).expect("a log file");
        let child = command.current_dir(directory).stdout(file()).stderr(file()).spawn();
        let child =
            child.unwrap_or_else(|error| panic!("failed to start {:?}: {error}", command.get_program()));
        Self { running: Running(child), log }
    }

    pub(crate) fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).expect("a log file")).into_owned()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if thread::panicking() {
            let output = self.output();
            let mut last: Vec<&str> = output.lines().rev().take(20).collect();
            last.reverse();
            eprintln!("--- end of {}:\n{}", self.log.display(), last.join("\n"));
        }
    }
}
