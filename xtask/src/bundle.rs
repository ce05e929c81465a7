//! Builds the web bundle into `dist/` with Trunk, unless its inputs are unchanged.

use crate::{
    finish::{self, COMPRESSED},
    inputs, process,
    project::Project,
    tools::{self, Need, Tools},
};
use anyhow::{Context, Result, ensure};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Maximum size of the files that the Lab or Live needs before it is usable, in bytes after Brotli compression.
///
/// Much of the size is monomorphised code. To save space, `core` has its own sort and small maps
/// (`base::sort`, `base::ordered`), the JSON wire format is a feature that the dashboard does not enable, and
/// the simulator's presets are code instead of files.
const SECTION_BYTES_MAX: u64 = 950_000;

/// Maximum size of the module for Replay and the browser node.
///
/// This limit and the next two are 15 % above a measured size. They detect accidents, such as a large new dependency. If a
/// feature needs more, raise them instead of changing its design.
const JOBS_BYTES_MAX: u64 = 400_000;

/// Maximum size of the module for the demo.
const DEMO_BYTES_MAX: u64 = 645_000;

/// Maximum size of all files, which the binary embeds.
const TOTAL_BYTES_MAX: u64 = 2_560_000;

/// The packages that have WebAssembly binaries, and their cargo profiles.
const PACKAGES: [(&str, &str); 2] = [("rumormill-web", "wasm"), ("rumormill-demo", "wasm-demo")];

/// Builds only the dashboard.
pub(crate) fn run(project: &Project) -> Result<()> {
    build(project, &[Need::Bundle]).map(drop)
}

/// Installs the tools for `needs` and concurrently builds the dashboard.
pub(crate) fn build(project: &Project, needs: &[Need]) -> Result<Tools> {
    let tools = tools::ensure_while(project, needs, || precompile(project))?;
    ensure(project, &tools)?;
    Ok(tools)
}

/// Compiles the WebAssembly binaries before `trunk build` needs them. This requires only cargo, so it can run
/// while the other tools are being installed.
fn precompile(project: &Project) -> Result<()> {
    if is_up_to_date(project) {
        return Ok(());
    }
    for (package, profile) in PACKAGES {
        let mut command = project.cargo();
        command.args(["build", "--locked", "--package", package, "--bins"]);
        command.args(["--target", "wasm32-unknown-unknown", "--profile", profile]);
        remap_source_paths(&mut command);
        process::run_step("compiling the dashboard", &mut command)?;
    }
    Ok(())
}

/// Builds the bundle into `dist/` unless it is up to date. Concurrent commands are serialised by a file lock.
pub(crate) fn ensure(project: &Project, tools: &Tools) -> Result<()> {
    let with = tools.wasm_opt.as_deref().unwrap_or("no wasm-opt");
    fs::create_dir_all(project.tools())?;
    let lock = fs::File::create(project.tools().join("bundle.lock"))?;
    if lock.try_lock().is_err() {
        eprintln!("  bundle: waiting for another command that is building it");
        lock.lock().context("failed to lock the bundle")?;
    }
    // Hash the inputs before the build, so that a file that changes during the build makes the
    // result outdated.
    let inputs = inputs(project)?;
    if !is_fresh(project, &inputs, with) {
        let mut command = trunk(project, tools);
        command.args(["build", "--locked", "--release"]);
        remap_source_paths(&mut command);
        process::run_step("bundling the dashboard", &mut command)?;
        fs::write(stamp_file(project), stamp_content(project, &inputs, with)?)
            .context("failed to write the bundle's stamp file")?;
    }
    for Part { name, bytes, .. } in parts(&project.dist())? {
        eprintln!("  bundle: {} KB with brotli for {name}", bytes / 1_000);
    }
    Ok(())
}

/// Strips machine-specific directories from the source paths that panic messages embed. The paths of the workspace's own
/// sources are already relative. The flags do not depend on the clone's location, so that clones can share compiled packages.
fn remap_source_paths(command: &mut Command) {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(env::home_dir()?.join(".cargo")));
    // Cargo keeps one source directory for each registry, named after the registry's host.
    let registries = home.and_then(|home| fs::read_dir(home.join("registry/src")).ok());
    let registries = registries.into_iter().flatten().filter_map(|entry| Some(entry.ok()?.path()));
    let folders = registries.map(|folder| format!("{}/", folder.display()));
    // `RUSTFLAGS` separates flags with spaces and has no escape syntax, so directories with spaces are
    // not remapped.
    let flags =
        folders.filter(|folder| !folder.contains(' ')).map(|folder| format!("--remap-path-prefix={folder}="));
    let flags: Vec<String> = flags.collect();
    command.env("CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUSTFLAGS", flags.join(" "));
}

