//! Runs a `rumormill` binary without the user's configuration, cluster key, data and environment.

use crate::os::{CONFIG_HOME, STATE_HOME};
use anyhow::{Context, Result, ensure};
use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const IN_MEMORY: &str = "RUMORMILL_IN_MEMORY";

/// A `rumormill` binary of any version, and its configuration directory. Its nodes keep their data in memory unless they have
/// a `data_dir`.
#[derive(Debug, Clone)]
pub struct Binary {
    path: PathBuf,
    home: PathBuf,
    has_default_data_dir: bool,
}

impl Binary {
    /// Returns the binary at `path`, which keeps its cluster key in `home`. Fails if there is no such file.
    pub fn new(path: &Path, home: &Path) -> Result<Self> {
        ensure!(path.is_file(), "there is no binary at {}", path.display());
        let path = std::path::absolute(path)?;
        // A binary that cannot run directly is a current build for another platform.
        let help = stdout_of(Command::new(&path).args(["run", "--help"]));
        let is_old = help.is_ok_and(|help| !help.contains("--in-memory"));
        Ok(Self { path, home: home.to_owned(), has_default_data_dir: !is_old })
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
        use_defaults_in(&self.home, &mut command);
        if self.has_default_data_dir {
            command.env(IN_MEMORY, "true");
        }
        command.stdin(Stdio::null());
        command
    }

    /// Runs the binary with space-separated arguments, and returns its stdout. Fails unless it succeeds.
    pub fn run(&self, arguments: &str) -> Result<String> {
        stdout_of(self.command().args(arguments.split(' ')))
    }
}

/// Makes a command keep its default key file and its default data directories in `home`, without any opt-out.
pub fn use_defaults_in(home: &Path, command: &mut Command) {
    command.env(CONFIG_HOME, home).env(STATE_HOME, home.join("state"));
    command.env_remove("STATE_DIRECTORY").env_remove(IN_MEMORY);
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
