//! Installs Trunk, wasm-bindgen and cargo subcommands.
//!
//! A suitable version of Trunk or wasm-bindgen on `PATH` is reused. Otherwise the official archive is
//! downloaded. If that fails, Trunk comes from conda-forge, and as a last resort `cargo install` builds the tool from source.

use super::{archives::Archive, conda};
use crate::{process, project::Project};
use anyhow::{Context, Result, bail, ensure};
use std::{
    env,
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
};

const TRUNK_VERSION: &str = conda::TRUNK.1;

/// This tool reads rustdoc's JSON output, so a newer Rust toolchain may need a newer version.
const SEMVER_CHECKS_VERSION: &str = "0.52.0";

/// The version of cargo-deb, which builds the Debian package.
const CARGO_DEB_VERSION: &str = "3.8.0";

/// The major and minor number of the oldest Trunk that supports `Trunk.toml` and `index.html`.
const TRUNK_MIN: [u64; 2] = [0, 21];

/// The environment variable that holds the URL of a GitHub mirror to download archives from.
const MIRROR: &str = "TOOLS_MIRROR";

/// A tool to install.
struct Tool<'a> {
    program: &'a str,
    version: &'a str,
    /// Arguments for `cargo install`.
    package: &'a [&'a str],
    /// The installation root. The program is placed in its `bin` directory.
    root: &'a Path,
}

/// Installs Trunk unless a suitable version is on `path`.
pub(super) fn trunk(project: &Project, path: &OsStr) -> Result<()> {
    let found = version(path, "trunk");
    if found.as_deref().is_some_and(is_suitable_trunk) {
        return Ok(());
    }
    let tool = Tool {
        program: "trunk",
        version: TRUNK_VERSION,
        package: &["trunk", "--version", TRUNK_VERSION, "--locked", "--no-default-features"],
        root: &root(project, found.is_some())?,
    };
    if tool.download(project) {
        return Ok(());
    }
    // The user's version would precede that of conda-forge on `path`.
    if found.is_none() && conda::is_available(path) {
        match conda::ensure(project, path, &[conda::TRUNK]) {
            Ok(()) => return Ok(()),
            Err(why) => eprintln!("  {why:#}"),
        }
    }
    tool.build(project)
}

/// Returns `true` if the output of `trunk --version` names [`TRUNK_MIN`] or a newer release.
fn is_suitable_trunk(output: &str) -> bool {
    let numbers: Vec<_> = output.trim_start_matches("trunk ").split('.').map(str::parse::<u64>).collect();
    let [Ok(major), Ok(minor), ..] = numbers[..] else { return false };
    [major, minor] >= TRUNK_MIN
}

/// Installs wasm-bindgen unless the exact version in the lock file is on `path`.
pub(super) fn bindgen(project: &Project, path: &OsStr) -> Result<()> {
    let wanted = bindgen_version(&project.root().join("Cargo.lock"))?;
    let found = version(path, "wasm-bindgen");
    if found.as_deref() == Some(&format!("wasm-bindgen {wanted}")) {
        return Ok(());
    }
    let tool = Tool {
        program: "wasm-bindgen",
        version: &wanted,
        // Without `--locked`, because the tool's lock file lists a version that was removed from the index.
        package: &["wasm-bindgen-cli", "--version", &wanted, "--no-default-features", "--bin=wasm-bindgen"],
        root: &root(project, found.is_some())?,
    };
    if tool.download(project) { Ok(()) } else { tool.build(project) }
}

/// Installs cargo-semver-checks if necessary and returns its path. Only `cargo xtask released` needs it.
pub(crate) fn api_checker(project: &Project) -> Result<PathBuf> {
    cargo_plugin(project, "semver-checks", SEMVER_CHECKS_VERSION, &[])
}

/// Installs cargo-deb if necessary and returns its path. Only `cargo xtask dist` needs it.
pub(crate) fn cargo_deb(project: &Project) -> Result<PathBuf> {
    // The default features compile a C library for xz compression.
    cargo_plugin(project, "deb", CARGO_DEB_VERSION, &["--no-default-features", "--features", "gzip"])
}

