//! The path at which the service finds its files, and the atomic switch of that path to another release.
//!
//! By default, the path is a link to `.NAME.sync/N/files`. With `--keep-directory` it is a directory, which a service can keep
//! open or mount:
//!
//! | Entry | Content |
//! |---|---|
//! | `..N` | The files of the active release N, which have moved here from `.NAME.sync/N/files` |
//! | `..data` | A link to `..N` |
//! | Any other name | A link to the same name in `..data` |
//!
//! All other releases stay outside, because a service that reads the directory recursively would load them too.
//!
//! A switch only renames, so it needs no space on the disk. Each release has spare copies of its links for that purpose.

use super::tree::{Manifest, create_directory};
use crate::os::files::create_symlink;
use crate::os::mounts::{self, MountedPath};
use crate::os::working_directories::{Server, find_servers_below};
use crate::support::locked_file::hidden_sibling;
use anyhow::{Context, bail, ensure};
use rumormill_disk::sync_directory;
use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};
use tracing::warn;

const FILES: &str = "files";
const SPARE_LINK: &str = "link";
const SPARE_ENTRIES: &str = "links";

/// The start of the names that a kept directory uses for itself.
const RESERVED_PREFIX: &str = "..";
const DATA_LINK: &str = "..data";

pub(super) struct Layout {
    path: PathBuf,
    store: PathBuf,
    keeps_directory: bool,
    mode: u32,
}

impl Layout {
    /// Fails if the path belongs to another program.
    pub(super) fn new(given: &Path, keeps_directory: bool, mode: u32) -> anyhow::Result<Self> {
        // Collecting the components removes a trailing slash, which would make calls follow the link.
        let path: PathBuf = path::absolute(given)?.components().collect();
        ensure!(path.file_name().is_some(), "the path {} must end in a name", given.display());
        let layout = Self { store: hidden_sibling(&path, "sync"), path, keeps_directory, mode };
        let shown = layout.path.display();
        if layout.path.is_symlink() || !layout.path.is_dir() {
            layout.read_plain_link()?;
        } else if keeps_directory {
            let is_own = layout.linked_release()?.is_some() || layout.foreign_entries()?.is_empty();
            ensure!(
                is_own,
                "{shown} contains files, and `sync` did not create them; move them away, or choose another path"
            );
        } else if layout.path.join(DATA_LINK).is_symlink() {
            bail!("{shown} was created with --keep-directory; pass that option, or remove the directory");
        } else {
            layout.read_plain_link()?;
        }
        Ok(layout)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn store(&self) -> &Path {
        &self.store
    }

    pub(super) fn release_directory(&self, number: u64) -> PathBuf {
        self.store.join(number.to_string())
    }

    /// Returns the present location of a release's files.
    pub(super) fn files(&self, number: u64) -> PathBuf {
        let inside = self.path.join(inner_name(number));
        if self.keeps_directory && inside.is_dir() {
            inside
        } else {
            self.release_directory(number).join(FILES)
        }
    }

    /// Creates the kept directory, in place of the link of an earlier run without the option. The store must exist.
    pub(super) fn create_kept_directory(&self) -> anyhow::Result<()> {
        if !self.keeps_directory {
            return Ok(());
        }
        if self.path.is_symlink() {
            self.read_plain_link()?;
            fs::remove_file(&self.path)?;
            warn!(
                "replaced the link with a directory; restart a service that has opened or mounted the link"
            );
        }
        if !self.path.exists() {
            create_directory(&self.path, self.mode)
                .with_context(|| format!("failed to create {}", self.path.display()))?;
        }
        Ok(())
    }

    /// Fails if no release could move into the kept directory.
    pub(super) fn check_same_mount(&self) -> anyhow::Result<()> {
        // Linux compares the mounts before it looks up the names.
        let name = format!("{RESERVED_PREFIX}absent");
        let is_mount_point = self.keeps_directory
            && fs::rename(self.store.join(&name), self.path.join(&name))
                .is_err_and(|error| error.kind() == ErrorKind::CrossesDevices);
        ensure!(!is_mount_point, "{} is a mount point; choose a subdirectory of it", self.path.display());
        Ok(())
    }

    /// Fails if the layout needs one of these paths for itself.
    pub(super) fn check_paths<'a>(&self, mut paths: impl Iterator<Item = &'a String>) -> anyhow::Result<()> {
        match paths.find(|path| self.keeps_directory && path.starts_with(RESERVED_PREFIX)) {
            Some(path) => {
                bail!("with --keep-directory, the name {path:?} is reserved, because it starts with `..`")
            }
            None => Ok(()),
        }
    }

