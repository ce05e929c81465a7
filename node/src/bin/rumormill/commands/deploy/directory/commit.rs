//! Reads a directory from a commit, with the result that a clean and complete checkout of that commit would give.

use super::filters::{self, Filter};
use super::git::{self, LINK_MODE, SUBMODULE_MODE};
use super::{Source, matches_any};
use crate::args::Glob;
use anyhow::{Context, ensure};
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rumormill_node::archive::{Entry, Limits, Marks};
use std::collections::BTreeMap;
use std::path::{self, Path, PathBuf};

const IGNORE_FILE: &str = ".gitignore";

/// A directory in a commit.
#[derive(Clone)]
pub(super) struct Commit {
    pub(super) id: String,
    /// The top of the working tree.
    repository: PathBuf,
    /// The directory's path in the repository. It is empty, or ends in a slash.
    directory: String,
}

/// A file, link or submodule in a commit.
struct Object {
    repository: PathBuf,
    /// The path in that repository.
    path: String,
    mode: String,
    id: String,
    size: u64,
}

/// Objects by their paths in the bundle.
type Objects = BTreeMap<String, Object>;

/// The objects to pack from each repository, and the paths that are unavailable or ignored.
#[derive(Default)]
struct Listing {
    commits: Vec<(Commit, Objects)>,
    missing: Vec<String>,
    ignored: Vec<String>,
}

/// The ignore files of a commit, by their directories.
struct IgnoreRules(BTreeMap<PathBuf, Gitignore>);

impl Commit {
    pub(super) fn resolve(directory: &Path, reference: &str) -> anyhow::Result<Self> {
        // The working tree need not have the directory.
        let absolute = path::absolute(directory)?;
        let existing =
            absolute.ancestors().find(|path| path.is_dir()).context("it has no parent directory")?;
        let mut directory = git::line(existing, &["rev-parse", "--show-prefix"])?;
        for name in absolute.strip_prefix(existing)? {
            directory += name.to_str().context("its path is not UTF-8")?;
            directory.push('/');
        }
        let repository = existing.canonicalize()?.join(git::line(existing, &["rev-parse", "--show-cdup"])?);
        let commit = format!("{reference}^{{commit}}");
        let id = git::line(existing, &["rev-parse", "--verify", "--end-of-options", &commit])
            .with_context(|| format!("the repository has no commit {reference:?}"))?;
        Ok(Self { id, repository, directory })
    }

    pub(super) fn read(&self, exclusions: &[Glob]) -> anyhow::Result<Source> {
        let mut listing = Listing::default();
        self.list("", exclusions, &mut listing)?;
        let all = listing.commits.iter().flat_map(|(_, objects)| objects);
        let mut sizes = all.map(|(path, object)| (path.clone(), object.size)).collect();
        Limits::CHUNKED.check(&sizes)?;
        let mut entries = BTreeMap::new();
        let mut unfiltered = Vec::new();
        for (commit, mut files) in listing.commits {
            let links: Objects = files.extract_if(.., |_, object| object.mode == LINK_MODE).collect();
            let targets = commit.read_blobs(links.values())?;
            for (path, target) in links.into_keys().zip(targets) {
                let target = String::from_utf8(target).with_context(|| format!("failed to read {path:?}"))?;
                entries.insert(path, Entry::Link { target });
            }
            entries.extend(commit.read_files(&files, &mut sizes, &mut unfiltered)?);
        }
        Ok(Source { entries, missing: listing.missing, ignored: listing.ignored, unfiltered })
    }

    /// Reads files with the conversions that their attributes require, and corrects their `sizes`. Adds the files whose
    /// filter is not configured to `unfiltered`.
    fn read_files(
        &self,
        files: &Objects,
        sizes: &mut BTreeMap<String, u64>,
        unfiltered: &mut Vec<String>,
    ) -> anyhow::Result<BTreeMap<String, Entry>> {
        // An older git ignores this setting, and reads the attributes of the working tree.
        let attributes = format!("attr.tree={}", self.id);
        // The user's line endings would differ between machines.
        let cat_file =
            ["-c", &attributes, "-c", "core.autocrlf=false", "-c", "core.eol=lf", "cat-file", "--filters"];
        let paths = files.values().map(|object| &object.path);
        // `check-attr` demands a working tree, also in a hook that runs in `.git`.
        let filters = filters::find(paths, &self.repository, &["-c", &attributes, "--work-tree=."])?;
        let without_filter =
            files.iter().filter(|(_, object)| filters.get(&object.path) == Some(&Filter::Missing));
        unfiltered.extend(without_filter.map(|(path, _)| path.clone()));

        // The output of a filter can have any size, so the limits apply after each such file. A batch cannot name every path.
        let is_separate = |object: &Object| {
            let has_filter = filters.get(&object.path) == Some(&Filter::Configured);
            has_filter || object.path.starts_with(' ') || object.path.contains(char::is_control)
        };
        let batched = files.values().filter(|object| !is_separate(object));
        let requests: Vec<_> = batched.map(|object| format!("{} {}\n", object.id, object.path)).collect();
        let mut batch = git::blobs(&self.repository, &cat_file, &requests)?.into_iter();
        let mut entries = BTreeMap::new();
        for (path, object) in files {
            let bytes = if is_separate(object) {
                let args = [&cat_file[..], &["--path", &object.path, &object.id]].concat();
                git::exchange(&self.repository, &args, "")
                    .with_context(|| format!("failed to read {path:?}"))?
            } else {
                batch.next().expect("each request has a blob")
            };
            if bytes.len() as u64 != object.size {
                sizes.insert(path.clone(), bytes.len() as u64);
                Limits::CHUNKED.check(sizes)?;
            }
            let is_executable = object.mode == "100755";
            entries.insert(
                path.clone(),
                Entry::File { bytes: bytes.into(), is_executable, marks: Marks::default() },
            );
        }
        Ok(entries)
    }

