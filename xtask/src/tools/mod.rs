//! Installs the tools that the commands need, on a machine that has only rustup and a Rust toolchain.
//!
//! Suitable tools that are already installed are reused. A different version that the user installed is never
//! replaced.

mod apt;
mod archives;
mod axe;
mod browser;
mod fonts;
mod installed;
mod optimizer;
mod python;
pub(crate) mod targets;

pub(crate) use browser::Browser;
pub(crate) use installed::{cargo_deb, semver_checks};

use crate::{process, progress::Progress, project::Project};
use anyhow::{Context, Result};
use python::{MATURIN, WASMTIME};
use std::{
    env,
    ffi::{OsStr, OsString},
    path::PathBuf,
    process::Command,
    thread,
};

/// A task that requires tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Building the web bundle.
    Bundle,
    /// Running unit tests as WebAssembly.
    WasmTests,
    /// Running browser tests.
    Browser,
    /// Building `core` for a target without `std`.
    Bare,
    /// Running the system tests.
    System,
}

impl Need {
    pub(crate) const ALL: [Self; 5] =
        [Self::Bundle, Self::WasmTests, Self::Browser, Self::Bare, Self::System];
}

/// The locations of the installed tools.
#[derive(Debug)]
pub(crate) struct Tools {
    path: OsString,
    /// The version of wasm-opt, or `None` if it could not be installed.
    pub(crate) wasm_opt: Option<String>,
    /// The browser and its WebDriver server. Set only for [`Need::Browser`].
    pub(crate) browser: Option<Browser>,
    /// The path of the axe-core script. Set only for [`Need::Browser`].
    pub(crate) axe: Option<PathBuf>,
    /// The directory of Wasmtime's Python package. Set only for [`Need::WasmTests`].
    pub(crate) wasmtime: Option<PathBuf>,
}

impl Tools {
    /// Sets the `PATH` of `command` so that these tools take precedence over the user's.
    pub(crate) fn offer(&self, command: &mut Command) {
        command.env("PATH", &self.path);
    }
}

/// Installs missing tools. If that is not possible, the error says what to install manually.
pub(crate) fn ensure(project: &Project, needs: &[Need]) -> Result<Tools> {
    ensure_beside(project, needs, |_| Ok(()))
}

/// Installs missing tools and runs `meanwhile` concurrently. `meanwhile` may rely only on the Rust targets
/// being installed.
pub(crate) fn ensure_beside(
    project: &Project,
    needs: &[Need],
    meanwhile: impl FnOnce(&Progress) -> Result<()> + Send,
) -> Result<Tools> {
    let progress = Progress::new();
    let path = search_path(project)?;
    targets::ensure(&progress, needs)?;
    let bundle = needs.contains(&Need::Bundle);
    let (trunk, bindgen, packaged, done) = thread::scope(|scope| {
        let trunk = scope.spawn(|| if bundle { installed::trunk(project, &progress, &path) } else { Ok(()) });
        let bindgen =
            scope.spawn(|| if bundle { installed::bindgen(project, &progress, &path) } else { Ok(()) });
        let packaged = scope.spawn(|| packages(project, &progress, &path, needs));
        let done = meanwhile(&progress);
        (joined(trunk), joined(bindgen), joined(packaged), done)
    });
    trunk?;
    bindgen?;
    let tools = packaged?;
    done?;
    Ok(tools)
}

fn packages(project: &Project, progress: &Progress, path: &OsStr, needs: &[Need]) -> Result<Tools> {
    let has = |name| process::find(name, Some(path)).is_some();
    let bundle = needs.contains(&Need::Bundle);
    let mut wanted = Vec::new();
    let browser = needs.contains(&Need::Browser);
    let lacks_package =
        (bundle && optimizer::installed(project).is_none()) || (browser && axe::installed(project).is_none());
    if lacks_package && !has("npm") {
        wanted.push("npm");
    }
    let wasm_tests = needs.contains(&Need::WasmTests);
    if wasm_tests {
        wanted.extend(WASMTIME.missing(project));
    }
    if browser {
        wanted.extend(browser::missing(path));
        wanted.extend(fonts::missing());
    }
    if needs.contains(&Need::System) {
        // Daemons are in `/usr/sbin`, which is not on every `PATH`. The tests search that directory as well.
        let has_daemon = |name| process::find(name, Some(OsStr::new("/usr/sbin"))).is_some();
        let programs = [("nginx", "nginx"), ("openssl", "openssl"), ("ip", "iproute2")];
        wanted.extend(
            programs
                .into_iter()
                .filter(|(name, _)| !has(name) && !has_daemon(name))
                .map(|(_, package)| package),
        );
    }
    apt::install(progress, path, &wanted)?;
    let wasm_opt = if bundle { optimizer::ensure(project, progress, path)? } else { None };
    let wasmtime = wasm_tests.then(|| WASMTIME.ensure(project, progress, path)).transpose()?;
    let axe = browser.then(|| axe::ensure(project, progress, path)).transpose()?;
    let browser = browser.then(|| fonts::check().and_then(|()| browser::find(path))).transpose()?;
    Ok(Tools { path: path.to_owned(), wasm_opt, browser, axe, wasmtime })
}

/// Installs maturin, and returns its directory and the `PATH` to run it with.
pub(crate) fn maturin(project: &Project, progress: &Progress) -> Result<(PathBuf, OsString)> {
    let path = search_path(project)?;
    apt::install(progress, &path, MATURIN.missing(project))?;
    Ok((MATURIN.ensure(project, progress, &path)?, path))
}

/// Returns the search path for tools: the project's tools, the user's `PATH`, and then cargo's `bin`
/// directory, which is not on every `PATH`.
fn search_path(project: &Project) -> Result<OsString> {
    let tools = project.tools();
    let mut folders = vec![tools.join("bin"), tools.join("node_modules").join(".bin")];
    folders.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    folders.push(cargo_home()?.join("bin"));
    env::join_paths(folders).context("a tool directory's name is not valid in PATH")
}

fn cargo_home() -> Result<PathBuf> {
    env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| env::home_dir().map(|home| home.join(".cargo")))
        .context("neither CARGO_HOME nor a home directory is set")
}

/// Returns the result of a thread, and propagates its panic.
pub(crate) fn joined<T>(handle: thread::ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