    /// Returns the release to which the link points, or `None` if there is no link. Fails if `sync` did not create it.
    pub(super) fn linked_release(&self) -> anyhow::Result<Option<u64>> {
        if !self.keeps_directory {
            return self.read_plain_link();
        }
        let link = self.link();
        let Some(target) = read_link(&link)? else { return Ok(None) };
        Ok(Some(inner_number(target.as_os_str()).with_context(|| foreign(&link))?))
    }

    /// Points the link to a release, atomically. After an error, the link is unchanged.
    pub(super) fn switch(&self, number: u64) -> anyhow::Result<()> {
        let linked = self.linked_release()?;
        if self.keeps_directory {
            self.move_in(number, linked)?;
        }
        let spare = self.release_directory(number).join(SPARE_LINK);
        ensure_link(&self.link_target(number), &spare)?;
        fs::rename(spare, self.link())?;
        let tidied =
            sync_directory(&self.link().with_file_name(".")).map_err(Into::into).and_then(|()| self.tidy());
        if let Err(error) = tidied.and_then(|()| Ok(self.create_spare_links(number)?)) {
            warn!("failed to write to the disk after the switch: {error:#}");
        }
        Ok(())
    }

    /// Moves the inactive releases out of the kept directory, and removes the links to their files.
    pub(super) fn tidy(&self) -> anyhow::Result<()> {
        if !self.keeps_directory || !self.path.is_dir() {
            return Ok(());
        }
        let linked = self.linked_release()?;
        for name in list_names(&self.path)? {
            let path = self.path.join(&name);
            match inner_number(&name) {
                Some(number) if Some(number) == linked => {}
                Some(number) if self.release_directory(number).is_dir() => {
                    fs::rename(path, self.release_directory(number).join(FILES))?;
                }
                Some(_) => fs::remove_dir_all(path)?,
                None if self.is_entry_link(&name)
                    && self.path.join(entry_target(&name)).symlink_metadata().is_err() =>
                {
                    fs::remove_file(path)?;
                }
                None => {}
            }
        }
        Ok(())
    }

    /// Returns a link of the kept directory that another program has replaced or removed.
    pub(super) fn find_changed_entry(&self, expected: &Manifest) -> Option<PathBuf> {
        if !self.keeps_directory {
            return None;
        }
        let names: BTreeSet<_> = expected.paths().filter_map(|path| path.iter().next()).collect();
        names.into_iter().find(|name| !self.is_entry_link(name)).map(PathBuf::from)
    }

    /// Returns an entry that another program has added to the kept directory.
    pub(super) fn find_added_entry(&self, expected: &Manifest) -> io::Result<Option<PathBuf>> {
        if !self.keeps_directory {
            return Ok(None);
        }
        Ok(self.foreign_entries()?.into_iter().map(PathBuf::from).find(|name| !expected.contains(name)))
    }

    /// Fails if a mount or a server holds a directory that the release `active` has replaced, and so cannot see its files.
    pub(super) fn check_holders(&self, active: u64) -> anyhow::Result<()> {
        let parent = self.path.parent().unwrap_or(&self.path);
        let active_files = self.files(active);
        for MountedPath { path, is_deleted } in mounts::find_below(parent) {
            let path = parent.join(path);
            let is_release = path.starts_with(&self.store) && path != self.store;
            let is_stale = if is_deleted {
                path.starts_with(&self.store) || path.starts_with(&self.path)
            } else {
                is_release && !path.starts_with(&active_files)
            };
            ensure!(!is_stale, "a container or another mount still shows {}", path.display());
        }
        for Server { process_id, path } in find_servers_below(&self.store) {
            let path = self.store.join(path);
            let is_stale = path != self.store && !path.starts_with(&active_files);
            ensure!(!is_stale, "the working directory of process {process_id} is still {}", path.display());
        }
        Ok(())
    }

    /// Returns the highest number of a release in the store or in the kept directory.
    pub(super) fn last_release_number(&self) -> anyhow::Result<u64> {
        let linked = self.linked_release()?;
        Ok(self.release_numbers()?.into_iter().chain(linked).max().unwrap_or(0))
    }

    pub(super) fn release_numbers(&self) -> io::Result<Vec<u64>> {
        Ok(list_names(&self.store)?.iter().filter_map(|name| name.to_str()?.parse().ok()).collect())
    }

