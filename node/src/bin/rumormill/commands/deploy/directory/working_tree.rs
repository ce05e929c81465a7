//! Reads the files of a directory that neither git nor the `ignore` crate ignores.
//!
//! The crate works without git, but reads some rules differently. Either one may be what keeps a secret out of the bundle.

use super::checkout::Checkout;
use super::{Source, filters, is_within, matches_any, warn, warn_of_omitted_tracked_file};
use crate::args::Glob;
use crate::os::files::mode_of;
use anyhow::{Context, ensure};
use ignore::WalkBuilder;
use rumormill_node::archive::{Entry, Limits, Marks};
use std::collections::BTreeMap;
use std::fs;
use std::path::{MAIN_SEPARATOR, Path};

pub(super) fn read(directory: &Path, exclusions: &[Glob]) -> anyhow::Result<Source> {
    let root = directory.canonicalize()?;
    ensure!(root.is_dir(), "it is not a directory");
    let is_in_repository = root.ancestors().any(|directory| directory.join(".git").exists());
    let checkout = if is_in_repository { read_checkout(&root) } else { None };
    let has_git_rules = checkout.as_ref().is_some_and(|checkout| !checkout.is_ignored);
    let mut checkout = checkout.unwrap_or_else(|| Checkout::without_git(&root));

    let mut sizes = list_files(&root, exclusions, is_in_repository, has_git_rules)?;
    let ignored: Vec<_> =
        sizes.extract_if(.., |path, _| checkout.ignores(path)).map(|(path, _)| path).collect();
    warn(
        "the bundle omits these files, because git ignores them",
        &ignored,
        "releases before 0.5.0 deployed them, so run `git add --force` for any that machines need",
    );
    Limits::CHUNKED.check(&sizes)?;

    let is_wanted = |path: &String| !matches_any(exclusions, path.trim_end_matches('/'), path.ends_with('/'));
    checkout.tracked.retain(is_wanted);
    checkout.uncommitted.retain(is_wanted);
    checkout.untracked.retain(is_wanted);
    checkout.missing.retain(is_wanted);
    checkout.unfiltered.retain(|path| sizes.contains_key(path));
    filters::warn_of_missing(&checkout.unfiltered);
    warn_of_differences(&checkout, &sizes, &root);

    let mut entries = BTreeMap::new();
    for path in sizes.into_keys() {
        let entry = read_entry(&root.join(&path), checkout.text_links.contains(&path));
        let entry = entry.with_context(|| format!("failed to read {path:?}"))?;
        entries.insert(path, entry);
    }
    Ok(Source { entries, missing: checkout.missing })
}

fn read_checkout(root: &Path) -> Option<Checkout> {
    let checkout = Checkout::read(root);
    if let Err(error) = &checkout {
        eprintln!("warning: failed to check whether the checkout is complete and committed: {error:#}");
    }
    checkout.ok()
}

/// Returns the size of each file by its relative path.
fn list_files(
    root: &Path,
    exclusions: &[Glob],
    is_in_repository: bool,
    has_git_rules: bool,
) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut walk = WalkBuilder::new(root);
    // Ignore rules from outside the repository would differ between machines.
    walk.standard_filters(false)
        .git_ignore(true)
        .git_exclude(true)
        .parents(is_in_repository)
        .require_git(is_in_repository);
    let exclusions = exclusions.to_vec();
    let top = root.to_owned();
    walk.filter_entry(move |entry| {
        let path = entry.path().strip_prefix(&top).expect("the walk stays below its root");
        let is_directory = entry.file_type().is_some_and(|kind| kind.is_dir());
        entry.file_name() != ".git" && !matches_any(&exclusions, path, is_directory)
    });
    let mut sizes = BTreeMap::new();
    for entry in walk.build() {
        let error = match &entry {
            Ok(entry) => entry.error(),
            Err(error) => Some(error),
        };
        if let Some(error) = error
            && !is_harmless(error, has_git_rules)
        {
            return Err(error.clone().into());
        }
        let Ok(entry) = entry else { continue };
        let metadata = entry.metadata()?;
        if !metadata.is_dir() {
            let size = if metadata.is_symlink() { 0 } else { metadata.len() };
            sizes.insert(portable_path(entry.path().strip_prefix(root)?)?, size);
        }
    }
    Ok(sizes)
}

/// Returns `true` if the error is only about rules that git applies instead, or that match nothing in git.
///
/// Any other rule that is skipped might have excluded a secret.
fn is_harmless(error: &ignore::Error, has_git_rules: bool) -> bool {
    use ignore::Error::{Glob, Partial, WithDepth, WithLineNumber, WithPath};
    match error {
        Partial(errors) => errors.iter().all(|error| is_harmless(error, has_git_rules)),
        WithLineNumber { err, .. } | WithPath { err, .. } | WithDepth { err, .. } => {
            is_harmless(err, has_git_rules)
        }
        Glob { glob: Some(rule), .. } => has_git_rules || has_dangling_backslash(rule),
        _ => false,
    }
}

fn has_dangling_backslash(rule: &str) -> bool {
    let backslashes = rule.len() - rule.trim_end_matches('\\').len();
    backslashes % 2 == 1
}

/// Warns of the differences between the included files and the latest commit.
fn warn_of_differences(checkout: &Checkout, included: &BTreeMap<String, u64>, root: &Path) {
    for path in &checkout.tracked {
        if !included.contains_key(path) && root.join(path).is_file() {
            warn_of_omitted_tracked_file(path);
        }
    }
    warn("these files have uncommitted changes", &checkout.uncommitted, "commit them, or pass --commit HEAD");
    let (untracked, omitted): (Vec<_>, Vec<_>) = checkout
        .untracked
        .iter()
        .cloned()
        .partition(|path| included.keys().any(|file| is_within(file, path)));
    warn(
        "the bundle contains these untracked files",
        &untracked,
        "ignore, exclude or commit them, or pass --commit HEAD",
    );
    warn(
        "the bundle omits these files, although git does not ignore them",
        &omitted,
        "git does not expand `{a,b}` in an ignore rule, so write one rule for each name",
    );
}

fn read_entry(path: &Path, is_text_link: bool) -> anyhow::Result<Entry> {
    let metadata = path.symlink_metadata()?;
    if metadata.is_symlink() {
        return Ok(Entry::Link { target: portable_path(&fs::read_link(path)?)? });
    }
    ensure!(metadata.is_file(), "it is neither a regular file nor a symbolic link");
    if is_text_link {
        return Ok(Entry::Link { target: fs::read_to_string(path)? });
    }
    let is_executable = mode_of(&metadata) & 0o100 != 0;
    Ok(Entry::File { bytes: fs::read(path)?.into(), is_executable, marks: Marks::default() })
}

fn portable_path(path: &Path) -> anyhow::Result<String> {
    let text = path.to_str().with_context(|| format!("the path {path:?} is not UTF-8"))?;
    Ok(text.replace(MAIN_SEPARATOR, "/"))
}