/// Builds the cargo subcommand `name` into the project's tools directory unless `version` is already there,
/// and returns its path. `options` are passed to `cargo install`.
pub(super) fn cargo_plugin(
    project: &Project,
    name: &str,
    version: &str,
    options: &[&str],
) -> Result<PathBuf> {
    let program = &format!("cargo-{name}");
    let root = project.tools();
    let installed = root.join("bin").join(format!("{program}{}", env::consts::EXE_SUFFIX));
    if process::stdout_of(&installed, &[name, "--version"]) != Some(format!("{program} {version}")) {
        let package = &[&[program, "--version", version, "--locked"], options].concat();
        let tool = Tool { program, version, package, root: &root };
        tool.build(project)?;
    }
    Ok(installed)
}

/// Returns the installation root. That is the user's cargo home, which other checkouts share, unless the user
/// has another version of the tool. In that case it is the project's tools directory.
fn root(project: &Project, other_version_in_use: bool) -> Result<PathBuf> {
    if other_version_in_use { Ok(project.tools()) } else { cargo_home() }
}

pub(super) fn cargo_home() -> Result<PathBuf> {
    env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| env::home_dir().map(|home| home.join(".cargo")))
        .context("neither CARGO_HOME nor a home directory is set")
}

impl Tool<'_> {
    /// Installs the program from its official archive. If that fails, prints the reason and returns `false`.
    fn download(&self, project: &Project) -> bool {
        let name = format!("{} {}", self.program, self.version);
        eprintln!("  downloading {name}");
        let server = env::var(MIRROR).unwrap_or_else(|_| "https://github.com".to_owned());
        let folder = project.tools().join(format!("archive-{}", self.program));
        let fetched = Archive::find(self.program, self.version, &server)
            .and_then(|archive| self.install_from_archive(&archive, &folder));
        // A failed cleanup only wastes disk space.
        let _ = fs::remove_dir_all(&folder);
        let Err(why) = fetched else { return true };
        eprintln!("  failed to install {name} from its archive: {why:#}");
        false
    }

    /// Installs the program from an archive, which is downloaded to `folder`.
    fn install_from_archive(&self, archive: &Archive, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        let program = archive.fetch(self.program, folder)?;
        let expected = format!("{} {}", self.program, self.version);
        let said = process::stdout_of(&program, &["--version"]);
        ensure!(said == Some(expected), "the program in the archive does not run or has the wrong version");
        let bin = self.root.join("bin");
        fs::create_dir_all(&bin)?;
        let file = program.file_name().context("a program has a name")?;
        // Copy and then rename: the source may be on another file system, and a partial copy must never be
        // visible.
        let partial = bin.join(format!("{}.partial", file.display()));
        fs::copy(&program, &partial).and_then(|_| fs::rename(&partial, bin.join(file)))?;
        Ok(())
    }

    /// Builds the tool with `cargo install`, without optimisation or debug information.
    fn build(&self, project: &Project) -> Result<()> {
        let build = project.tools().join(format!("build-{}", self.program));
        let mut command = project.cargo();
        command.args(["install", "--debug", "--force", "--target-dir"]).arg(&build);
        command.arg("--root").arg(self.root).args(self.package);
        command.env("CARGO_PROFILE_DEV_DEBUG", "0").env("CARGO_PROFILE_DEV_STRIP", "true");
        // The project's flags would only slow down this build.
        command.env_remove("RUSTFLAGS");
        process::run_step(&format!("building {} from source", self.program), &mut command)?;
        // The build directory takes about a gigabyte and is not used again. A failed cleanup only wastes disk
        // space.
        let _ = fs::remove_dir_all(&build);
        Ok(())
    }
}

fn version(path: &OsStr, name: &str) -> Option<String> {
    process::stdout_of(process::find(name, Some(path))?, &["--version"])
}

/// Returns the locked version of the wasm-bindgen crate. The command-line tool must have exactly that
/// version.
fn bindgen_version(lock: &Path) -> Result<String> {
    let text = fs::read_to_string(lock).with_context(|| format!("cannot read {}", lock.display()))?;
    let Some(version) = locked_version(&text, "wasm-bindgen") else {
        bail!("{} has no wasm-bindgen", lock.display());
    };
    Ok(version.to_owned())
}

fn locked_version<'a>(lock: &'a str, package: &str) -> Option<&'a str> {
    let name = format!("name = \"{package}\"");
    let mut lines = lock.lines().skip_while(|line| *line != name).skip(1);
    lines.next()?.strip_prefix("version = \"")?.strip_suffix('"')
}

#[cfg(all(test, unix))]
mod tests;
