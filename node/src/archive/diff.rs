//! Compares two sets of files, in the format of `git diff`.

use super::contents::{Contents, Entry};
use super::error::ArchiveError;
use super::hunks::{format_hunks, split_lines};
use super::outline::Files;
use rumormill_api::deployments::{BundleDiff, FileDiff};
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::time::{Duration, Instant};

/// After this time, the remaining diffs are still correct, but no longer minimal.
const SEARCH_TIME: Duration = Duration::from_secs(1);

/// Maximum number of lines of a file whose changes are shown. The search needs memory for each line, however short.
const LINES_MAX: usize = 100_000;

#[derive(Clone, Copy)]
struct Limits {
    deadline: Instant,
    /// Whether the file may be a secret although it has no mark.
    hides_lines: bool,
    /// Whether the entries have their bytes, and not the hashes of an outline.
    is_loaded: bool,
}

/// The differences between two sets of files.
#[derive(Debug)]
pub struct Comparison {
    pub diff: BundleDiff,
    /// The paths of the files that are not private, but have the path or the content of a file that was.
    pub exposed_paths: Vec<String>,
}

impl Files {
    /// Returns the changes that turn `base` into these files. It shows the lines of files until their old and new sizes
    /// reach `text_bytes_max`, which bounds its memory.
    pub fn compare_with(&self, base: &Self, text_bytes_max: u64) -> Result<Comparison, ArchiveError> {
        let old_outline = base.outline()?;
        let new_outline = self.outline()?;
        let old_hashes = old_outline.hashed.entries();
        let new_hashes = new_outline.hashed.entries();
        let mut changed: BTreeSet<&str> =
            old_hashes.keys().chain(new_hashes.keys()).map(String::as_str).collect();
        changed.retain(|path| old_hashes.get(*path) != new_hashes.get(*path));
        let mut shown = BTreeSet::new();
        let mut remaining_bytes = text_bytes_max;
        for path in &changed {
            if let Some(rest) =
                remaining_bytes.checked_sub(old_outline.size_of(path) + new_outline.size_of(path))
            {
                remaining_bytes = rest;
                shown.insert(*path);
            }
        }
        let old_entries = base.load(&shown)?;
        let new_entries = self.load(&shown)?;
        let exposed_paths = new_outline.hashed.exposed_paths(&old_outline.hashed);
        let deadline = Instant::now() + SEARCH_TIME;
        let mut diff = BundleDiff::default();
        for path in changed {
            let is_loaded = shown.contains(path);
            let old = if is_loaded { &old_entries } else { old_hashes };
            let new = if is_loaded { &new_entries } else { new_hashes };
            let hides_lines = exposed_paths.iter().any(|exposed| exposed == path);
            diff.files.push(diff_file(
                path,
                old.get(path),
                new.get(path),
                Limits { deadline, hides_lines, is_loaded },
            ));
        }
        Ok(Comparison { diff, exposed_paths })
    }
}

impl Contents {
    /// Returns the paths of the files that are not private, but have the path or the content of a private file of `base`.
    fn exposed_paths(&self, base: &Self) -> Vec<String> {
        let private = base.entries().iter().filter(|(_, entry)| entry.marks().is_private);
        let secrets: BTreeSet<&[u8]> =
            private.map(|(_, entry)| entry.bytes()).filter(|bytes| !bytes.is_empty()).collect();
        let mut exposed = Vec::new();
        for (path, entry) in self.entries() {
            let is_public = matches!(entry, Entry::File { marks, .. } if !marks.is_private);
            let was_private = base.entries().get(path).is_some_and(|old| old.marks().is_private);
            if is_public && (was_private || secrets.contains(entry.bytes())) {
                exposed.push(path.clone());
            }
        }
        exposed
    }
}

fn diff_file(path: &str, old: Option<&Entry>, new: Option<&Entry>, limits: Limits) -> FileDiff {
    let change = match (old, new) {
        (None, _) => "added",
        (_, None) => "removed",
        _ => "changed",
    };
    let mut file = FileDiff::default();
    file.path = path.to_owned();
    file.change = change.to_owned();
    file.diff = match (old, new) {
        // A patch cannot change the type of a file, so git removes the file and creates it again.
        (Some(old), Some(new)) if discriminant(old) != discriminant(new) => {
            format_patch(path, Some(old), None, limits) + &format_patch(path, None, Some(new), limits)
        }
        // Only the marks differ.
        (Some(old), Some(new)) if old.git_mode() == new.git_mode() && old.bytes() == new.bytes() => {
            String::new()
        }
        _ => format_patch(path, old, new, limits),
    };
    file.diff.insert_str(0, &format_marks(path, old, new));
    file
}

/// Returns a line to precede the patch, where programs that apply patches skip it.
fn format_marks(path: &str, old: Option<&Entry>, new: Option<&Entry>) -> String {
    let Some(new) = new else { return String::new() };
    let old = old.and_then(|entry| entry.marks().label()).unwrap_or("none");
    let new = new.marks().label().unwrap_or("none");
    if old == new { String::new() } else { format!("Marks of {path} change from {old} to {new}\n") }
}

fn format_patch(path: &str, old: Option<&Entry>, new: Option<&Entry>, limits: Limits) -> String {
    let modes = match (old.map(Entry::git_mode), new.map(Entry::git_mode)) {
        (None, Some(mode)) => format!("new file mode {mode}\n"),
        (Some(mode), None) => format!("deleted file mode {mode}\n"),
        (Some(old), Some(new)) if old != new => format!("old mode {old}\nnew mode {new}\n"),
        _ => String::new(),
    };
    let old_name = old.map_or("/dev/null".to_owned(), |_| format!("a/{path}"));
    let new_name = new.map_or("/dev/null".to_owned(), |_| format!("b/{path}"));
    let is_private = old.into_iter().chain(new).any(|entry| entry.marks().is_private);
    let hunks = match (text_of(old), text_of(new)) {
        _ if old.map(Entry::bytes) == new.map(Entry::bytes) => String::new(),
        // Diffs end up in the logs of CI jobs.
        _ if is_private || limits.hides_lines => format!("Private files {old_name} and {new_name} differ\n"),
        _ if !limits.is_loaded => {
            format!("Files {old_name} and {new_name} differ, and the diff is too large to show them\n")
        }
        // An empty file has been added or removed.
        (Some(""), Some("")) => String::new(),
        (Some(old), Some(new)) if split_lines(old).count().max(split_lines(new).count()) > LINES_MAX => {
            format!("Files {old_name} and {new_name} differ, and have too many lines to compare\n")
        }
        (Some(old), Some(new)) => {
            format!("--- {old_name}\n+++ {new_name}\n{}", format_hunks(old, new, limits.deadline))
        }
        _ => format!("Binary files {old_name} and {new_name} differ\n"),
    };
    format!("diff --git a/{path} b/{path}\n{modes}{hunks}")
}

/// Returns `None` for a binary file. A missing file is empty.
fn text_of(entry: Option<&Entry>) -> Option<&str> {
    let text = str::from_utf8(entry.map(Entry::bytes).unwrap_or_default()).ok()?;
    (!text.contains('\0')).then_some(text)
}
