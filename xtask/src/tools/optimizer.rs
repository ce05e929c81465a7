//! Installs wasm-opt from the npm package `binaryen`. Without npm, Trunk uses the wasm-opt on `PATH`, or downloads its
//! own default version.

use crate::{process, project::Project};
use anyhow::Result;
use serde_json::Value;
use std::{ffi::OsStr, fs, process::Command};

/// The required version of Binaryen. Older versions, such as Debian's 108, cannot read the output of current
/// Rust compilers.
const VERSION: &str = "134.0.0";

/// Returns the version of wasm-opt if the required one is installed.
pub(super) fn installed(project: &Project) -> Option<String> {
    let manifest = project.tools().join("node_modules").join("binaryen").join("package.json");
    let manifest: Value = serde_json::from_slice(&fs::read(manifest).ok()?).ok()?;
    manifest["version"].as_str().filter(|version| *version == VERSION).map(str::to_owned)
}

/// Installs wasm-opt if necessary and returns its version, or `None` if npm is not available.
pub(super) fn ensure(project: &Project, path: &OsStr) -> Result<Option<String>> {
    if let Some(version) = installed(project) {
        return Ok(Some(version));
    }
    let Some(npm) = process::find("npm", Some(path)) else {
        eprintln!(
            "  wasm-opt: cannot install version {VERSION} without npm; Trunk will use the one on PATH, or download an older one",
        );
        return Ok(None);
    };
    let tools = project.tools();
    fs::create_dir_all(&tools)?;
    let mut command = Command::new(npm);
    command.args(["install", "--no-save", "--no-fund", "--no-audit", "--ignore-scripts", "--prefix"]);
    command.arg(&tools).arg(format!("binaryen@{VERSION}")).env("PATH", path);
    process::run_step("installing wasm-opt from npm", &mut command)?;
    Ok(installed(project))
}
