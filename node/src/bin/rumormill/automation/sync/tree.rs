//! Writes the files of a release, and detects later changes to them.

use crate::os::files::{change_stamp, create_private_file, create_symlink, mode_of, permissions_from_mode};
use rumormill_disk::sync_directory;
use rumormill_node::archive::{Contents, Entry, Marks};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// The coarsest resolution of the times in a file system.
const TIME_RESOLUTION: Duration = Duration::from_secs(2);

/// A hash of the metadata of some files. Any write to one of them changes it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Fingerprint(u64);

/// The expected state of each file and link, by its relative path.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Manifest(BTreeMap<PathBuf, Expected>);

#[derive(PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Expected {
    File { mode: u32, size: u64, hash: u64 },
    Link { target: PathBuf },
}

impl Manifest {
    pub(super) fn new(contents: &Contents, mode: u32) -> Self {
        let mut files = BTreeMap::new();
        for (path, entry) in contents.entries() {
            let expected = match entry {
                Entry::File { bytes, is_executable, marks } => Expected::File {
                    mode: file_mode(mode, *is_executable, *marks),
                    size: bytes.len() as u64,
                    hash: xxh3_64(bytes),
                },
                Entry::Link { target } => Expected::Link { target: target.into() },
            };
            files.insert(path.into(), expected);
        }
        Self(files)
    }

    /// Records the present state of the files below `root`, except those in `omitted`.
    pub(super) fn scan(root: &Path, omitted: &BTreeSet<PathBuf>) -> io::Result<Self> {
        let mut files = BTreeMap::new();
        for path in &list_files(root)? - omitted {
            let file = root.join(&path);
            let metadata = file.symlink_metadata()?;
            let expected = if metadata.is_symlink() {
                Expected::Link { target: fs::read_link(file)? }
            } else if metadata.is_file() {
                Expected::File {
                    mode: mode_of(&metadata),
                    size: metadata.len(),
                    hash: xxh3_64(&fs::read(file)?),
                }
            } else {
                continue;
            };
            files.insert(path, expected);
        }
        Ok(Self(files))
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.0.keys()
    }

    /// Returns `true` if `path` is one of the files, or one of their directories.
    pub(super) fn contains(&self, path: &Path) -> bool {
        let mut following = self.0.range::<Path, _>((Bound::Included(path), Bound::Unbounded));
        following.next().is_some_and(|(file, _)| file.starts_with(path))
    }

    /// Returns the relative path of a file below `root` that has been changed or removed.
    pub(super) fn find_change(&self, root: &Path) -> Option<PathBuf> {
        self.paths().find(|path| !self.is_intact(path, root)).cloned()
    }

    /// Returns `true` if the file at `path` below `root` has its expected state.
    fn is_intact(&self, path: &Path, root: &Path) -> bool {
        self.0.get(path).is_some_and(|expected| expected.matches(&root.join(path)).unwrap_or(false))
    }
}

impl Fingerprint {
    /// Returns `None` if a file has changed so recently that another write could keep its time.
    pub(super) fn of(files: impl Iterator<Item = PathBuf>) -> Option<Self> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
        let mut hash = Xxh3::new();
        for file in files {
            let Ok(metadata) = file.symlink_metadata() else { continue };
            let stamp = change_stamp(&metadata)?;
            if stamp.changed_at.abs_diff(now) <= TIME_RESOLUTION {
                return None;
            }
            hash.update(file.as_os_str().as_encoded_bytes());
            hash.update(&stamp.inode.to_le_bytes());
            hash.update(&stamp.changed_at.as_nanos().to_le_bytes());
            hash.update(&metadata.len().to_le_bytes());
        }
        Some(Self(hash.digest()))
    }
}

impl Expected {
    fn matches(&self, path: &Path) -> io::Result<bool> {
        match self {
            Self::Link { target } => Ok(fs::read_link(path)? == *target),
            Self::File { mode, size, hash } => {
                let metadata = path.symlink_metadata()?;
                let is_similar = metadata.is_file() && mode_of(&metadata) == *mode && metadata.len() == *size;
                Ok(is_similar && xxh3_64(&fs::read(path)?) == *hash)
            }
        }
    }
}

/// Returns the relative paths of all entries below `root` that are not directories. A subdirectory that cannot be read,
/// such as one of another user, counts as a file.
pub(super) fn list_files(root: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = Vec::new();
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(root.join(&directory));
        if entries.is_err() && !directory.as_os_str().is_empty() {
            files.push(directory);
            continue;
        }
        for entry in entries? {
            let entry = entry?;
            let list = if entry.file_type()?.is_dir() { &mut directories } else { &mut files };
            list.push(directory.join(entry.file_name()));
        }
    }
    Ok(files.into_iter().collect())
}

/// Removes a directory. Unlike [`fs::remove_dir_all`], it continues after an entry that it may not remove.
pub(super) fn remove_tree(root: &Path) -> io::Result<()> {
    let result = fs::remove_dir_all(root);
    if result.is_err() {
        for path in list_files(root)? {
            let _ = fs::remove_file(root.join(path));
        }
    }
    result
}

/// Creates `root` with `contents`, durably. A file that is equal in the directory `shared` becomes a hard link, if possible.
pub(super) fn write_tree(
    contents: &Contents,
    mode: u32,
    root: &Path,
    shared: Option<&Path>,
) -> io::Result<()> {
    let manifest = Manifest::new(contents, mode);
    let parents = contents.entries().keys().flat_map(|path| Path::new(path).ancestors().skip(1));
    let directories: BTreeSet<PathBuf> =
        parents.map(|parent| root.join(parent)).chain([root.to_owned()]).collect();
    // All directories precede all links, so no path leads through a link, even if the file system ignores case.
    for directory in &directories {
        create_directory(directory, mode)?;
    }
    for (path, entry) in contents.entries() {
        match entry {
            Entry::Link { target } => create_symlink(Path::new(target), &root.join(path))?,
            Entry::File { bytes, is_executable, marks } => {
                if let Some(shared) = shared
                    && manifest.is_intact(Path::new(path), shared)
                    && fs::hard_link(shared.join(path), root.join(path)).is_ok()
                {
                    continue;
                }
                // A reader that opened the file before a change of its mode would keep its access.
                let mut file = create_private_file(&root.join(path))?;
                file.set_permissions(permissions_from_mode(file_mode(mode, *is_executable, *marks))?)?;
                file.write_all(bytes)?;
                file.sync_all()?;
            }
        }
    }
    directories.iter().try_for_each(|directory| sync_directory(directory))
}

/// Creates a directory that the readers of a file with `mode` can enter, and that only its owner can change.
pub(super) fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::create_dir(path)?;
    // An inherited setgid bit passes the parent's group on to the files.
    let inherited = mode_of(&path.metadata()?) & 0o2000;
    fs::set_permissions(path, permissions_from_mode(inherited | 0o700 | (executable_mode(mode) & 0o055))?)
}

fn file_mode(mode: u32, is_executable: bool, marks: Marks) -> u32 {
    let mode = if is_executable { executable_mode(mode) } else { mode };
    if marks.is_private { mode & 0o700 } else { mode }
}

fn executable_mode(mode: u32) -> u32 {
    mode | ((mode & 0o444) >> 2)
}
