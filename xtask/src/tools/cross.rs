//! Installs the cross-compilers and emulators of `cargo xtask platforms`.

use super::apt;
use crate::{process, project::Project};
use anyhow::{Result, ensure};
use std::{
    env,
    ffi::OsStr,
    path::{Path, PathBuf},
};

/// Programs, and the Debian packages that provide them.
const PROGRAMS: [(&str, &[&str]); 6] = [
    ("x86_64-w64-mingw32-gcc", &["gcc-mingw-w64-x86-64-win32"]),
    ("aarch64-linux-gnu-gcc", &["gcc-aarch64-linux-gnu"]),
    ("arm-linux-gnueabihf-gcc", &["gcc-arm-linux-gnueabihf"]),
    ("wine", &["wine", "wine64"]),
    ("qemu-arm", &["qemu-user"]),
    ("ip", &["iproute2"]),
];

/// The C libraries of the ARM targets, and their Debian packages.
const LIBRARIES: [(&str, &str); 2] = [
    ("/usr/aarch64-linux-gnu/lib/libc.so", "libc6-dev-arm64-cross"),
    ("/usr/arm-linux-gnueabihf/lib/libc.so", "libc6-dev-armhf-cross"),
];

/// Installs the missing packages. If that is not possible, the error lists them.
pub(crate) fn ensure() -> Result<()> {
    let path = env::var_os("PATH").unwrap_or_default();
    apt::install(&path, &missing_packages(&path))?;
    let missing = missing_packages(&path);
    ensure!(
        missing.is_empty(),
        "cross-compilers or emulators are missing; run `sudo apt-get install {}`",
        missing.join(" ")
    );
    Ok(())
}

/// Returns the path of `qemu-system-arm`. If it is missing, its package is only unpacked, because apt would remove the
/// user's QEMU packages of another version.
pub(crate) fn board_emulator(project: &Project) -> Result<PathBuf> {
    const NAME: &str = "qemu-system-arm";
    let path = env::var_os("PATH").unwrap_or_default();
    if let Some(installed) = process::find(NAME, Some(&path)) {
        return Ok(installed);
    }
    let directory = project.tools().join(NAME);
    let unpacked = directory.join("usr/bin").join(NAME);
    let runs = || process::stdout_of(&unpacked, &["--version"]).is_some();
    if !runs() {
        apt::unpack(&path, NAME, &directory)?;
    }
    ensure!(runs(), "{NAME} is missing; run `sudo apt-get install {NAME}`");
    Ok(unpacked)
}

fn missing_packages(path: &OsStr) -> Vec<&'static str> {
    let mut missing = Vec::new();
    for (program, packages) in PROGRAMS {
        if process::find(program, Some(path)).is_none() {
            missing.extend(packages);
        }
    }
    for (library, package) in LIBRARIES {
        if !Path::new(library).exists() {
            missing.push(package);
        }
    }
    missing
}
