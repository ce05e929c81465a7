//! Installs Debian packages when running as root on Debian. Elsewhere this does nothing, and the caller
//! reports which program is missing.

use crate::process;
use anyhow::{Context, Result};
use std::{ffi::OsStr, fs, path::Path, process::Command};

/// Installs `packages` if the system is Debian and the user is root.
pub(super) fn install(path: &OsStr, packages: &[&str]) -> Result<()> {
    if packages.is_empty() || !is_debian() || !is_root() {
        return Ok(());
    }
    let Some(apt) = process::find("apt-get", Some(path)) else {
        return Ok(());
    };
    update()?;
    let mut command = Command::new(apt);
    command.args(["install", "--yes", "--no-install-recommends"]).args(packages);
    command.env("DEBIAN_FRONTEND", "noninteractive");
    process::run_step(&format!("installing {}", packages.join(", ")), &mut command)
}

/// Replaces `directory` with the files of `package`, and installs only the libraries that it depends on. Like
/// [`install`], this needs root on Debian.
pub(super) fn unpack(path: &OsStr, package: &str, directory: &Path) -> Result<()> {
    if !is_debian() || !is_root() {
        return Ok(());
    }
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    update()?;
    process::run_step(
        &format!("downloading {package}"),
        Command::new("apt-get").args(["download", package]).current_dir(directory),
    )?;
    let archive = fs::read_dir(directory)?.next().context("apt-get downloaded no file")??.path();
    process::run(Command::new("dpkg-deb").arg("--extract").arg(&archive).arg(directory))?;

    let dependencies = process::stdout_of("dpkg-deb", &["--field", &archive.to_string_lossy(), "Depends"])
        .with_context(|| format!("failed to read the dependencies of {package}"))?;
    let names = dependencies.split(',').filter_map(|dependency| dependency.split_whitespace().next());
    let libraries: Vec<&str> = names.filter(|name| name.starts_with("lib") && !is_installed(name)).collect();
    install(path, &libraries)
}

fn update() -> Result<()> {
    process::run_step("updating the package lists", Command::new("apt-get").arg("update"))
}

fn is_installed(package: &str) -> bool {
    process::stdout_of("dpkg-query", &["--show", "--showformat=${db:Status-Status}", package])
        .is_some_and(|status| status == "installed")
}

/// Returns `true` on Debian itself. Ubuntu is excluded because its `chromium` package only installs a snap.
fn is_debian() -> bool {
    fs::read_to_string("/etc/os-release").is_ok_and(|text| text.lines().any(|line| line == "ID=debian"))
}

fn is_root() -> bool {
    process::stdout_of("id", &["-u"]).is_some_and(|user| user == "0")
}
