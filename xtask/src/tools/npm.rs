//! Installs the npm packages that tests use.
//!
//! Each is installed in a directory of its own. Without a `package.json`, npm removes all other packages from the
//! directory that it installs to.

use crate::{process, project::Project};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{ffi::OsStr, fs, path::PathBuf, process::Command};

/// An npm package and the packages that it needs.
pub(super) struct Package {
    name: &'static str,
    version: &'static str,
    extra_packages: &'static [&'static str],
    /// The name of its directory among the project's tools.
    directory: &'static str,
}

/// The accessibility checker. The browser tests inject it into the page; it is not part of the bundle.
pub(super) const AXE: Package =
    Package { name: "axe-core", version: "4.14.2", extra_packages: &[], directory: "axe" };

/// The Consul client for Node.js.
pub(super) const CONSUL: Package = Package {
    name: "consul",
    version: "2.0.1",
    extra_packages: &["papi@1.1.2", "uuid@10.0.0"],
    directory: "node-consul",
};

impl Package {
    /// Returns the `node_modules` directory if the required version is installed.
    pub(super) fn installed(&self, project: &Project) -> Option<PathBuf> {
        let modules = project.tools().join(self.directory).join("node_modules");
        let manifest = fs::read(modules.join(self.name).join("package.json")).ok()?;
        (serde_json::from_slice::<Value>(&manifest).ok()?["version"] == self.version).then_some(modules)
    }

    /// Installs the package if necessary and returns the `node_modules` directory.
    pub(super) fn ensure(&self, project: &Project, path: &OsStr) -> Result<PathBuf> {
        if let Some(modules) = self.installed(project) {
            return Ok(modules);
        }
        let Self { name, version, .. } = self;
        let npm = process::find("npm", Some(path));
        let npm = npm.with_context(|| format!("the tests need {name} from npm; install Node.js with npm"))?;
        let folder = project.tools().join(self.directory);
        fs::create_dir_all(&folder)?;
        let mut command = Command::new(npm);
        command.args(["install", "--no-save", "--no-fund", "--no-audit", "--no-update-notifier"]);
        command.args(["--ignore-scripts", "--prefix"]).arg(&folder);
        command.arg(format!("{name}@{version}")).args(self.extra_packages).env("PATH", path);
        process::run_step(&format!("installing {name} from npm"), &mut command)?;
        self.installed(project).with_context(|| format!("npm did not install {name} {version}"))
    }
}
