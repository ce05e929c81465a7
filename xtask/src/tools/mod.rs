//! Installs the tools that the commands need, on a machine that has only rustup and a Rust toolchain.
//!
//! Suitable tools that are already installed are reused. A different version that the user installed is never
//! replaced.

mod apt;
mod archives;
mod browser;
mod conda;
pub(crate) mod cross;
mod fonts;
mod installed;
mod need;
mod npm;
mod optimizer;
mod python;
pub(crate) mod targets;

pub(crate) use browser::Browser;
pub(crate) use installed::{api_checker, cargo_deb};
pub(crate) use need::Need;

use crate::{
    cpu_time::{self, Measured},
    process,
    project::Project,
};
use anyhow::{Context, Result};
use python::{GRPCIO, MATURIN, PY_CONSUL, PYTHON_CONSUL2, WASMTIME};
use std::{
    collections::BTreeMap,
    env,
    ffi::{OsStr, OsString},
    path::PathBuf,
    process::Command,
    thread,
};

/// The name of the program and of its Debian package. conda-forge has no such package.
const VICTORIA_METRICS: &str = "victoria-metrics";

/// The Debian packages whose configuration directories the system tests deploy.
const CONFIGURATION_PACKAGES: [&str; 3] = ["fail2ban", "modsecurity-crs", "freeradius-config"];

/// The locations of the installed tools.
#[derive(Debug)]
pub(crate) struct Tools {
    path: OsString,
    /// The version of wasm-opt. Set only for [`Need::Optimizer`], and only if it could be installed.
    pub(crate) wasm_opt: Option<String>,
    /// The browser and its WebDriver server. Set only for [`Need::Browser`].
    pub(crate) browser: Option<Browser>,
    /// The path of Firefox ESR. Set only for [`Need::Smoke`].
    pub(crate) firefox: Option<PathBuf>,
    /// The path of the axe-core script. Set only for [`Need::Browser`].
    pub(crate) axe: Option<PathBuf>,
    /// The directory of Wasmtime's Python package. Set only for [`Need::WasmTests`].
    pub(crate) wasmtime: Option<PathBuf>,
    /// The directories of Consul's client libraries, by the environment variable that the tests read. Set only for
    /// [`Need::Clients`].
    pub(crate) clients: BTreeMap<&'static str, PathBuf>,
}

impl Tools {
    /// Sets the `PATH` of `command` so that these tools take precedence over the user's.
    pub(crate) fn add_to_path(&self, command: &mut Command) {
        command.env("PATH", &self.path);
    }
}

/// Installs missing tools. If that is not possible, the error says what to install manually.
pub(crate) fn ensure(project: &Project, needs: &[Need]) -> Result<Tools> {
    ensure_while(project, needs, || Ok(()))
}

/// Installs missing tools and runs `meanwhile` concurrently. `meanwhile` may rely only on the Rust targets
/// being installed.
pub(crate) fn ensure_while(
    project: &Project,
    needs: &[Need],
    meanwhile: impl FnOnce() -> Result<()> + Send,
) -> Result<Tools> {
    let path = search_path(project)?;
    targets::ensure(needs)?;
    let bundle = needs.contains(&Need::Bundle);
    let (trunk, bindgen, packaged, done) = thread::scope(|scope| {
        let trunk = spawn_measured(scope, || if bundle { installed::trunk(project, &path) } else { Ok(()) });
        let bindgen =
            spawn_measured(scope, || if bundle { installed::bindgen(project, &path) } else { Ok(()) });
        let packaged = spawn_measured(scope, || packages(project, &path, needs));
        let done = meanwhile();
        (join_thread(trunk), join_thread(bindgen), join_thread(packaged), done)
    });
    trunk?;
    bindgen?;
    let tools = packaged?;
    done?;
    Ok(tools)
}

