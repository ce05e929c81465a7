//! Packs a directory, unless the bundle would expose a file or differ from the repository.

mod git;
mod filters;
mod checkout;
mod working_tree;
mod commit;

use crate::args::parse::path_with_home_expanded;
use crate::args::{Glob, PackingArgs};
use crate::automation::render::template::check_syntax;
use crate::os::files::mode_of;
use crate::support::exit::ExitError;
use anyhow::{anyhow, ensure};
use rumormill_agent::fleet::ChunkHash;
use rumormill_node::archive::{ArchiveError, Chunks, Contents, Entry, Files, TEMPLATE_SUFFIX};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

/// Maximum number of paths that a message names.
const PATHS_SHOWN_MAX: usize = 20;

/// The number of digits of a commit ID that serve as the default revision.
const REVISION_DIGITS: usize = 12;

/// The start of the text that git stores in place of a file of Git LFS.
const LFS_POINTER_START: &[u8] = b"version https://git-lfs.github.com/spec/";

pub(super) struct Packed {
    pub(super) contents: Contents,
    /// The archive in Base64, or the hash of its manifest.
    pub(super) archive: String,
    /// `None` if the archive fits into the bundle.
    pub(super) chunked: Option<Chunked>,
    /// The start of the commit's ID, with `--commit`.
    pub(super) revision: Option<String>,
}

pub(super) struct Chunked {
    pub(super) manifest: ChunkHash,
    pub(super) chunks: Chunks,
    pub(super) digest: String,
}

/// The files of a working tree or a commit, without marks.
struct Source {
    entries: BTreeMap<String, Entry>,
    /// The submodules and files that git tracks, but that the checkout lacks.
    missing: Vec<String>,
    /// The tracked files that an ignore rule matches.
    ignored: Vec<String>,
    /// The files whose filter is not configured.
    unfiltered: Vec<String>,
}

impl Packed {
    pub(super) fn files(&self) -> Files {
        Files::Unpacked(self.contents.clone())
    }

    /// Returns the total size of the chunks.
    pub(super) fn chunk_bytes(&self) -> u64 {
        self.chunked.iter().flat_map(|chunked| chunked.chunks.sizes().into_values()).map(u64::from).sum()
    }
}

/// Fails if a deployed private file would lose its mark, and `--public` does not match it.
pub(super) fn require_no_lost_privacy(exposed_paths: &[String], args: &PackingArgs) -> anyhow::Result<()> {
    let unintended: Vec<_> = exposed_paths.iter().filter(|path| !is_public(path, args)).cloned().collect();
    let advice = "repeat --private to keep them so, or pass --public for them";
    refuse("these deployed files would no longer be private", &unintended, advice).map_err(ExitError::usage)
}

pub(super) fn pack(directory: &Path, args: &PackingArgs) -> anyhow::Result<Packed> {
    let packed = read_and_pack(directory, args);
    packed.map_err(|error| ExitError::usage(format!("cannot bundle {}: {error:#}", directory.display())))
}

/// Returns `true` if `path` is `other`, or is below it.
fn is_within(path: &str, other: &str) -> bool {
    Path::new(path).starts_with(other)
}

fn format_paths<'a>(paths: impl IntoIterator<Item = &'a String>) -> String {
    let mut names: Vec<_> = paths.into_iter().map(|path| format!("{path:?}")).collect();
    if names.len() > PATHS_SHOWN_MAX {
        let omitted = names.split_off(PATHS_SHOWN_MAX);
        names.push(format!("and {} more", omitted.len()));
    }
    names.join(", ")
}

