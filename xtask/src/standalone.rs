//! Checks that the repository is self-contained: no tracked file contains a machine-specific path, and every
//! crate comes from crates.io.

use crate::project::Project;
use anyhow::{Context, Result, bail};
use std::{fs, process::Command};

/// Prefixes of machine-specific paths, which no tracked file may contain. Each is written in two parts,
/// because this file is searched too.
const PRIVATE_FOLDERS: [&str; 5] = [
    concat!("/wo", "rk/"),
    concat!("/ho", "me/"),
    concat!("/ro", "ot/"),
    concat!("/Us", "ers/"),
    concat!("C:\\Us", "ers"),
];

/// The only package source that `Cargo.lock` may name.
const REGISTRY: &str = "source = \"registry+https://github.com/rust-lang/crates.io-index\"";

/// Checks every file that git tracks.
pub(crate) fn check(project: &Project) -> Result<()> {
    let output = Command::new("git")
        .args(["ls-files", "-z"])
        .current_dir(project.root())
        .output()
        .context("cannot run git")?;
    if !output.status.success() {
        bail!("git ls-files failed:\n{}", String::from_utf8_lossy(&output.stderr));
    }
    let mut found = Vec::new();
    for name in String::from_utf8_lossy(&output.stdout).split_terminator('\0') {
        // Skips deleted and binary files.
        let Ok(text) = fs::read_to_string(project.root().join(name)) else {
            continue;
        };
        for (number, line) in text.lines().enumerate() {
            if let Some(folder) = private_folder(line) {
                found.push(format!("{name}:{}: contains {folder}", number + 1));
            }
            if name == "Cargo.lock" && line.starts_with("source = ") && line != REGISTRY {
                found.push(format!("{name}:{}: not from the public registry: {line}", number + 1));
            }
        }
    }
    if !found.is_empty() {
        bail!("found machine-specific paths or registries:\n  {}", found.join("\n  "));
    }
    Ok(())
}

/// Checks that a distributed file contains no directory of the build machine.
pub(crate) fn check_built(content: &[u8]) -> Result<()> {
    let text = String::from_utf8_lossy(content);
    let found = PRIVATE_FOLDERS.into_iter().chain(["/registry/src/"]).find(|folder| text.contains(folder));
    found.map_or(Ok(()), |folder| bail!("it contains the path {folder}"))
}

/// Returns the machine-specific prefix with which a path in `line` starts. Matches inside another path are
/// ignored.
fn private_folder(line: &str) -> Option<&'static str> {
    PRIVATE_FOLDERS.into_iter().find(|folder| {
        line.match_indices(folder).any(|(at, _)| {
            !line[..at].ends_with(|before: char| before.is_alphanumeric() || "._-~}/".contains(before))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_specific_path_is_detected() {
        let home = PRIVATE_FOLDERS[1];
        assert_eq!(private_folder(&format!("see `{home}me/notes`")), Some(home));
        assert_eq!(private_folder(&format!("path={home}me")), Some(home));
    }

    #[test]
    fn match_inside_another_path_is_ignored() {
        let home = PRIVATE_FOLDERS[1];
        assert_eq!(private_folder(&format!("https://example.org{home}page")), None);
        assert_eq!(private_folder(&format!("/srv{home}page")), None);
        assert_eq!(private_folder("nothing here"), None);
    }
}