fn packages(project: &Project, path: &OsStr, needs: &[Need]) -> Result<Tools> {
    let has = |name| process::find(name, Some(path)).is_some();
    let needs_optimizer = needs.contains(&Need::Optimizer);
    let mut wanted = Vec::new();
    let browser = needs.contains(&Need::Browser);
    let has_clients = needs.contains(&Need::Clients);
    let lacks_package = (needs_optimizer && optimizer::installed(project).is_none())
        || (browser && npm::AXE.installed(project).is_none())
        || (has_clients && npm::CONSUL.installed(project).is_none());
    if lacks_package && !has("npm") {
        wanted.push("npm");
    }
    let wasm_tests = needs.contains(&Need::WasmTests);
    if wasm_tests {
        wanted.extend(WASMTIME.missing_packages(project));
    }
    if has_clients {
        wanted.extend(
            [GRPCIO, PY_CONSUL, PYTHON_CONSUL2].iter().flat_map(|package| package.missing_packages(project)),
        );
        wanted.extend((!has("node")).then_some("nodejs"));
    }
    if needs.contains(&Need::Interop) {
        conda::ensure(project, path, &conda::INTEROP)?;
        if !has(VICTORIA_METRICS) {
            // An installation of the package would also add a system service.
            apt::unpack(path, VICTORIA_METRICS, &project.tools().join(VICTORIA_METRICS))?;
        }
        wanted.extend((!has("curl")).then_some("curl"));
    }
    let needs_smoke = needs.contains(&Need::Smoke);
    if needs_smoke {
        conda::ensure(project, path, &[conda::GECKODRIVER])?;
        if !has(browser::FIREFOX) {
            wanted.push(browser::FIREFOX);
        }
        wanted.extend((!has("WebKitWebDriver")).then_some("webkit2gtk-driver"));
        wanted.extend((!has("Xvfb")).then_some("xvfb"));
    }
    if browser {
        wanted.extend(browser::missing_packages(path));
        wanted.extend(fonts::TESTS.missing_package());
    }
    let takes_screenshots = needs.contains(&Need::Screenshots);
    if takes_screenshots {
        wanted.extend(fonts::MANUAL.missing_package());
    }
    if needs.contains(&Need::System) {
        for package in CONFIGURATION_PACKAGES {
            let directory = debian_packages(project).join(package);
            if !directory.join("etc").is_dir() {
                apt::unpack(path, package, &directory)?;
            }
        }
        // Daemons are in `/usr/sbin`, which is not on every `PATH`. The tests search that directory as well.
        let has_daemon = |name| process::find(name, Some(OsStr::new("/usr/sbin"))).is_some();
        let programs = [
            ("nginx", "nginx"),
            ("curl", "curl"),
            ("dig", "bind9-dnsutils"),
            ("git", "git"),
            ("pgrep", "procps"),
            ("openssl", "openssl"),
            ("ip", "iproute2"),
            ("nft", "nftables"),
            ("tinyproxy", "tinyproxy-bin"),
            ("mkfs.ext4", "e2fsprogs"),
        ];
        wanted.extend(
            programs
                .into_iter()
                .filter(|(name, _)| !has(name) && !has_daemon(name))
                .map(|(_, package)| package),
        );
    }
    wanted.sort_unstable();
    wanted.dedup();
    apt::install(path, &wanted)?;
    if takes_screenshots {
        fonts::MANUAL.check()?;
    }
    let wasm_opt = if needs_optimizer { optimizer::ensure(project, path)? } else { None };
    let wasmtime = wasm_tests.then(|| WASMTIME.ensure(project, path)).transpose()?;
    let axe = browser.then(|| npm::AXE.ensure(project, path)).transpose()?;
    let axe = axe.map(|modules| modules.join("axe-core").join("axe.min.js"));
    let browser = browser.then(|| fonts::TESTS.check().and_then(|()| browser::find(path))).transpose()?;
    let clients = if has_clients { clients(project, path)? } else { BTreeMap::new() };
    let firefox = if needs_smoke { Some(browser::firefox(path)?) } else { None };
    Ok(Tools { path: path.to_owned(), firefox, wasm_opt, browser, axe, wasmtime, clients })
}

/// Returns the directory with the unpacked [`CONFIGURATION_PACKAGES`].
pub(crate) fn debian_packages(project: &Project) -> PathBuf {
    project.tools().join("debian-packages")
}

/// Installs Consul's client libraries, and returns the value of [`Tools::clients`].
fn clients(project: &Project, path: &OsStr) -> Result<BTreeMap<&'static str, PathBuf>> {
    process::find("node", Some(path))
        .context("the client tests need Node.js; install it with npm included")?;
    Ok(BTreeMap::from([
        ("E2E_GRPCIO", GRPCIO.ensure(project, path)?),
        ("E2E_PY_CONSUL", PY_CONSUL.ensure(project, path)?),
        ("E2E_PYTHON_CONSUL2", PYTHON_CONSUL2.ensure(project, path)?),
        ("E2E_NODE_CONSUL", npm::CONSUL.ensure(project, path)?),
    ]))
}

/// Installs maturin, and returns its directory and the `PATH` to run it with.
pub(crate) fn maturin(project: &Project) -> Result<(PathBuf, OsString)> {
    let path = search_path(project)?;
    apt::install(&path, MATURIN.missing_packages(project))?;
    Ok((MATURIN.ensure(project, &path)?, path))
}

/// Returns the path of cargo-deny. If it is missing, it comes from conda-forge, or without micromamba from source.
pub(crate) fn cargo_deny(project: &Project) -> Result<PathBuf> {
    let path = search_path(project)?;
    if conda::is_available(&path) {
        conda::ensure(project, &path, &[conda::CARGO_DENY])?;
    }
    let (program, version) = conda::CARGO_DENY;
    match process::find(program, Some(&path)) {
        Some(found) => Ok(found),
        None => installed::cargo_plugin(project, "deny", version, &[]),
    }
}

/// Returns the search path for tools: the project's tools, the user's `PATH`, cargo's `bin` directory, which is not
/// on every `PATH`, the programs from conda-forge, and the unpacked VictoriaMetrics.
fn search_path(project: &Project) -> Result<OsString> {
    let tools = project.tools();
    let mut folders = vec![tools.join("bin"), tools.join("node_modules").join(".bin")];
    folders.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    folders.push(installed::cargo_home()?.join("bin"));
    folders.extend(conda::directories(project));
    folders.push(tools.join(VICTORIA_METRICS).join("usr/bin"));
    env::join_paths(folders).context("a tool directory's name is not valid in PATH")
}

fn spawn_measured<'scope, T: Send + 'scope>(
    scope: &'scope thread::Scope<'scope, '_>,
    work: impl FnOnce() -> T + Send + 'scope,
) -> thread::ScopedJoinHandle<'scope, Measured<T>> {
    scope.spawn(|| cpu_time::measure(work))
}

/// Returns the result of a thread, adopts its CPU time, and propagates its panic.
fn join_thread<T>(handle: thread::ScopedJoinHandle<'_, Measured<T>>) -> T {
    handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).adopt()
}
