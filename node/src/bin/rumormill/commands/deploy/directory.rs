//! Packs a directory, and warns of each way in which the bundle may differ from the operator's intent.

mod git;
mod filters;
mod checkout;
mod working_tree;
mod commit;

use crate::args::{Glob, PackingArgs};
use crate::automation::render::template::check_syntax;
use crate::os::files::mode_of;
use crate::support::exit::ExitError;
use anyhow::{anyhow, ensure};
use rumormill_agent::chunks::ChunkHash;
use rumormill_node::archive::{ArchiveError, Chunks, Contents, Entry, Files, TEMPLATE_SUFFIX};
use std::collections::BTreeMap;
use std::path::Path;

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
    /// The submodules and files that git tracks, but that the checkout lacks.
    pub(super) missing: Vec<String>,
    /// The start of the commit's ID, with `--commit`.
    pub(super) revision: Option<String>,
    /// The templates that list keys, services or members.
    pub(super) listing_templates: Vec<String>,
}

pub(super) struct Chunked {
    pub(super) manifest: ChunkHash,
    pub(super) chunks: Chunks,
    pub(super) digest: String,
}

/// The files of a working tree or a commit, without marks.
struct Source {
    entries: BTreeMap<String, Entry>,
    missing: Vec<String>,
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

pub(super) fn warn_of_lost_privacy(exposed_paths: &[String]) {
    warn("these deployed files will no longer be private", exposed_paths, "repeat --private to keep them so");
}

pub(super) fn pack(directory: &Path, args: &PackingArgs) -> anyhow::Result<Packed> {
    let packed = read_and_pack(directory, args);
    packed.map_err(|error| ExitError::usage(format!("cannot bundle {}: {error:#}", directory.display())))
}

/// Returns `true` if `path` is `other`, or is below it.
pub(super) fn is_within(path: &str, other: &str) -> bool {
    Path::new(path).starts_with(other)
}

pub(super) fn format_paths<'a>(paths: impl IntoIterator<Item = &'a String>) -> String {
    let mut names: Vec<_> = paths.into_iter().map(|path| format!("{path:?}")).collect();
    if names.len() > PATHS_SHOWN_MAX {
        let omitted = names.split_off(PATHS_SHOWN_MAX);
        names.push(format!("and {} more", omitted.len()));
    }
    names.join(", ")
}

fn read_and_pack(directory: &Path, args: &PackingArgs) -> anyhow::Result<Packed> {
    let mut revision = None;
    let Source { mut entries, missing } = match &args.commit {
        Some(reference) => {
            let commit = commit::Commit::resolve(directory, reference)?;
            revision = Some(commit.id.chars().take(REVISION_DIGITS).collect());
            commit.read(&args.exclude)?
        }
        None => working_tree::read(directory, &args.exclude)?,
    };
    warn(
        "the checkout is incomplete, so the bundle lacks these submodules or files",
        &missing,
        "run `git submodule update --init --recursive` or `git sparse-checkout disable`",
    );
    ensure!(!entries.is_empty(), "it has no files, or all of them are ignored");
    for entry in entries.values_mut() {
        if let Entry::Link { target } = entry {
            *target = normalize_link_target(target);
        }
    }
    mark_files(&mut entries, args)?;
    warn_of_unused_patterns(args);
    let contents = Contents::new(entries)?;
    warn_of_lfs_pointers(&contents);
    let mut listing_templates = Vec::new();
    for (path, source) in contents.templates() {
        let has_listing = check_syntax(path, source).map_err(|error| {
            anyhow!(
                "{error:#}\nIf {path:?} is a template for another program, keep it unchanged with --literal and its path, \
                 or all templates with --literal '*.j2'"
            )
        })?;
        if has_listing {
            listing_templates.push(path.to_owned());
        }
    }
    warn_of_unmarked_private_files(&contents, directory);
    match contents.pack() {
        Ok(archive) => Ok(Packed { contents, archive, chunked: None, missing, revision, listing_templates }),
        Err(ArchiveError::TooLarge { .. } | ArchiveError::TooManyFiles { .. }) => {
            let (manifest, chunks) = contents.pack_in_chunks()?;
            let digest = Files::Unpacked(contents.clone()).outline()?.digest();
            let chunked = Some(Chunked { manifest, chunks, digest });
            Ok(Packed {
                contents,
                archive: manifest.to_string(),
                chunked,
                missing,
                revision,
                listing_templates,
            })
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
    let mut links = Vec::new();
    for (path, entry) in entries {
        let Entry::File { marks, .. } = entry else {
            if matches_any(&args.private, path, false) {
                links.push(path.clone());
            }
            continue;
        };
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
    warn("--private has no effect on these links", &links, "make sure that it matches their targets");
    Ok(())
}

fn warn_of_unused_patterns(args: &PackingArgs) {
    for (flag, globs) in [("--exclude", &args.exclude), ("--literal", &args.literal)] {
        let unused: Vec<_> =
            globs.iter().filter(|glob| !glob.has_matched()).map(|glob| glob.text.clone()).collect();
        let advice = "a pattern is relative to the directory, and does not start with `./`";
        warn(&format!("these patterns of {flag} have no effect"), &unused, advice);
    }
}

fn warn_of_lfs_pointers(contents: &Contents) {
    let pointers =
        contents.entries().iter().filter(|(_, entry)| entry.bytes().starts_with(LFS_POINTER_START));
    let paths: Vec<_> = pointers.map(|(path, _)| path.clone()).collect();
    warn(
        "the bundle has Git LFS pointers instead of these files",
        &paths,
        "install git-lfs, and run `git lfs pull`",
    );
}

fn warn_of_unmarked_private_files(contents: &Contents, directory: &Path) {
    let mut exposed = Vec::new();
    for (path, entry) in contents.entries() {
        // A commit has no such permissions, so the working tree is consulted for it too.
        if let Ok(metadata) = directory.join(path).symlink_metadata()
            && metadata.is_file()
            && mode_of(&metadata) & 0o004 == 0
            && !entry.marks().is_private
        {
            exposed.push(path.clone());
        }
    }
    warn(
        "these files are private here, but will get the `--mode` of `sync`, which is 644 by default",
        &exposed,
        "pass --private or --exclude for them",
    );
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

fn warn_of_omitted_tracked_file(path: &str) {
    eprintln!("warning: the bundle omits the tracked file {path:?}, because an ignore rule matches it");
}
