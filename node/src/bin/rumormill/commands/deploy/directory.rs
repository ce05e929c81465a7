//! Reads a directory as git would add it.

use crate::automation::render::template::check_syntax;
use crate::os::files::mode_of;
use crate::support::exit::ExitError;
use anyhow::{Context, ensure};
use ignore::WalkBuilder;
use rumormill_node::archive::{Contents, Entry, TEMPLATE_SUFFIX, check_sizes};
use std::collections::BTreeMap;
use std::fs;
use std::path::{MAIN_SEPARATOR, Path};
use std::process::Command;

/// Returns the archive of a directory.
pub(super) fn pack(directory: &Path) -> anyhow::Result<String> {
    let archive = read_contents(directory).and_then(|contents| Ok(contents.pack()?));
    archive.map_err(|error| ExitError::usage(format!("cannot bundle {}: {error:#}", directory.display())))
}

fn read_contents(directory: &Path) -> anyhow::Result<Contents> {
    let root = directory.canonicalize()?;
    ensure!(root.is_dir(), "it is not a directory");
    let mut entries = BTreeMap::new();
    let sizes = list_files(&root)?;
    ensure!(!sizes.is_empty(), "it has no files, or all of them are ignored");
    check_sizes(&sizes)?;
    warn_of_omitted_tracked_files(&root, &sizes);
    for path in sizes.into_keys() {
        let entry = read_entry(&root.join(&path)).with_context(|| format!("failed to read {path:?}"))?;
        if path.ends_with(TEMPLATE_SUFFIX) {
            check_syntax(&path, entry.bytes())?;
        }
        entries.insert(path, entry);
    }
    Ok(Contents::new(entries)?)
}

/// Returns the size of each file by its relative path.
fn list_files(root: &Path) -> anyhow::Result<BTreeMap<String, u64>> {
    let is_in_repository = root.ancestors().any(|directory| directory.join(".git").exists());
    let mut walk = WalkBuilder::new(root);
    // Ignore rules from outside the repository would differ between machines.
    walk.standard_filters(false)
        .git_ignore(true)
        .git_exclude(true)
        .parents(is_in_repository)
        .require_git(is_in_repository);
    walk.filter_entry(|entry| entry.file_name() != ".git");
    let mut sizes = BTreeMap::new();
    for entry in walk.build() {
        let entry = entry?;
        // A rule that is skipped might have excluded a secret.
        if let Some(error) = entry.error() {
            return Err(error.clone().into());
        }
        let metadata = entry.metadata()?;
        if !metadata.is_dir() {
            sizes.insert(portable_path(entry.path().strip_prefix(root)?)?, metadata.len());
        }
    }
    Ok(sizes)
}

/// Without git or a repository, no file is tracked.
fn warn_of_omitted_tracked_files(root: &Path, included: &BTreeMap<String, u64>) {
    let Ok(listing) = Command::new("git").args(["ls-files", "-z"]).current_dir(root).output() else { return };
    for path in String::from_utf8_lossy(&listing.stdout).split_terminator('\0') {
        if !included.contains_key(path) && root.join(path).is_file() {
            eprintln!(
                "warning: the bundle omits the tracked file {path:?}, because an ignore rule matches it"
            );
        }
    }
}

fn read_entry(path: &Path) -> anyhow::Result<Entry> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_symlink() {
        return Ok(Entry::Link { target: portable_path(&fs::read_link(path)?)? });
    }
    ensure!(metadata.is_file(), "it is neither a regular file nor a symbolic link");
    Ok(Entry::File { bytes: fs::read(path)?, is_executable: mode_of(&metadata) & 0o100 != 0 })
}

fn portable_path(path: &Path) -> anyhow::Result<String> {
    let text = path.to_str().with_context(|| format!("the path {path:?} is not UTF-8"))?;
    Ok(text.replace(MAIN_SEPARATOR, "/"))
}