    /// Prepares the kept directory, so that only the switch of `..data` remains.
    fn move_in(&self, number: u64, linked: Option<u64>) -> anyhow::Result<()> {
        self.create_kept_directory()?;
        let inside = self.path.join(inner_name(number));
        if !inside.is_dir() {
            fs::rename(self.files(number), &inside)?;
        }
        // An editor replaces a link with a file. That edit belongs to the old release, and returns with its restore.
        for name in self.foreign_entries()? {
            let owner = linked.unwrap_or(number);
            let moved = replace_entry(&self.path.join(&name), &self.files(owner).join(&name));
            // The directory of another user cannot be moved. It can stay unless the release needs its name.
            if inside.join(&name).symlink_metadata().is_ok() {
                moved?;
            }
        }
        let spares = self.release_directory(number).join(SPARE_ENTRIES);
        for name in list_names(&inside)?.into_iter().filter(|name| !self.is_entry_link(name)) {
            let link = self.path.join(&name);
            if fs::rename(spares.join(&name), &link).is_err() {
                create_symlink(&entry_target(&name), &link)?;
            }
        }
        Ok(sync_directory(&self.path)?)
    }

    fn create_spare_links(&self, number: u64) -> io::Result<()> {
        let directory = self.release_directory(number);
        ensure_link(&self.link_target(number), &directory.join(SPARE_LINK))?;
        if self.keeps_directory {
            let spares = directory.join(SPARE_ENTRIES);
            fs::create_dir_all(&spares)?;
            for name in list_names(&self.files(number))? {
                ensure_link(&entry_target(&name), &spares.join(name))?;
            }
        }
        Ok(())
    }

    /// Returns the link that selects the release.
    fn link(&self) -> PathBuf {
        if self.keeps_directory { self.path.join(DATA_LINK) } else { self.path.clone() }
    }

    fn link_target(&self, number: u64) -> PathBuf {
        if self.keeps_directory { inner_name(number).into() } else { self.plain_link_target(number) }
    }

    /// Returns a relative path, so that the link also works where its parent is mounted into a container.
    fn plain_link_target(&self, number: u64) -> PathBuf {
        Path::new(self.store.file_name().unwrap_or_default()).join(number.to_string()).join(FILES)
    }

    fn read_plain_link(&self) -> anyhow::Result<Option<u64>> {
        let Some(target) = read_link(&self.path)? else { return Ok(None) };
        match target.iter().nth(1).and_then(|name| name.to_str()?.parse().ok()) {
            Some(number) if target == self.plain_link_target(number) => Ok(Some(number)),
            _ => bail!(foreign(&self.path)),
        }
    }

    fn is_entry_link(&self, name: &OsStr) -> bool {
        fs::read_link(self.path.join(name)).is_ok_and(|target| target == entry_target(name))
    }

    /// Returns the entries of the kept directory that `sync` did not create.
    fn foreign_entries(&self) -> io::Result<Vec<OsString>> {
        let mut names = list_names(&self.path)?;
        names.retain(|name| name != DATA_LINK && inner_number(name).is_none() && !self.is_entry_link(name));
        Ok(names)
    }
}

fn inner_name(number: u64) -> String {
    format!("{RESERVED_PREFIX}{number}")
}

fn inner_number(name: &OsStr) -> Option<u64> {
    name.to_str()?.strip_prefix(RESERVED_PREFIX)?.parse().ok()
}

fn entry_target(name: &OsStr) -> PathBuf {
    Path::new(DATA_LINK).join(name)
}

/// Returns `None` if `path` does not exist, and an empty target if it is not a link.
fn read_link(path: &Path) -> anyhow::Result<Option<PathBuf>> {
    match fs::read_link(path) {
        Ok(target) => Ok(Some(target)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(Some(PathBuf::new())),
        Err(error) => bail!("failed to read {}: {error}", path.display()),
    }
}

fn ensure_link(target: &Path, link: &Path) -> io::Result<()> {
    match fs::read_link(link) {
        Ok(existing) if existing == target => return Ok(()),
        Ok(_) => fs::remove_file(link)?,
        Err(_) => {}
    }
    create_symlink(target, link)
}

/// Renames `from`, even if `to` is an entry of another type.
fn replace_entry(from: &Path, to: &Path) -> io::Result<()> {
    match to.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(to)?,
        Ok(_) if from.symlink_metadata()?.is_dir() => fs::remove_file(to)?,
        _ => {}
    }
    fs::rename(from, to)
}

fn list_names(directory: &Path) -> io::Result<Vec<OsString>> {
    fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name())).collect()
}

fn foreign(path: &Path) -> String {
    format!("{} exists, and `sync` did not create it; move it away, or choose another path", path.display())
}
