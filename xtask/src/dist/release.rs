//! The version, the timestamp and the directories that all artifacts share.

use crate::{
    process,
    project::{PACKAGE_PROFILE, Project},
};
use anyhow::{Context, Result};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The version of all workspace packages.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The standard environment variable for the timestamp of a reproducible build, in seconds since 1970.
const SOURCE_DATE_EPOCH: &str = "SOURCE_DATE_EPOCH";

/// The settings that all artifacts share.
pub(super) struct Release<'a> {
    pub(super) project: &'a Project,
    /// The output directory.
    pub(super) out: PathBuf,
    /// The modification time of every packaged file, in seconds since 1970. It must differ between releases,
    /// because web servers and rsync treat a file with the same time and size as unchanged.
    pub(super) time: u64,
}

impl<'a> Release<'a> {
    /// Determines the timestamp and creates the output directory.
    pub(super) fn new(project: &'a Project) -> Result<Self> {
        let time = env::var(SOURCE_DATE_EPOCH).or_else(|_| last_commit(project, "%ct"))?;
        let time = time.parse().with_context(|| format!("{SOURCE_DATE_EPOCH} is not a number: {time}"))?;
        let out = project.target().join("dist");
        fs::create_dir_all(&out)?;
        Ok(Self { project, out, time })
    }

    /// Returns a command for a packaging tool that runs cargo.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.project.root()).env(SOURCE_DATE_EPOCH, self.time.to_string());
        for (name, _) in self.project.cargo().get_envs().filter(|(_, value)| value.is_none()) {
            command.env_remove(name);
        }
        command
    }

    /// Returns the directory that contains the binary for `target`.
    pub(super) fn build_directory(&self, target: &str) -> PathBuf {
        self.project.target().join(target).join(PACKAGE_PROFILE)
    }
}

/// Returns a property of the last commit. `format` is a placeholder of `git log`.
pub(super) fn last_commit(project: &Project, format: &str) -> Result<String> {
    let root = project.root().display().to_string();
    let format = format!("--format={format}");
    process::stdout_of("git", &["-C", &root, "log", "-1", "--no-show-signature", &format])
        .context("failed to read the time of the last commit; run this command in a git clone")
}

/// Reads a text file. Invalid UTF-8, which occurs in some copyright lines, is replaced.
pub(super) fn read(path: &Path) -> Result<String> {
    let bytes = fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
