//! Installs the accessibility checker axe-core from npm. The browser tests inject it into the page; it is not
//! part of the bundle.
//!
//! It is installed in a directory of its own. Without a `package.json`, npm removes all other packages from
//! the directory that it installs to.

use crate::{process, progress::Progress, project::Project};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{ffi::OsStr, fs, path::PathBuf, process::Command};

const VERSION: &str = "4.14.1";

/// Returns the path of the script if the required version is installed.
pub(super) fn installed(project: &Project) -> Option<PathBuf> {
    let folder = folder(project).join("node_modules").join("axe-core");
    let manifest: Value = serde_json::from_slice(&fs::read(folder.join("package.json")).ok()?).ok()?;
    (manifest["version"] == VERSION).then(|| folder.join("axe.min.js"))
}

fn folder(project: &Project) -> PathBuf {
    project.tools().join("axe")
}

/// Installs axe-core if necessary and returns the path of the script.
pub(super) fn ensure(project: &Project, progress: &Progress, path: &OsStr) -> Result<PathBuf> {
    if let Some(script) = installed(project) {
        return Ok(script);
    }
    let npm = process::find("npm", Some(path)).context("the browser tests need npm; install it")?;
    progress.run("axe-core", "installing the npm package, a few seconds", |step| {
        let folder = folder(project);
        fs::create_dir_all(&folder)?;
        let mut command = Command::new(npm);
        command.args(["install", "--no-save", "--no-fund", "--no-audit", "--ignore-scripts", "--prefix"]);
        command.arg(&folder).arg(format!("axe-core@{VERSION}")).env("PATH", path);
        process::quiet(step, &mut command)
    })?;
    installed(project).with_context(|| format!("npm did not install axe-core {VERSION}"))
}
