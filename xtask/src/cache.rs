//! Packs the installed tools and the compiled third-party packages, which `.ci/run` restores in a fresh clone.
//!
//! The archive has no output of the workspace's own packages, so every run builds them from its sources.

use crate::{process, project::Project};
use anyhow::{Context, Result};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// Replaces `archive` atomically. Its paths are relative to the target directory.
pub(crate) fn pack(project: &Project, archive: &Path) -> Result<()> {
    let metadata = project.metadata()?;
    let packages = metadata["packages"].as_array().context("cargo metadata has no packages")?;
    let own_packages: Vec<&str> = packages.iter().filter_map(|package| package["name"].as_str()).collect();
    let mut paths = third_party_outputs(project.target(), &own_packages)?;
    // The stamp describes `dist/`, which is not in the archive.
    paths.extend(entries(&project.tools())?.into_iter().filter(|path| !name_of(path).starts_with("bundle.")));

    let mut list = String::new();
    for path in paths {
        list += &format!("{}\n", path.strip_prefix(project.target())?.display());
    }
    let list_file = project.target().join("cache-list.txt");
    fs::write(&list_file, list)?;
    let partial = archive.with_extension(format!("partial-{}", std::process::id()));
    let mut tar = Command::new("tar");
    // Cargo compares modification times, which the default format rounds to seconds.
    tar.args(["--create", "--format=posix", "--file"]).arg(&partial);
    tar.arg("--directory").arg(project.target()).arg("--files-from").arg(list_file);
    if let Err(error) = process::run(&mut tar) {
        // If the disk is full, removing the partial archive frees its space.
        let _ = fs::remove_file(&partial);
        return Err(error);
    }
    fs::rename(&partial, archive).with_context(|| format!("failed to write {}", archive.display()))
}

/// Returns the build directories of all packages except `own_packages`.
fn third_party_outputs(target: &Path, own_packages: &[&str]) -> Result<Vec<PathBuf>> {
    // A profile's directory is in the target directory, or in the directory of a compilation target.
    let mut profiles = entries(target)?;
    for directory in profiles.clone() {
        profiles.extend(entries(&directory)?);
    }
    let mut outputs = Vec::new();
    for profile in profiles {
        outputs.extend(entries(&profile.join("build"))?);
    }
    outputs.retain(|package| !own_packages.contains(&name_of(package)));
    Ok(outputs)
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Returns the sorted entries of a directory, or none if `path` is not one.
fn entries(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(Vec::new());
    }
    let mut paths = Vec::new();
    for entry in fs::read_dir(path).with_context(|| format!("cannot read {}", path.display()))? {
        paths.push(entry?.path());
    }
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outputs_of_own_packages_are_omitted() {
        let directory = tempfile::tempdir().unwrap();
        let target = directory.path();
        let kept = ["debug/build/serde-json", "wasm32-wasip1/debug/build/bytes"];
        let omitted = ["debug/build/rumormill-core", "debug/rumormill"];
        for path in kept.into_iter().chain(omitted) {
            fs::create_dir_all(target.join(path)).unwrap();
        }
        let outputs = third_party_outputs(target, &["rumormill-core"]).unwrap();
        assert_eq!(outputs, kept.map(|path| target.join(path)));
    }
}
