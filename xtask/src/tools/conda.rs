//! Installs programs from conda-forge, unless they are on `PATH`.

use crate::{process, project::Project};
use anyhow::{Context, Result, ensure};
use std::{ffi::OsStr, path::PathBuf, process::Command};

/// Each program, whose package has the same name, and the version that the tests were written for.
pub(super) const INTEROP: [(&str, &str); 3] =
    [("consul", "1.7.3"), ("traefik", "3.7.1"), ("prometheus", "2.34.0")];

/// The WebDriver server for Firefox, which Debian does not package.
pub(super) const GECKODRIVER: (&str, &str) = ("geckodriver", "0.37.1");

pub(super) const CARGO_DENY: (&str, &str) = ("cargo-deny", "0.19.0");

/// The version of Trunk that conda-forge has, and whose checksums `archives.sha256` lists.
pub(super) const TRUNK: (&str, &str) = ("trunk", "0.21.14");

/// Returns `true` if micromamba is on `path`.
pub(super) fn is_available(path: &OsStr) -> bool {
    process::find("micromamba", Some(path)).is_some()
}

fn prefix(project: &Project, program: &str) -> PathBuf {
    project.tools().join("conda").join(program)
}

/// Returns the directories that contain the programs once they are installed.
pub(super) fn directories(project: &Project) -> impl Iterator<Item = PathBuf> {
    INTEROP
        .into_iter()
        .chain([GECKODRIVER, CARGO_DENY, TRUNK])
        .map(|(program, _)| prefix(project, program).join("bin"))
}

/// Installs the programs that are not on `path`, which must include [`directories`].
pub(super) fn ensure(project: &Project, path: &OsStr, programs: &[(&str, &str)]) -> Result<()> {
    let is_missing = |program: &str| process::find(program, Some(path)).is_none();
    let missing: Vec<_> = programs.iter().filter(|(program, _)| is_missing(program)).collect();
    for (program, version) in &missing {
        let micromamba = process::find("micromamba", Some(path)).with_context(|| {
            let names: Vec<String> =
                missing.iter().map(|(name, version)| format!("{name} {version}")).collect();
            format!(
                "cannot run these tests without {}; put them on PATH, or install micromamba so that \
                 this command can fetch them from conda-forge",
                names.join(", ")
            )
        })?;
        let mut command = Command::new(micromamba);
        command.args(["create", "--yes", "--override-channels", "--channel", "conda-forge", "--prefix"]);
        command.arg(prefix(project, program)).arg(format!("{program}={version}"));
        process::run_step(&format!("installing {program} from conda-forge"), &mut command)
            .with_context(|| format!("failed to install {program} {version}; put it on PATH instead"))?;
        ensure!(!is_missing(program), "the package {program} {version} contains no program of that name");
    }
    Ok(())
}