/// Returns a Trunk command that runs in the workspace root.
pub(crate) fn trunk(project: &Project, tools: &Tools) -> Command {
    let mut command = Command::new("trunk");
    tools.add_to_path(&mut command);
    // This version of Trunk rejects the conventional `NO_COLOR=1` as an invalid flag value.
    command.current_dir(project.root()).env_remove("NO_COLOR");
    command
}

/// Returns `true` if `dist/` was built from the current sources.
pub(crate) fn is_up_to_date(project: &Project) -> bool {
    inputs(project).is_ok_and(|inputs| is_fresh(project, &inputs, ""))
}

/// Returns `true` if `dist/` was built from `inputs` with the wasm-opt version `with`. An empty `with`
/// matches any version.
fn is_fresh(project: &Project, inputs: &str, with: &str) -> bool {
    let Ok(noted) = fs::read_to_string(stamp_file(project)) else {
        return false;
    };
    let with = if with.is_empty() { noted.lines().last().unwrap_or_default() } else { with };
    stamp_content(project, inputs, with).is_ok_and(|now| now == noted)
}

fn stamp_file(project: &Project) -> PathBuf {
    project.tools().join("bundle.stamp")
}

/// Returns a fingerprint of the current inputs and compiler.
fn inputs(project: &Project) -> Result<String> {
    let compiler = process::stdout_of("rustc", &["--version"]).unwrap_or_default();
    Ok(inputs::fingerprint(project.root())? + &compiler)
}

/// Returns the content of the stamp file, which records how `dist/` was built. It changes with the sources, and if
/// another program modifies `dist/`.
fn stamp_content(project: &Project, inputs: &str, with: &str) -> Result<String> {
    let outputs = inputs::digest(&project.dist(), project.root())?;
    Ok(format!("{inputs}\n{outputs}\n{with}"))
}

/// Prints the size of each file, and fails if a total exceeds its limit.
pub(crate) fn check_size(project: &Project) -> Result<()> {
    for path in finish::files(&project.dist())? {
        eprintln!("  {:>9} bytes with brotli  {}", sent_bytes(&path)?, path.display());
    }
    for Part { name, bytes, bytes_max } in parts(&project.dist())? {
        ensure!(bytes <= bytes_max, "{name} takes {bytes} bytes with brotli; the limit is {bytes_max}");
    }
    Ok(())
}

/// A set of files that has a size limit.
struct Part {
    name: &'static str,
    /// The number of bytes that a server with Brotli support sends.
    bytes: u64,
    bytes_max: u64,
}

/// Measures the parts of the dashboard. The Lab and Live each include the shell: all files that belong to no other module.
fn parts(dist: &Path) -> Result<[Part; 5]> {
    let mut modules = [0; finish::ON_DEMAND.len()];
    let mut shell = 0;
    for path in finish::files(dist)? {
        match finish::ON_DEMAND.iter().position(|module| finish::belongs_to(&path, module)) {
            Some(index) => modules[index] += sent_bytes(&path)?,
            None => shell += sent_bytes(&path)?,
        }
    }
    let [lab, live, jobs, demo] = modules;
    let total = shell + lab + live + jobs + demo;
    Ok([
        Part { name: "the Lab", bytes: shell + lab, bytes_max: SECTION_BYTES_MAX },
        Part { name: "Live", bytes: shell + live, bytes_max: SECTION_BYTES_MAX },
        Part { name: "Replay and the browser node", bytes: jobs, bytes_max: JOBS_BYTES_MAX },
        Part { name: "the demo", bytes: demo, bytes_max: DEMO_BYTES_MAX },
        Part { name: "the whole dashboard", bytes: total, bytes_max: TOTAL_BYTES_MAX },
    ])
}

fn sent_bytes(path: &Path) -> Result<u64> {
    let sent = fs::metadata(finish::with_suffix(path, COMPRESSED[0])).or_else(|_| fs::metadata(path));
    Ok(sent.with_context(|| format!("cannot read {}", path.display()))?.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_counts_towards_both_sections_and_once_towards_the_total() {
        let folder = env::temp_dir().join(format!("rumormill-xtask-parts-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        for (name, bytes) in [
            ("rumormill-lab.js", 1),
            ("lab-1f_bg.wasm", 99),
            ("lab-1f_bg.wasm.br", 20),
            ("live-1f.js", 300),
            ("jobs-worker-1f.js", 4_000),
            ("demo-1f.js", 50_000),
        ] {
            fs::write(folder.join(name), vec![0; bytes]).unwrap();
        }
        assert_eq!(parts(&folder).unwrap().map(|part| part.bytes), [21, 301, 4_000, 50_000, 54_321]);
        fs::remove_dir_all(&folder).unwrap();
    }
}
