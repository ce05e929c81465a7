//! Runs a `rumormill` binary without the user's configuration, cluster key and environment.

use crate::os::CONFIG_HOME;
use anyhow::{Context, Result, ensure};
use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A `rumormill` binary of any version, and its configuration directory.
#[derive(Debug, Clone)]
pub struct Binary {
    path: PathBuf,
    home: PathBuf,
}

impl Binary {
    /// Returns the binary at `path`, which keeps its cluster key in `home`. Fails if there is no such file.
    pub fn new(path: &Path, home: &Path) -> Result<Self> {
        ensure!(path.is_file(), "there is no binary at {}", path.display());
        Ok(Self { path: std::path::absolute(path)?, home: home.to_owned() })
    }

    /// Returns the absolute path of the binary.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the configuration directory.
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// Returns a command that runs the binary.
    pub fn command(&self) -> Command {
        self.configure(Command::new(&self.path))
    }

    /// Sets the environment of a command that runs the binary indirectly, such as a shell.
    pub fn configure(&self, mut command: Command) -> Command {
        remove_inherited_settings(&mut command);
        command.env(CONFIG_HOME, &self.home).stdin(Stdio::null());
        command
    }

    /// Runs the binary with space-separated arguments, and returns its stdout. Fails unless it succeeds.
    pub fn run(&self, arguments: &str) -> Result<String> {
        stdout_of(self.command().args(arguments.split(' ')))
    }

    /// Returns the version, such as `0.2.0`.
    pub fn version(&self) -> Result<String> {
        let output = self.run("--version")?;
        let version = output.split_whitespace().nth(1).context("the binary printed no version")?;
        Ok(version.to_owned())
    }
}

/// Keeps a command from inheriting `RUST_LOG` and `RUMORMILL_*`. Variables that the command sets itself remain.
///
/// A node refuses to start with a variable that is not a setting, such as `RUMORMILL_NIGHTLY`.
pub fn remove_inherited_settings(command: &mut Command) {
    for (name, _) in env::vars_os() {
        let is_setting = name == "RUST_LOG" || name.to_string_lossy().starts_with("RUMORMILL_");
        let is_explicit = command.get_envs().any(|(explicit, _)| explicit == name);
        if is_setting && !is_explicit {
            command.env_remove(name);
        }
    }
}

/// Runs a command and returns its stdout. If it fails, the error contains its stderr.
pub fn stdout_of(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("failed to run {command:?}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?} failed with {}: {stderr}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}
