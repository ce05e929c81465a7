//! Locates the project root, cargo's target directory and the project's own tools.

use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

/// The cargo profile of the packages and the published benchmarks.
pub(crate) const PACKAGE_PROFILE: &str = "packaged";

/// The directories that the commands work in.
#[derive(Clone, Debug)]
pub(crate) struct Project {
    root: PathBuf,
    target: PathBuf,
}

impl Project {
    /// Finds the project that this program was built from, and its target directory.
    pub(crate) fn find() -> Result<Self> {
        let manifest = env::var_os("CARGO_MANIFEST_DIR")
            .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
        let root = manifest.parent().context("the xtask directory has no parent")?.to_owned();
        let metadata = metadata(&root)?;
        let target =
            metadata["target_directory"].as_str().context("cargo metadata has no target directory")?;
        Ok(Self { target: PathBuf::from(target), root })
    }

    /// Returns the workspace root.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns cargo's target directory, which the user's settings may have moved.
    pub(crate) fn target(&self) -> &Path {
        &self.target
    }

    /// Returns the directory for tools that only this project needs, or that conflict with a version that the
    /// user installed.
    pub(crate) fn tools(&self) -> PathBuf {
        self.target.join("tools")
    }

    /// Returns the directory of the web bundle that the node embeds.
    pub(crate) fn dist(&self) -> PathBuf {
        self.root.join("dist")
    }

    /// Returns a cargo command that runs in the workspace root with the current toolchain.
    pub(crate) fn cargo(&self) -> Command {
        let mut command = Command::new(cargo());
        command.current_dir(&self.root);
        // `cargo run` sets these environment variables for xtask, and the build script of `ring` runs again
        // whenever they change. If child processes inherited them, alternating between `cargo` and `cargo
        // xtask` would rebuild `ring` and all its dependents.
        for (name, _) in env::vars_os() {
            if name
                .to_str()
                .is_some_and(|name| name.starts_with("CARGO_PKG_") || name == "CARGO_MANIFEST_DIR")
            {
                command.env_remove(name);
            }
        }
        command
    }

    /// Returns the output of `cargo metadata --no-deps`.
    pub(crate) fn metadata(&self) -> Result<Value> {
        metadata(&self.root)
    }
}

/// Returns `true` in the nightly run, which repeats checks in their more expensive forms.
pub(crate) fn is_nightly() -> bool {
    env::var_os("RUMORMILL_NIGHTLY").is_some()
}

fn cargo() -> PathBuf {
    env::var_os("CARGO").map_or_else(|| PathBuf::from("cargo"), PathBuf::from)
}

fn metadata(root: &Path) -> Result<Value> {
    let output = Command::new(cargo())
        .args(["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(root)
        .output()
        .context("cannot run cargo")?;
    if !output.status.success() {
        bail!("cargo metadata failed:\n{}", String::from_utf8_lossy(&output.stderr));
    }
    serde_json::from_slice(&output.stdout).context("cargo metadata is not JSON")
}