    /// Reads objects as they are stored.
    fn read_blobs<'a>(&self, objects: impl Iterator<Item = &'a Object>) -> anyhow::Result<Vec<Vec<u8>>> {
        let requests: Vec<_> = objects.map(|object| format!("{}\n", object.id)).collect();
        git::blobs(&self.repository, &["cat-file"], &requests)
    }

    /// Adds the objects in the directory, whose path in the bundle is `prefix`.
    fn list(&self, prefix: &str, exclusions: &[Glob], listing: &mut Listing) -> anyhow::Result<()> {
        let objects = self.objects()?;
        let rules = IgnoreRules::read(&objects, self)?;
        let mut included = Objects::new();
        for object in objects {
            let Some(name) = object.path.strip_prefix(&self.directory) else { continue };
            let path = format!("{prefix}{name}");
            let is_submodule = object.mode == SUBMODULE_MODE;
            if matches_any(exclusions, &path, is_submodule) {
                continue;
            }
            if rules.ignores(&object, Path::new(&self.directory)) {
                listing.ignored.push(path);
            } else if !is_submodule {
                ensure!(!path.contains(char::REPLACEMENT_CHARACTER), "the path {path:?} is not UTF-8");
                included.insert(path, object);
            } else if let Some(submodule) = object.submodule()? {
                submodule.list(&format!("{path}/"), exclusions, listing)?;
            } else {
                listing.missing.push(format!("{path}/"));
            }
        }
        listing.commits.push((self.clone(), included));
        Ok(())
    }

    /// Returns the objects in the directory, and the ignore files above it.
    fn objects(&self) -> anyhow::Result<Vec<Object>> {
        let mut paths = vec![format!("./{}", self.directory), IGNORE_FILE.to_owned()];
        for (end, _) in self.directory.match_indices('/') {
            paths.push(format!("./{}/{IGNORE_FILE}", &self.directory[..end]));
        }
        let mut args = vec!["ls-tree", "-r", "-z", "--long", &self.id, "--"];
        args.extend(paths.iter().map(String::as_str));
        let mut objects = Vec::new();
        for record in git::records(&self.repository, &args)? {
            let (fields, path) = record.split_once('\t').context("git listed an object without a path")?;
            let fields: Vec<_> = fields.split_whitespace().collect();
            let [mode, _kind, id, size] =
                fields.try_into().ok().context("git listed an object in an unknown form")?;
            objects.push(Object {
                repository: self.repository.clone(),
                path: path.to_owned(),
                mode: mode.to_owned(),
                id: id.to_owned(),
                size: if mode == SUBMODULE_MODE {
                    0
                } else {
                    size.parse().with_context(|| format!("git lacks {path:?}"))?
                },
            });
        }
        Ok(objects)
    }
}

impl Object {
    fn is_ignore_file(&self) -> bool {
        Path::new(&self.path).ends_with(IGNORE_FILE)
            && !matches!(self.mode.as_str(), LINK_MODE | SUBMODULE_MODE)
    }

    /// Returns the commit of a submodule, or `None` if it has not been fetched.
    fn submodule(&self) -> anyhow::Result<Option<Commit>> {
        let repository = self.repository.join(&self.path);
        if !git::is_checked_out(&repository) || !git::succeeds(&repository, &["cat-file", "-e", &self.id])? {
            return Ok(None);
        }
        Ok(Some(Commit { id: self.id.clone(), repository, directory: String::new() }))
    }
}

impl IgnoreRules {
    fn read(objects: &[Object], commit: &Commit) -> anyhow::Result<Self> {
        let files = objects.iter().filter(|object| object.is_ignore_file());
        let blobs = commit.read_blobs(files.clone())?;
        let mut rules = BTreeMap::new();
        for (object, blob) in files.zip(blobs) {
            let path = Path::new(&object.path);
            let mut builder = GitignoreBuilder::new(".");
            for line in String::from_utf8_lossy(&blob).trim_start_matches('\u{feff}').lines() {
                // A working tree skips such a rule too, because git does not apply it to tracked files.
                let _ = builder.add_line(None, line);
            }
            rules.insert(path.with_file_name(""), builder.build()?);
        }
        Ok(Self(rules))
    }

    /// Returns `true` if a rule matches the object, or one of its directories below `root`.
    fn ignores(&self, object: &Object, root: &Path) -> bool {
        let path = Path::new(&object.path);
        let mut directories = path.ancestors().skip(1).take_while(|directory| *directory != root);
        self.matches(path, object.mode == SUBMODULE_MODE)
            || directories.any(|directory| self.matches(directory, true))
    }

    fn matches(&self, path: &Path, is_directory: bool) -> bool {
        // The nearest file with a matching rule decides.
        for directory in path.ancestors().skip(1) {
            let Some(rules) = self.0.get(directory) else { continue };
            let relative = path.strip_prefix(directory).expect("an ancestor is a prefix");
            let verdict = rules.matched(relative, is_directory);
            if !verdict.is_none() {
                return verdict.is_ignore();
            }
        }
        false
    }
}
