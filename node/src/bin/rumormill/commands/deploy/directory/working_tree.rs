//! Reads the files of a directory that neither git nor the `ignore` crate ignores.
//!
//! The crate works without git, but reads some rules differently. Either one may be what keeps a secret out of the bundle.

use super::checkout::Checkout;
use super::{Source, is_within, matches_any, warn};
use crate::args::{Glob, PackingArgs};
use crate::os::files::mode_of;
use anyhow::{Context, bail, ensure};
use ignore::WalkBuilder;
use rumormill_node::archive::{Entry, Limits, Marks};
use std::collections::BTreeMap;
use std::fs;
use std::path::{MAIN_SEPARATOR, Path};

pub(super) fn read(directory: &Path, args: &PackingArgs) -> anyhow::Result<Source> {
    let exclusions = &args.exclude;
    let root = directory.canonicalize()?;
    ensure!(root.is_dir(), "it is not a directory");
    let git_path = root.ancestors().map(|directory| directory.join(".git")).find(|path| path.exists());
    let is_in_repository = git_path.is_some();
    // A `.git` directory without `HEAD` only bounds the ignore rules.
    let has_checkout = git_path.is_some_and(|path| path.is_file() || path.join("HEAD").exists());
    let checkout = if has_checkout { read_checkout(&root, args.allow_incomplete)? } else { None };
    let has_git_rules = checkout.as_ref().is_some_and(|checkout| !checkout.is_ignored);
    let mut checkout = checkout.unwrap_or_else(|| Checkout::without_git(&root));

    let mut sizes = list_files(&root, exclusions, is_in_repository, has_git_rules)?;
    sizes.retain(|path, _| !checkout.ignores(path));
    Limits::CHUNKED.check(&sizes)?;

    let is_wanted = |path: &String| !matches_any(exclusions, path.trim_end_matches('/'), path.ends_with('/'));
    checkout.tracked.retain(is_wanted);
    checkout.uncommitted.retain(is_wanted);
    checkout.untracked.retain(is_wanted);
    checkout.missing.retain(is_wanted);
    checkout.unfiltered.retain(|path| sizes.contains_key(path));
    checkout.tracked.retain(|path| !sizes.contains_key(path) && root.join(path).is_file());
    let ignored = checkout.tracked.iter().cloned().collect();
    warn_of_differences(&checkout, &sizes);

    let mut entries = BTreeMap::new();
    for path in sizes.into_keys() {
        let entry = read_entry(&root.join(&path), checkout.text_links.contains(&path));
        let entry = entry.with_context(|| format!("failed to read {path:?}"))?;
        entries.insert(path, entry);
    }
    Ok(Source { entries, missing: checkout.missing, ignored, unfiltered: checkout.unfiltered })
}

fn read_checkout(root: &Path, allows_incomplete: bool) -> anyhow::Result<Option<Checkout>> {
    match Checkout::read(root) {
        Ok(checkout) => Ok(Some(checkout)),
        Err(_) if allows_incomplete => Ok(None),
        Err(error) => bail!(
            "failed to check whether the checkout is complete: {error:#}; correct that, or pass --allow-incomplete"
        ),
    }
}

/// Returns the size of each file by its relative path.
fn list_files(
    root: &Path,
    exclusions: &[Glob],
    is_in_repository: bool,
    has_git_rules: bool,
) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut walk = WalkBuilder::new(root);
    walk.standard_filters(false)
        .git_ignore(true)
        .git_exclude(true)
        // Git itself applies the global rules only to untracked files.
        .git_global(is_in_repository && !has_git_rules)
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
fn warn_of_differences(checkout: &Checkout, included: &BTreeMap<String, u64>) {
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
