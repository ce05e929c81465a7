//! Finds the packages that differ from a commit.

use crate::{programs, project::Project};
use anyhow::{Context, Result, ensure};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    process::Command,
};

/// The files that affect every package.
const SHARED_FILES: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo/config.toml"];

/// The package whose tests check the whole repository, such as its links and its imports.
const ALWAYS_AFFECTED: &str = "xtask";

/// The package that compiles the examples of the manual, and so is affected by the files outside all packages.
const EXAMPLES: &str = "rumormill-dependent";

/// Returns the names of the packages with a file that differs from the commit `since`, or that git does not track yet.
pub(crate) fn affected_packages(project: &Project, since: &str) -> Result<Vec<String>> {
    // With a rename, git would omit the package that has lost the file.
    let mut files =
        list_files(project, &["diff", "-z", "--name-only", "--no-renames", "--end-of-options", since, "--"])
            .with_context(|| format!("failed to compare the working tree with '{since}'; name a commit"))?;
    files.extend(list_files(project, &["ls-files", "-z", "--others", "--exclude-standard"])?);
    packages_of(project, &files)
}

fn list_files(project: &Project, arguments: &[&str]) -> Result<Vec<PathBuf>> {
    let mut git = Command::new("git");
    let output = git.args(arguments).current_dir(project.root()).output().context("failed to start git")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim_end());
    Ok(String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(PathBuf::from).collect())
}

/// Returns the names of the packages that `files` affect. Their paths are relative to the project's root.
fn packages_of(project: &Project, files: &[PathBuf]) -> Result<Vec<String>> {
    let packages = programs::packages(project)?;
    let mut names = BTreeSet::from([ALWAYS_AFFECTED]);
    for file in files {
        if SHARED_FILES.map(Path::new).contains(&file.as_path()) {
            names.extend(packages.iter().map(|package| package.name.as_str()));
        }
        let path = project.root().join(file);
        let enclosing = packages.iter().filter(|package| path.starts_with(&package.directory));
        let innermost = enclosing.max_by_key(|package| package.directory.components().count());
        names.insert(innermost.map_or(EXAMPLES, |package| package.name.as_str()));
    }
    Ok(names.into_iter().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(files: &[&str]) -> Vec<String> {
        let files: Vec<PathBuf> = files.iter().map(PathBuf::from).collect();
        packages_of(&Project::find().unwrap(), &files).unwrap()
    }

    #[test]
    fn file_affects_the_package_that_contains_it() {
        assert_eq!(names(&["node/src/bin/rumormill/main.rs"]), ["rumormill-node", "xtask"]);
        assert_eq!(
            names(&["web/deleted.rs", "core/Cargo.toml"]),
            ["rumormill-core", "rumormill-web", "xtask"]
        );
        assert_eq!(names(&["xtask/launcher/src/main.rs"]), ["xtask", "xtask-launcher"]);
        assert_eq!(names(&["docs/README.md", "website.md"]), ["rumormill-dependent", "xtask"]);
    }

    #[test]
    fn shared_file_affects_every_package() {
        let package_count = programs::packages(&Project::find().unwrap()).unwrap().len();
        for file in SHARED_FILES {
            assert_eq!(names(&[file]).len(), package_count, "{file}");
        }
    }

    #[test]
    fn unknown_commit_is_an_error() {
        let error = affected_packages(&Project::find().unwrap(), "core").unwrap_err();
        assert!(error.to_string().contains("name a commit"), "{error}");
    }
}
