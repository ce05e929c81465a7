//! Runs outside programs in a scratch directory.

use rumormill_testkit::testing::text;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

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
    without_user_settings(Command::new(program))
}

pub(crate) fn without_user_settings(mut command: Command) -> Command {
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
