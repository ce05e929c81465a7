//! Reads a directory from a commit, with the result that a clean and complete checkout of that commit would give.

use super::git::{self, LINK_MODE, SUBMODULE_MODE};
use super::{Source, matches_any, warn_of_omitted_tracked_file};
use crate::args::Glob;
use anyhow::{Context, ensure};
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rumormill_node::archive::{Entry, Limits, Marks};
use std::collections::BTreeMap;
use std::path::{self, Path, PathBuf};

const IGNORE_FILE: &str = ".gitignore";

/// A directory in a commit.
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
    commit: String,
    /// The path in that repository.
    path: String,
    mode: String,
    id: String,
    size: u64,
}

/// The objects to pack, and the submodules that are unavailable, by their paths in the bundle.
#[derive(Default)]
struct Listing {
    objects: BTreeMap<String, Object>,
    missing: Vec<String>,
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
        let mut sizes: BTreeMap<_, _> =
            listing.objects.iter().map(|(path, object)| (path.clone(), object.size)).collect();
        Limits::CHUNKED.check(&sizes)?;
        let mut entries = BTreeMap::new();
        for (path, object) in listing.objects {
            let entry = object.read().with_context(|| format!("failed to read {path:?}"))?;
            // A filter can change the size.
            if entry.bytes().len() as u64 != object.size {
                sizes.insert(path.clone(), entry.bytes().len() as u64);
                Limits::CHUNKED.check(&sizes)?;
            }
            entries.insert(path, entry);
        }
        Ok(Source { entries, missing: listing.missing })
    }

    /// Adds the objects in the directory, whose path in the bundle is `prefix`.
    fn list(&self, prefix: &str, exclusions: &[Glob], listing: &mut Listing) -> anyhow::Result<()> {
        let objects = self.objects()?;
        let rules = IgnoreRules::read(&objects)?;
        for object in objects {
            let Some(name) = object.path.strip_prefix(&self.directory) else { continue };
            let path = format!("{prefix}{name}");
            let is_submodule = object.mode == SUBMODULE_MODE;
            if matches_any(exclusions, &path, is_submodule) {
                continue;
            }
            if rules.ignores(&object, Path::new(&self.directory)) {
                warn_of_omitted_tracked_file(&path);
            } else if !is_submodule {
                ensure!(!path.contains(char::REPLACEMENT_CHARACTER), "the path {path:?} is not UTF-8");
                listing.objects.insert(path, object);
            } else if let Some(submodule) = object.submodule()? {
                submodule.list(&format!("{path}/"), exclusions, listing)?;
            } else {
                listing.missing.push(format!("{path}/"));
            }
        }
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
                commit: self.id.clone(),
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
    fn read(&self) -> anyhow::Result<Entry> {
        if self.mode == LINK_MODE {
            return Ok(Entry::Link { target: String::from_utf8(self.read_blob()?)? });
        }
        // Without its filter, an encrypted file or one in Git LFS would be deployed as it is stored.
        let path = format!("--path={}", self.path);
        // An older git ignores this setting, and reads the attributes of the working tree.
        let attributes = format!("attr.tree={}", self.commit);
        let bytes =
            git::bytes(&self.repository, &["-c", &attributes, "cat-file", "--filters", &path, &self.id])?;
        Ok(Entry::File { bytes: bytes.into(), is_executable: self.mode == "100755", marks: Marks::default() })
    }

    fn read_blob(&self) -> anyhow::Result<Vec<u8>> {
        git::bytes(&self.repository, &["cat-file", "blob", &self.id])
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
    fn read(objects: &[Object]) -> anyhow::Result<Self> {
        let mut rules = BTreeMap::new();
        for object in objects {
            let path = Path::new(&object.path);
            if !path.ends_with(IGNORE_FILE) || matches!(object.mode.as_str(), LINK_MODE | SUBMODULE_MODE) {
                continue;
            }
            let mut builder = GitignoreBuilder::new(".");
            for line in String::from_utf8_lossy(&object.read_blob()?).trim_start_matches('\u{feff}').lines() {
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
