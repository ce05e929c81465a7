//! Builds the web bundle with Trunk, unless its inputs are unchanged.

use crate::{
    bundle_size, finish, inputs, process,
    project::Project,
    tools::{self, Need, Tools},
};
use anyhow::{Context, Result};
use std::{env, fs, path::PathBuf, process::Command};

/// The packages that have WebAssembly binaries, and their cargo profiles in a release build.
const PACKAGES: [(&str, &str); 2] = [("rumormill-web", "wasm"), ("rumormill-demo", "wasm-demo")];

const QUICK_PROFILE: &str = "wasm-quick";

/// A kind of bundle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Build {
    /// The bundle that users get, in `dist/`.
    Release,
    /// A larger bundle for tests, without LTO and wasm-opt, and with light compression.
    Quick,
}

impl Build {
    pub(crate) fn directory(self, project: &Project) -> PathBuf {
        match self {
            Self::Release => project.dist(),
            Self::Quick => project.target().join("dashboard-quick"),
        }
    }

    fn stamp_file(self, project: &Project) -> PathBuf {
        match self {
            Self::Release => project.tools().join("bundle.stamp"),
            Self::Quick => project.tools().join("bundle.quick.stamp"),
        }
    }
}

/// Builds only the dashboard, into `dist/`.
pub(crate) fn run(project: &Project) -> Result<()> {
    build(project, Build::Release, &[])?;
    bundle_size::print(&project.dist())
}

/// Builds the dashboard, and concurrently installs its tools and those for `other_needs`.
pub(crate) fn build(project: &Project, build: Build, other_needs: &[Need]) -> Result<Tools> {
    let mut needs = other_needs.to_vec();
    needs.push(Need::Bundle);
    if build == Build::Release {
        needs.push(Need::Optimizer);
    }
    let tools = tools::ensure_while(project, &needs, || precompile(project, build))?;
    ensure(project, build, &tools)?;
    Ok(tools)
}

/// Compiles the WebAssembly binaries before `trunk build` needs them. This requires only cargo, so it can run
/// while the other tools are being installed.
fn precompile(project: &Project, build: Build) -> Result<()> {
    if is_up_to_date(project, build) {
        return Ok(());
    }
    for (package, release_profile) in PACKAGES {
        let profile = if build == Build::Release { release_profile } else { QUICK_PROFILE };
        let mut command = project.cargo();
        command.args(["build", "--locked", "--package", package, "--bins"]);
        command.args(["--target", "wasm32-unknown-unknown", "--profile", profile]);
        remap_source_paths(&mut command);
        process::run_step("compiling the dashboard", &mut command)?;
    }
    Ok(())
}

/// Builds the bundle unless it is up to date. Concurrent commands are serialised by a file lock.
fn ensure(project: &Project, build: Build, tools: &Tools) -> Result<()> {
    let with = tools.wasm_opt.as_deref().unwrap_or("no wasm-opt from npm");
    fs::create_dir_all(project.tools())?;
    let lock = fs::File::create(project.tools().join("bundle.lock"))?;
    if lock.try_lock().is_err() {
        eprintln!("  bundle: waiting for another command that is building it");
        lock.lock().context("failed to lock the bundle")?;
    }
    // Hash the inputs before the build, so that a file that changes during the build makes the
    // result outdated.
    let inputs = inputs(project)?;
    if is_fresh(project, build, &inputs, with) {
        return Ok(());
    }
    let mut command = trunk(project, tools);
    command.args(["build", "--locked", "--dist"]).arg(build.directory(project));
    match build {
        Build::Release => command.arg("--release"),
        Build::Quick => command.args(["--cargo-profile", QUICK_PROFILE]).env(finish::QUICK_BUILD, "1"),
    };
    remap_source_paths(&mut command);
    process::run_step("bundling the dashboard", &mut command)?;
    // Since 0.22, Trunk leaves this file, which would be distributed with the dashboard. Earlier versions have none.
    let _ = fs::remove_file(build.directory(project).join(".trunk-lock"));
    fs::write(build.stamp_file(project), stamp_content(project, build, &inputs, with)?)
        .context("failed to write the bundle's stamp file")
}

/// Strips machine-specific directories from the source paths that panic messages embed. The paths of the workspace's own
/// sources are already relative. The flags do not depend on the clone's location, so that clones can share compiled packages.
fn remap_source_paths(command: &mut Command) {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(env::home_dir()?.join(".cargo")));
    // Cargo keeps one source directory for each registry, named after the registry's host.
    let registries = home.and_then(|home| fs::read_dir(home.join("registry/src")).ok());
    let registries = registries.into_iter().flatten().filter_map(|entry| Some(entry.ok()?.path()));
    let mappings =
        registries.map(|folder| format!("{}/=", folder.display())).chain(standard_library_mapping());
    // `RUSTFLAGS` separates flags with spaces and has no escape syntax, so directories with spaces are
    // not remapped.
    let flags = mappings
        .filter(|mapping| !mapping.contains(' '))
        .map(|mapping| format!("--remap-path-prefix={mapping}"));
    let flags: Vec<String> = flags.collect();
    command.env("CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS", flags.join(" "));
}

/// If the component `rust-src` is installed, the compiler embeds its paths. This mapping gives those of a toolchain without it.
fn standard_library_mapping() -> Option<String> {
    let sysroot = process::stdout_of("rustc", &["--print", "sysroot"])?;
    let version = process::stdout_of("rustc", &["--version", "--verbose"])?;
    let commit = version.lines().find_map(|line| line.strip_prefix("commit-hash: "))?;
    Some(format!("{}=/rustc/{commit}", PathBuf::from(sysroot).join("lib/rustlib/src/rust").display()))
}

/// Returns a Trunk command that runs in the workspace root.
pub(crate) fn trunk(project: &Project, tools: &Tools) -> Command {
    let mut command = Command::new("trunk");
    tools.add_to_path(&mut command);
    // This version of Trunk rejects the conventional `NO_COLOR=1` as an invalid flag value.
    command.current_dir(project.root()).env_remove("NO_COLOR");
    command
}

/// Returns `true` if the bundle was built from the current sources.
pub(crate) fn is_up_to_date(project: &Project, build: Build) -> bool {
    inputs(project).is_ok_and(|inputs| is_fresh(project, build, &inputs, ""))
}

/// Returns `true` if the bundle was built from `inputs` with the wasm-opt version `with`. An empty `with`
/// matches any version.
fn is_fresh(project: &Project, build: Build, inputs: &str, with: &str) -> bool {
    let Ok(noted) = fs::read_to_string(build.stamp_file(project)) else {
        return false;
    };
    let with = if with.is_empty() { noted.lines().last().unwrap_or_default() } else { with };
    stamp_content(project, build, inputs, with).is_ok_and(|now| now == noted)
}

/// Returns a fingerprint of the current inputs and compiler.
fn inputs(project: &Project) -> Result<String> {
    let compiler = process::stdout_of("rustc", &["--version"]).unwrap_or_default();
    Ok(inputs::fingerprint(project.root())? + &compiler)
}

/// Returns the content of the stamp file, which records how the bundle was built. It changes with the sources, and if
/// another program modifies the bundle.
fn stamp_content(project: &Project, build: Build, inputs: &str, with: &str) -> Result<String> {
    let directory = build.directory(project);
    let outputs = inputs::digest(&directory, &directory)?;
    Ok(format!("{inputs}\n{outputs}\n{with}"))
}
