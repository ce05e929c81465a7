//! `cargo xtask released`: checks the working tree for compatibility with the releases.
//!
//! The tests of the stored files cover every release. The other checks compare with the latest, whose sources are extracted from
//! the git history into `target/released/`: mixed-version clusters and commands, the release's examples, and cargo-semver-checks.
//!
//! All builds except those of cargo-semver-checks share the project's build directory, so third-party dependencies are
//! compiled only once. Cargo identifies a workspace package by its name, relative path and version. Every source tree that
//! is built there must therefore have a version of its own.

mod breaks;
mod inline;

use crate::{
    args::Part, checks::Checks, finish, groups, process, programs, project::Project, testkit, tools,
};
use anyhow::{Context, Result, ensure};
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

/// A published version.
struct Release {
    version: &'static str,
    commit: &'static str,
}

const LATEST: Release = Release { version: "0.8.0", commit: "647325bce9cbf89b386e8fabc2c4039a57cfe3a1" };

/// The workspace version of the working tree.
const CURRENT: &str = env!("CARGO_PKG_VERSION");

/// The packages that have a public Rust API, and their directories.
const LIBRARIES: [(&str, &str); 6] = [
    ("core", "core"),
    ("disk", "crates/disk"),
    ("api", "crates/api"),
    ("sim", "crates/sim"),
    ("replica", "crates/replica"),
    ("node", "node"),
];

/// Number of concurrent tests of the stored files. Most of them start a node.
const STORED_FILE_THREADS: usize = 4;

/// The exit status with which cargo-semver-checks reports breaking changes.
const BREAKS_FOUND: i32 = 100;

/// Runs the checks. A failed check does not prevent the others from running.
pub(crate) fn run(project: &Project, parts: &[Part]) -> Result<()> {
    ensure!(
        LATEST.version != CURRENT,
        "version {CURRENT} is already released; increase the workspace version in Cargo.toml"
    );
    let checks = Checks::default();
    // Both threads read these sources, so they must be complete first.
    LATEST.extract(project)?;
    thread::scope(|scope| {
        if parts.contains(&Part::Api) {
            // These checks use the time in which the clusters wait for timers.
            scope.spawn(|| {
                process::lower_priority(5);
                check_libraries(project, &checks);
            });
        }
        if parts.contains(&Part::Files) {
            checks.run("interface lists, stored files", || check_fixtures(project, &checks));
        }
        if parts.contains(&Part::Binary)
            && let Some(binary) = checks.run("released binary", || LATEST.binary(project))
        {
            checks.run("mixed clusters", || check_mixed_versions(project, &binary));
            checks.run("released relay", || check_relay(project, &checks, &binary));
        }
    });
    checks.finish()
}

/// Runs the tests that read `tests/released/`, in the build that `verify` uses. Their names contain `released`.
fn check_fixtures(project: &Project, checks: &Checks) -> Result<()> {
    let mut programs = programs::build_default(project)?;
    programs.extend(programs::build_others(project)?);
    let mut commands = Vec::new();
    for program in programs {
        let mut command = program.command();
        command.args(["released", "--include-ignored"]);
        commands.push(command);
    }
    groups::run_each(checks, commands, STORED_FILE_THREADS)
}

/// Checks the examples and the Rust API of the latest release against the current libraries.
fn check_libraries(project: &Project, checks: &Checks) {
    let source = LATEST.source(project);
    let Some(copy) = checks.run("working copy", || copy_project(project)) else {
        return;
    };
    checks.run("Rust API", || check_rust_api(project, &source, &copy));
    checks.run("released examples", || check_examples(project, &source, &copy));
}

impl Release {
    fn source(&self, project: &Project) -> PathBuf {
        directory(project).join(self.version).join("source")
    }

    /// Extracts the sources of the release to [`Self::source`].
    fn extract(&self, project: &Project) -> Result<()> {
        let to = self.source(project);
        fs::create_dir_all(&to)?;
        let mut git = Command::new("git");
        git.args(["archive", self.commit]).current_dir(project.root());
        let mut git = git.stdout(Stdio::piped()).spawn().context("failed to start git")?;
        let files = git.stdout.take().expect("stdout is piped");
        let mut tar = Command::new("tar");
        let extracted = tar.arg("-xC").arg(&to).stdin(files).status().context("failed to start tar")?;
        ensure!(
            git.wait()?.success() && extracted.success(),
            "failed to extract release {}; if this is a shallow clone, run `git fetch --unshallow`",
            self.version
        );
        Ok(())
    }