fn read_and_pack(directory: &Path, args: &PackingArgs) -> anyhow::Result<Packed> {
    let mut revision = None;
    let source = match &args.commit {
        Some(reference) => {
            let commit = commit::Commit::resolve(directory, reference)?;
            revision = Some(commit.id.chars().take(REVISION_DIGITS).collect());
            commit.read(&args.exclude)?
        }
        None => working_tree::read(directory, args)?,
    };
    refuse(
        "an ignore rule matches these tracked files",
        &source.ignored,
        "change the rule to deploy them, or pass --exclude to omit them",
    )?;
    if !args.allow_incomplete {
        require_complete_files(&source)?;
    }
    let mut entries = source.entries;
    ensure!(!entries.is_empty(), "it has no files, or all of them are ignored");
    for entry in entries.values_mut() {
        if let Entry::Link { target } = entry {
            *target = normalize_link_target(target);
        }
    }
    mark_files(&mut entries, args)?;
    check_unused_patterns(&entries, directory, args)?;
    let contents = Contents::new(entries)?;
    for (path, source) in contents.templates() {
        check_syntax(path, source).map_err(|error| {
            anyhow!(
                "{error:#}\nIf {path:?} is a template for another program, keep it unchanged with --literal and its path, \
                 or all templates with --literal '*.j2'"
            )
        })?;
    }
    require_marks_of_private_files(&contents, directory, args)?;
    match contents.pack() {
        Ok(archive) => Ok(Packed { contents, archive, chunked: None, revision }),
        Err(ArchiveError::TooLarge { .. } | ArchiveError::TooManyFiles { .. }) => {
            let (manifest, chunks) = contents.pack_in_chunks()?;
            let digest = Files::Unpacked(contents.clone()).outline()?.digest();
            let chunked = Some(Chunked { manifest, chunks, digest });
            Ok(Packed { contents, archive: manifest.to_string(), chunked, revision })
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the target as an archive stores it: without repeated slashes, and with `.` only at its start.
fn normalize_link_target(target: &str) -> String {
    let mut names = target.split('/');
    let mut kept = Vec::from_iter(names.next());
    kept.extend(names.filter(|name| !matches!(*name, "" | ".")));
    if target.ends_with('/') {
        kept.push("");
    }
    kept.join("/")
}

fn mark_files(entries: &mut BTreeMap<String, Entry>, args: &PackingArgs) -> anyhow::Result<()> {
    let mut unused: Vec<&Glob> = args.private.iter().collect();
    for (path, entry) in entries.iter_mut() {
        let Entry::File { marks, .. } = entry else { continue };
        marks.is_literal = path.ends_with(TEMPLATE_SUFFIX) && matches_any(&args.literal, path, false);
        // A pattern can name a template or its output.
        let output = path.strip_suffix(TEMPLATE_SUFFIX).filter(|_| !marks.is_literal).unwrap_or(path);
        let is_match =
            |glob: &Glob| glob.matches(Path::new(path), false) || glob.matches(Path::new(output), false);
        marks.is_private = args.private.iter().any(is_match);
        unused.retain(|glob| !is_match(glob));
    }
    // A misspelt pattern would expose the intended file on every machine.
    ensure!(
        unused.is_empty(),
        "--private {} matches no regular file of the bundle; correct or remove the pattern",
        format_paths(unused.iter().map(|glob| &glob.text))
    );
    require_private_targets(entries, args)
}

/// Fails if `--private` matches a link, but not the files to which it points. A link has no permissions of its own.
fn require_private_targets(entries: &BTreeMap<String, Entry>, args: &PackingArgs) -> anyhow::Result<()> {
    let is_private =
        |path: &String, entry: &Entry| entry.marks().is_private || matches_any(&args.private, path, false);
    let mut exposed = Vec::new();
    for (link, entry) in entries {
        let Entry::Link { target } = entry else { continue };
        if is_private(link, entry) {
            let target = resolve_link(link, target);
            let within = entries.iter().filter(|(path, _)| is_within(path, &target));
            exposed.extend(
                within.filter(|(path, entry)| !is_private(path, entry)).map(|(path, _)| path.clone()),
            );
        }
    }
    refuse(
        "--private matches links to these files, but not the files",
        &exposed,
        "pass --private for them too",
    )
}

/// Returns the path of a link's target within the bundle.
fn resolve_link(link: &str, target: &str) -> String {
    let mut names: Vec<&str> = link.split('/').collect();
    names.pop();
    for name in target.split('/') {
        match name {
            "" | "." => {}
            ".." => {
                names.pop();
            }
            name => names.push(name),
        }
    }
    names.join("/")
}

/// Fails if a pattern without effect names files of the bundle in another notation, and warns of the other ones.
fn check_unused_patterns(
    entries: &BTreeMap<String, Entry>,
    directory: &Path,
    args: &PackingArgs,
) -> anyhow::Result<()> {
    for (flag, globs) in [("--exclude", &args.exclude), ("--literal", &args.literal)] {
        let unused: Vec<_> =
            globs.iter().filter(|glob| !glob.has_matched()).map(|glob| glob.text.clone()).collect();
        let advice = "a pattern has the syntax of .gitignore, and is relative to the directory";
        for pattern in &unused {
            let mut named = find_named_files(pattern, entries, directory);
            named.retain(|path| flag == "--exclude" || path.ends_with(TEMPLATE_SUFFIX));
            refuse(
                &format!("{flag} {pattern:?} names these files, but does not match them"),
                &named,
                advice,
            )?;
        }
        warn(&format!("these patterns of {flag} have no effect"), &unused, advice);
    }
    Ok(())
}

/// Returns the entries that `text` names if it is read as a path or a list of paths, which can include `directory` itself.
fn find_named_files(text: &str, entries: &BTreeMap<String, Entry>, directory: &Path) -> Vec<String> {
    let Ok(root) = directory.canonicalize() else { return Vec::new() };
    let is_root = |path: &&Path| {
        path.file_name() == root.file_name() || path.canonicalize().is_ok_and(|path| path == root)
    };
    let mut readings = Vec::new();
    for item in text.split(',').chain([text]) {
        let path = path_with_home_expanded(item.as_ref()).unwrap_or_else(|_| item.into());
        let ancestors = path.ancestors().filter(is_root);
        readings.extend(ancestors.filter_map(|ancestor| Some(path.strip_prefix(ancestor).ok()?.to_owned())));
        readings.push(path);
    }
    let mut named = BTreeSet::new();
    for reading in readings {
        let relative: PathBuf = reading.components().filter(|part| *part != Component::CurDir).collect();
        let glob = Glob::parse(&format!("/{}", relative.display())).ok();
        let is_named = |entry: &&String| {
            let entry = Path::new(entry);
            entry.starts_with(&relative) || glob.as_ref().is_some_and(|glob| glob.matches(entry, false))
        };
        // An empty path would name every entry.
        if relative.file_name().is_some() {
            named.extend(entries.keys().filter(is_named).cloned());
        }
    }
    named.into_iter().collect()
}

fn require_complete_files(source: &Source) -> anyhow::Result<()> {
    refuse(
        "the checkout lacks these submodules or files",
        &source.missing,
        "run `git submodule update --init --recursive` or `git sparse-checkout disable`, or pass --allow-incomplete to \
         omit them, which deletes deployed ones",
    )?;
    let pointers = source.entries.iter().filter(|(_, entry)| entry.bytes().starts_with(LFS_POINTER_START));
    refuse(
        "these files are Git LFS pointers",
        &pointers.map(|(path, _)| path.clone()).collect::<Vec<_>>(),
        "install git-lfs and run `git lfs pull`, or pass --allow-incomplete to deploy the pointers",
    )?;
    refuse(
        "the git filter of these files is not configured",
        &source.unfiltered,
        "set it up, for example with `git-crypt unlock`, or pass --allow-incomplete to deploy them as git stores them",
    )
}

/// Fails if other users cannot read a file here, but could on the machines.
fn require_marks_of_private_files(
    contents: &Contents,
    directory: &Path,
    args: &PackingArgs,
) -> anyhow::Result<()> {
    let mut exposed = Vec::new();
    for (path, entry) in contents.entries() {
        // A commit has no such permissions, so the working tree is consulted for it too.
        if let Ok(metadata) = directory.join(path).symlink_metadata()
            && metadata.is_file()
            && (mode_of(&metadata) & 0o004 == 0 || is_in_private_directory(directory, path))
            && !entry.marks().is_private
            && !is_public(path, args)
        {
            exposed.push(path.clone());
        }
    }
    refuse(
        "these files are private here, but every user of the machines could read them",
        &exposed,
        "pass --private, --exclude or --public for them, or --public '*' if the cause is a strict umask",
    )
}

/// Returns `true` if other users cannot enter a directory of `path`. The mode of `root` is ignored, because that is often a home
/// or a temporary directory.
fn is_in_private_directory(root: &Path, path: &str) -> bool {
    let mut directories = path.match_indices('/').map(|(end, _)| root.join(&path[..end]));
    directories.any(|directory| directory.metadata().is_ok_and(|metadata| mode_of(&metadata) & 0o001 == 0))
}

/// Returns `true` if `--public` matches a file, or the output of a template.
fn is_public(path: &str, args: &PackingArgs) -> bool {
    let output = path.strip_suffix(TEMPLATE_SUFFIX).unwrap_or(path);
    matches_any(&args.public, path, false) || matches_any(&args.public, output, false)
}

fn matches_any(globs: &[Glob], path: impl AsRef<Path>, is_directory: bool) -> bool {
    globs.iter().any(|glob| glob.matches(path.as_ref(), is_directory))
}

/// Prints a warning, unless there are no paths.
fn warn(problem: &str, paths: &[String], advice: &str) {
    if !paths.is_empty() {
        eprintln!("warning: {problem}: {}; {advice}", format_paths(paths));
    }
}

/// Fails, unless there are no paths.
fn refuse(problem: &str, paths: &[String], advice: &str) -> anyhow::Result<()> {
    ensure!(paths.is_empty(), "{problem}: {}; {advice}", format_paths(paths));
    Ok(())
}
