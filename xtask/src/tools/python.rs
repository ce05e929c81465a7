//! Installs tools that are distributed as Python packages, each in its own directory. They need no
//! compilation and are available on every platform.

use crate::{process, project::Project};
use anyhow::{Context, Result};
use std::{ffi::OsStr, fs, path::PathBuf, process::Command};

/// A Python package and the packages that it needs.
pub(super) struct Package {
    name: &'static str,
    version: &'static str,
    extra_packages: &'static [&'static str],
    /// Instructions that are shown if the installation fails.
    install_hint: &'static str,
}

/// The runtime for the tests that are compiled to WebAssembly. Its version is pinned because each
/// monthly release may change the API. Node.js 20 could run them too, but sometimes crashes after the
/// tests have passed.
pub(super) const WASMTIME: Package = Package {
    name: "wasmtime",
    version: "50.0.1",
    extra_packages: &[],
    install_hint: "the WebAssembly tests need Wasmtime from pip; install Python 3.9 or newer with pip, so that \
          `python3 -m pip` runs",
};

/// Builds a portable Linux binary and packages it as a Python wheel. Zig cross-compiles the C dependencies
/// and links the binary.
pub(super) const MATURIN: Package = Package {
    name: "maturin",
    version: "1.16.0",
    extra_packages: &["ziglang==0.17.1"],
    install_hint: "release builds need maturin and Zig from pip; install Python 3.9 or newer with pip, so that \
          `python3 -m pip` runs",
};

/// The dependencies of the Consul clients.
const HTTP_LIBRARIES: &[&str] = &[
    "requests==2.34.2",
    "urllib3==2.8.1",
    "idna==3.22",
    "charset-normalizer==3.5.3",
    "certifi==2026.10.19.post1",
    "six==1.17.0",
];

const CLIENTS_HINT: &str = "the client tests need Consul libraries from pip; install Python 3.10 or newer with pip, so \
                           that `python3 -m pip` runs";

/// A Consul client. Its module has the same name as that of [`PYTHON_CONSUL2`], so they cannot share a directory.
pub(super) const PY_CONSUL: Package = Package {
    name: "py_consul",
    version: "1.8.0",
    extra_packages: HTTP_LIBRARIES,
    install_hint: CLIENTS_HINT,
};

/// An older Consul client.
pub(super) const PYTHON_CONSUL2: Package = Package {
    name: "python_consul2",
    version: "0.1.5",
    extra_packages: HTTP_LIBRARIES,
    install_hint: CLIENTS_HINT,
};

/// A gRPC server with the standard health service.
pub(super) const GRPCIO: Package = Package {
    name: "grpcio",
    version: "1.86.1",
    extra_packages: &["grpcio-health-checking==1.86.0", "protobuf==7.37.1", "typing-extensions==4.16.0"],
    install_hint: CLIENTS_HINT,
};

impl Package {
    /// Returns the directory for `PYTHONPATH` if the required version is installed.
    fn installed(&self, project: &Project) -> Option<PathBuf> {
        let folder = self.folder(project);
        folder.join(format!("{}-{}.dist-info", self.name, self.version)).is_dir().then_some(folder)
    }

    fn folder(&self, project: &Project) -> PathBuf {
        project.tools().join(self.name)
    }

    /// Returns the Debian packages that must be installed first.
    pub(super) fn missing_packages(&self, project: &Project) -> &'static [&'static str] {
        let has_pip = || process::stdout_of("python3", &["-m", "pip", "--version"]).is_some();
        let has_python = || process::stdout_of("python3", &["--version"]).is_some();
        if self.installed(project).is_some() && has_python() || has_pip() {
            return &[];
        }
        &["python3", "python3-pip"]
    }

    /// Installs the package if necessary and returns its directory.
    pub(super) fn ensure(&self, project: &Project, path: &OsStr) -> Result<PathBuf> {
        let python = process::find("python3", Some(path)).context(self.install_hint)?;
        if let Some(folder) = self.installed(project) {
            return Ok(folder);
        }
        let folder = self.folder(project);
        // pip does not replace existing files, even those of another version.
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let mut command = Command::new(python);
        command.args(["-m", "pip", "install", "--disable-pip-version-check", "--no-deps"]);
        command.args(["--only-binary=:all:", "--target"]).arg(&folder);
        command.arg(format!("{}=={}", self.name, self.version)).args(self.extra_packages).env("PATH", path);
        process::run_step(&format!("installing {} from PyPI", self.name), &mut command)
            .context(self.install_hint)?;
        self.installed(project).with_context(|| format!("pip did not install {} {}", self.name, self.version))
    }
}