    /// Returns the path of the release's `rumormill` binary. It is built only once for each commit, because a newer compiler or
    /// another profile does not change its behaviour.
    fn binary(&self, project: &Project) -> Result<PathBuf> {
        let cached =
            directory(project).join("binaries").join(self.commit).join(format!("rumormill{EXE_SUFFIX}"));
        if !cached.is_file() {
            let built = self.build(project)?;
            fs::create_dir_all(cached.parent().expect("the path has a parent"))?;
            // An interrupted copy must not pass for a binary.
            let partial = cached.with_extension("partial");
            fs::copy(built, &partial)?;
            fs::rename(partial, &cached)?;
        }
        Ok(cached)
    }

    /// Builds the release's `rumormill` binary without optimisation and returns its path.
    fn build(&self, project: &Project) -> Result<PathBuf> {
        let source = self.source(project);
        let target = directory(project).join(self.version).join("target");
        let mut cargo = cargo_with_shared_build(project, &source, &target)?;
        // With `--workspace` and an example, dependencies get the same features as in the build of `testkit`.
        cargo.args(["build", "--locked", "--workspace", "--bin", "rumormill", "--example", "shared_config"]);
        // Dependencies are reused only if their profile is the same as in the project's own builds.
        let profile = source.with_file_name("profile.toml");
        fs::write(&profile, dev_profile(&fs::read_to_string(project.root().join("Cargo.toml"))?))?;
        cargo.arg("--config").arg(profile);
        cargo.args(["--config", "profile.dev.incremental=false"]);
        process::run_step(&format!("compiling rumormill {}", self.version), &mut cargo)?;
        let binary = target.join("debug").join(format!("rumormill{EXE_SUFFIX}"));
        let reported = process::stdout_of(&binary, &["--version"]).unwrap_or_default();
        ensure!(
            reported.split_whitespace().nth(1) == Some(self.version),
            "the binary built for {} reports `{reported}`; run `cargo clean` and retry",
            self.version
        );
        Ok(binary)
    }
}

/// Returns the root manifest for the copy of the project, which gets a version of its own (see the module documentation).
fn manifest_of_copy(manifest: &str) -> Result<String> {
    let version = format!("\nversion = \"{CURRENT}");
    ensure!(manifest.contains(&version), "Cargo.toml does not set the workspace version to {CURRENT}");
    Ok(manifest.replacen(&version, &format!("{version}+copy"), 1))
}

/// Returns the `[profile.dev]` tables of a manifest, which are also valid in a cargo configuration file.
fn dev_profile(manifest: &str) -> String {
    let tables = manifest.split("\n[").filter(|table| table.starts_with("profile.dev"));
    tables.map(|table| format!("[{table}\n")).collect()
}

fn directory(project: &Project) -> PathBuf {
    project.target().join("released")
}

/// Returns a cargo command for the workspace in `root`. It keeps intermediate artifacts in the project's build directory and
/// puts final artifacts in `target`, so that it never replaces the project's own binary.
fn cargo_with_shared_build(project: &Project, root: &Path, target: &Path) -> Result<Command> {
    let metadata = project.metadata()?;
    let shared = metadata["build_directory"].as_str().context("cargo metadata has no build directory")?;
    let mut cargo = project.cargo();
    cargo.current_dir(root).env("CARGO_BUILD_BUILD_DIR", shared).env("CARGO_TARGET_DIR", target);
    Ok(cargo)
}

/// Runs `testkit versions` with the released binary and the current one.
fn check_mixed_versions(project: &Project, released: &Path) -> Result<()> {
    // The check of deployments needs OpenSSL and the configuration of nginx.
    tools::ensure(project, &[tools::Need::System])?;
    programs::build_binary(project)?;
    let current = programs::binary_path(project);
    let mut testkit = testkit::debug_build(project)?;
    // No process may fall back to the user's directories.
    for variable in ["HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"] {
        testkit.env(variable, directory(project).join("home"));
    }
    process::run(testkit.arg("versions").arg(released).arg(current))
}

/// Runs the test in which the released binary relays an application's own type.
fn check_relay(project: &Project, checks: &Checks, released: &Path) -> Result<()> {
    let mut command = programs::plain_command(project);
    command.args(["--test=node", "library::shared::set_converges_through_a_relay"]);
    command.env("TEST_RELAY_BINARY", released);
    groups::run_each(checks, [command], 1)
}

/// Copies the working tree for the comparison, and returns the directory of the copy.
fn copy_project(project: &Project) -> Result<PathBuf> {
    let copy = directory(project).join("copy");
    let list = ["ls-files", "--cached", "--others", "--exclude-standard"];
    let root = project.root().to_str().context("the project's path is not valid UTF-8")?;
    let files =
        process::stdout_of("git", &[&["-C", root][..], &list].concat()).context("git ls-files failed")?;
    let mut contents = BTreeMap::new();
    for file in files.lines() {
        // Git also lists tracked files that have been deleted.
        let Ok(mut bytes) = fs::read(project.root().join(file)) else { continue };
        if file == "Cargo.toml" {
            bytes = manifest_of_copy(str::from_utf8(&bytes)?)?.into_bytes();
        }
        contents.insert(file.to_owned(), bytes);
    }
    inline::inline_reexports(&mut contents)?;
    let mut written = HashSet::new();
    for (file, bytes) in contents {
        write_if_changed(&copy.join(&file), &bytes)?;
        written.insert(copy.join(file));
    }
    // A module that has been moved would otherwise exist twice.
    for stale in finish::all_files(&copy)?.into_iter().filter(|file| !written.contains(file)) {
        fs::remove_file(&stale).with_context(|| format!("failed to remove {}", stale.display()))?;
    }
    Ok(copy)
}

