//! Installs Debian packages when running as root on Debian. Elsewhere this does nothing, and the caller
//! reports which program is missing.

use crate::{process, progress::Progress};
use anyhow::Result;
use std::{ffi::OsStr, fs, process::Command};

/// Installs `packages` if the system is Debian and the user is root.
pub(super) fn install(progress: &Progress, path: &OsStr, packages: &[&str]) -> Result<()> {
    if packages.is_empty() || !is_debian() || !is_root() {
        return Ok(());
    }
    let Some(apt) = process::find("apt-get", Some(path)) else {
        return Ok(());
    };
    let about = format!("installing {}, a minute or two", packages.join(", "));
    progress.run("apt-get", &about, |step| {
        let run = |arguments: &[&str]| {
            let mut command = Command::new(&apt);
            command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
            process::run_quietly(step, &mut command)
        };
        run(&["update"])?;
        let install = ["install", "--yes", "--no-install-recommends"];
        run(&[&install, packages].concat())
    })
}

/// Returns `true` on Debian itself. Ubuntu is excluded because its `chromium` package only installs a snap.
fn is_debian() -> bool {
    fs::read_to_string("/etc/os-release").is_ok_and(|text| text.lines().any(|line| line == "ID=debian"))
}

fn is_root() -> bool {
    process::stdout_of("id", &["-u"]).is_some_and(|user| user == "0")
}
