//! Git's view of a directory in a working tree, including its submodules.

use super::filters::{self, Filter};
use super::git::{self, LINK_MODE, SUBMODULE_MODE};
use anyhow::Context;
use std::collections::BTreeSet;
use std::fs;
use std::path::{MAIN_SEPARATOR, Path, PathBuf};

const SUBMODULES_FILE: &str = ".gitmodules";

/// All paths are relative to the directory. That of another repository or of a submodule ends in a slash.
#[derive(Default)]
pub(super) struct Checkout {
    pub(super) tracked: BTreeSet<String>,
    /// The tracked paths that differ from `HEAD`.
    pub(super) uncommitted: Vec<String>,
    /// The paths that are neither tracked nor ignored.
    pub(super) untracked: Vec<String>,
    /// The untracked paths that git ignores.
    pub(super) ignored: BTreeSet<String>,
    /// The submodules that are not checked out, and the files that a sparse checkout omits.
    pub(super) missing: Vec<String>,
    /// The tracked files whose filter is not configured.
    pub(super) unfiltered: Vec<String>,
    /// The links that git has written as text files, because `core.symlinks` is false.
    pub(super) text_links: BTreeSet<String>,
    /// Whether the directory itself is ignored, as the output of a build is. Its files are then not listed as ignored.
    pub(super) is_ignored: bool,
}

impl Checkout {
    pub(super) fn read(root: &Path) -> anyhow::Result<Self> {
        let mut checkout = Self::default();
        if !git::is_checked_out(root)
            && let Some(name) = root.file_name()
        {
            let path = format!("../{}", name.to_string_lossy());
            checkout.is_ignored = git::succeeds(root, &["check-ignore", "--quiet", "--no-index", &path])?;
        }
        checkout.add_repository(root, "")?;
        Ok(checkout)
    }

    /// Returns the part that is known without git: the submodules whose directories are empty.
    pub(super) fn without_git(root: &Path) -> Self {
        let mut checkout = Self::default();
        // An exported tree has the list of its submodules, but no repository.
        let top =
            root.ancestors().find(|path| git::is_checked_out(path) || path.join(SUBMODULES_FILE).exists());
        let mut submodules = top.map(list_submodules).unwrap_or_default();
        while let Some(directory) = submodules.pop() {
            if has_files(&directory) {
                submodules.extend(list_submodules(&directory));
            } else if let Ok(path) = directory.strip_prefix(root) {
                checkout.missing.push(format!("{}/", path.to_string_lossy().replace(MAIN_SEPARATOR, "/")));
            }
        }
        checkout
    }

    pub(super) fn ignores(&self, path: &str) -> bool {
        let mut directories = path.match_indices('/').map(|(end, _)| &path[..=end]);
        self.ignored.contains(path) || directories.any(|directory| self.ignored.contains(directory))
    }

    /// Adds the paths in `directory`, whose own path is `prefix`.
    fn add_repository(&mut self, directory: &Path, prefix: &str) -> anyhow::Result<()> {
        self.add_index(directory, prefix)?;
        self.add_changes(directory, prefix)?;
        if self.is_ignored && prefix.is_empty() {
            return Ok(());
        }
        let others = ["ls-files", "-z", "--others", "--exclude-standard"];
        for path in git::records(directory, &others)? {
            self.untracked.push(format!("{prefix}{path}"));
        }
        for path in git::records(directory, &[&others[..], &["--ignored"]].concat())? {
            self.ignored.insert(format!("{prefix}{path}"));
        }
        Ok(())
    }

    fn add_index(&mut self, directory: &Path, prefix: &str) -> anyhow::Result<()> {
        let has_links =
            git::line(directory, &["config", "--type=bool", "--default=true", "core.symlinks"])? == "true";
        let mut files = Vec::new();
        for record in git::records(directory, &["ls-files", "-z", "-t", "--stage"])? {
            // A record has the form "TAG MODE OBJECT STAGE\tPATH".
            let (fields, name) = record.split_once('\t').context("git listed a file without a path")?;
            let mode = fields.split(' ').nth(1).context("git listed a file without a mode")?;
            let is_skipped = fields.starts_with('S');
            let location = directory.join(name);
            let path = format!("{prefix}{name}");
            if mode == SUBMODULE_MODE {
                self.add_submodule(&location, format!("{path}/"))?;
            } else if is_skipped && location.symlink_metadata().is_err() {
                self.missing.push(path);
            } else {
                if mode != LINK_MODE {
                    files.push(name.to_owned());
                } else if !has_links {
                    self.text_links.insert(path.clone());
                }
                self.tracked.insert(path);
            }
        }
        for (name, filter) in filters::find(files.iter(), directory, &[])? {
            if filter == Filter::Missing {
                self.unfiltered.push(format!("{prefix}{name}"));
            }
        }
        Ok(())
    }

    fn add_submodule(&mut self, directory: &Path, prefix: String) -> anyhow::Result<()> {
        let is_checked_out = git::is_checked_out(directory);
        if is_checked_out {
            self.add_repository(directory, &prefix)?;
        }
        // Files without a repository are not those of the submodule, or only some of them.
        if !is_checked_out || !has_files(directory) {
            self.missing.push(prefix);
        }
        Ok(())
    }

    fn add_changes(&mut self, directory: &Path, prefix: &str) -> anyhow::Result<()> {
        let path_in_repository = git::line(directory, &["rev-parse", "--show-prefix"])?;
        let status = [
            "status",
            "--porcelain",
            "-z",
            "--no-renames",
            "--untracked-files=no",
            "--ignore-submodules=dirty",
            ".",
        ];
        for record in git::records(directory, &status)? {
            // A record has two letters, a space, and the path from the top of the repository.
            let path = record.get(3..).context("git listed a change without a path")?;
            let name = path.strip_prefix(&path_in_repository).unwrap_or(path);
            self.uncommitted.push(format!("{prefix}{name}"));
        }
        Ok(())
    }
}

fn has_files(directory: &Path) -> bool {
    let mut entries = directory.read_dir().into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name() != ".git")
}

/// Returns the existing directories of the submodules of the repository at the canonical path `top`.
fn list_submodules(top: &Path) -> Vec<PathBuf> {
    let bytes = fs::read(top.join(SUBMODULES_FILE)).unwrap_or_default();
    let mut directories = Vec::new();
    for line in String::from_utf8_lossy(&bytes).lines() {
        if let Some((name, value)) = line.split_once('=')
            && name.trim().eq_ignore_ascii_case("path")
        {
            directories.extend(top.join(value.trim().trim_matches('"')).canonicalize());
        }
    }
    directories.retain(|directory| directory.is_dir() && directory.starts_with(top) && directory != top);
    directories
}