/// Writes a file unless it already has this content. Cargo recompiles a file whenever its modification time changes.
fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<()> {
    if fs::read(path).ok().as_deref() != Some(bytes) {
        fs::create_dir_all(path.parent().context("the path has no parent directory")?)?;
        fs::write(path, bytes).with_context(|| format!("failed to write {}", path.display()))?;
    }
    Ok(())
}

/// Type-checks the release's examples against the current libraries, by writing them over those in `copy`.
fn check_examples(project: &Project, source: &Path, copy: &Path) -> Result<()> {
    for (_, directory) in LIBRARIES {
        let examples = source.join(directory).join("examples");
        if !examples.is_dir() {
            continue;
        }
        for file in finish::all_files(&examples)? {
            write_if_changed(
                &copy.join(directory).join("examples").join(file.strip_prefix(&examples)?),
                &fs::read(&file)?,
            )?;
        }
    }
    let mut cargo = cargo_with_shared_build(project, copy, &directory(project).join("copy-target"))?;
    // Not `--locked`: cargo has to record the version of the copy in the lock file.
    cargo.args(["check", "--workspace", "--examples", "--keep-going", "--message-format=json"]);
    let output = cargo.stderr(Stdio::inherit()).output().context("failed to start cargo")?;
    let found = breaks::in_examples(str::from_utf8(&output.stdout)?)?;
    ensure!(output.status.success() || !found.is_empty(), "failed to check the examples");
    breaks::check(project, &[breaks::EXAMPLES], &found)
}

/// Compares the public API of the libraries in `copy` with that of the release in `source`.
fn check_rust_api(project: &Project, source: &Path, copy: &Path) -> Result<()> {
    let program = tools::api_checker(project)?;
    let baseline = api_baseline(source)?;
    // By default, cargo-semver-checks compiles all dependencies again for each library and version, so give
    // it one shared target directory. All versions of a library then write their rustdoc JSON to the same
    // file, so the files of earlier runs must be removed.
    let target = directory(project).join("semver");
    if target.join("doc").exists() {
        fs::remove_dir_all(target.join("doc"))?;
    }
    let mut found = BTreeSet::new();
    // The tool's report does not name the package, so each has its own run.
    for (library, _) in LIBRARIES {
        let mut tool = Command::new(&program);
        // Without `--release-type`, a new minor version before 1.0 would be allowed to break anything.
        tool.current_dir(copy).args(["semver-checks", "--release-type", "patch", "--color", "never"]);
        tool.args(["--package", &format!("rumormill-{library}")]);
        // Use the default features. With all features, the node would need a built dashboard.
        tool.args(["--default-features", "--baseline-root"]).arg(&baseline);
        tool.env("CARGO_TARGET_DIR", &target);
        let output = tool.stderr(Stdio::inherit()).output().context("failed to start cargo-semver-checks")?;
        let report = String::from_utf8(output.stdout)?;
        print!("{report}");
        let in_library = breaks::in_api_report(library, &report);
        let expected_code = if in_library.is_empty() { 0 } else { BREAKS_FOUND };
        ensure!(
            output.status.code() == Some(expected_code),
            "failed to compare the API of {library} ({})",
            output.status
        );
        found.extend(in_library);
    }
    breaks::check(project, &LIBRARIES.map(|(library, _)| library), &found)
}

/// Returns the sources from which the API of the release in `source` is read. They are a copy with an inlined agent.
fn api_baseline(source: &Path) -> Result<PathBuf> {
    let mut contents = BTreeMap::new();
    for file in finish::all_files(source)? {
        let name = file.strip_prefix(source)?.to_string_lossy().replace('\\', "/");
        contents.insert(name, fs::read(&file)?);
    }
    inline::inline_reexports(&mut contents)?;
    let baseline = source.with_file_name("baseline");
    for (file, bytes) in contents {
        write_if_changed(&baseline.join(file), &bytes)?;
    }
    Ok(baseline)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = include_str!("../../Cargo.toml");

    #[test]
    fn copy_has_its_own_version() {
        let manifest = manifest_of_copy(MANIFEST).unwrap();
        assert!(manifest.contains(&format!("[workspace.package]\nversion = \"{CURRENT}+copy\"\n")));
    }
}
