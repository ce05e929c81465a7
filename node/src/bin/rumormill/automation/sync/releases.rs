//! The link `NAME`, and the directory `.NAME.sync` next to it:
//!
//! | Path | Content |
//! |---|---|
//! | `journal.json` | The good release, and the attempts of each version |
//! | `N/files` | The files of release N, to which the link points |
//! | `N/bundle.json`, `N/manifest.json` | Their source, and their expected state |
//! | `N/link` | A spare link, so that a restore needs no space on the disk |

use super::tree::{Manifest, create_directory, write_tree};
use crate::os::files::create_symlink;
use crate::support::exit::ExitError;
use crate::support::locked_file::{LockedFile, hidden_sibling};
use anyhow::{Context, bail, ensure};
use rumormill_agent::deploy::Bundle;
use rumormill_agent::sync::{Journal, Release};
use rumormill_disk::sync_directory;
use rumormill_node::archive::Contents;
use rumormill_node::draft::{Draft, PRIVATE};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};
use tracing::warn;

const JOURNAL: &str = "journal.json";
const BUNDLE: &str = "bundle.json";
const MANIFEST: &str = "manifest.json";
const FILES: &str = "files";
const SPARE_LINK: &str = "link";

pub(super) struct Releases {
    link: PathBuf,
    store: PathBuf,
    mode: u32,
    pub(super) journal_file: LockedFile,
}

impl Releases {
    /// Locks the directory. Fails if it, or the link, belongs to another program.
    pub(super) fn open(given: &Path, mode: u32) -> anyhow::Result<Self> {
        // Collecting the components removes a trailing slash, which would make calls follow the link.
        let link: PathBuf = path::absolute(given)?.components().collect();
        read_link(&link).map_err(ExitError::usage)?;
        let store = hidden_sibling(&link, "sync");
        let journal = store.join(JOURNAL);
        match create_directory(&store, 0o644) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                let is_own =
                    hidden_sibling(&journal, "lock").exists() || fs::read_dir(&store)?.next().is_none();
                ensure!(
                    is_own && !store.is_symlink(),
                    "`sync` did not create {}; move it away",
                    store.display()
                );
            }
            created => created.with_context(|| format!("failed to create {}", store.display()))?,
        }
        sync_directory(&link.with_file_name("."))?;
        Ok(Self { link, store, mode, journal_file: LockedFile::acquire(&journal)? })
    }

    pub(super) fn link(&self) -> &Path {
        &self.link
    }

    pub(super) fn linked_release(&self) -> anyhow::Result<Option<u64>> {
        read_link(&self.link)
    }

    pub(super) fn read_journal(&self) -> anyhow::Result<Journal> {
        let path = self.journal_file.path();
        let Some(text) = read_if_present(path)? else { return Ok(Journal::default()) };
        serde_json::from_str(&text).with_context(|| damaged(path))
    }

    pub(super) fn save_journal(&self, journal: &Journal) -> anyhow::Result<()> {
        write_private(self.journal_file.path(), &serde_json::to_string(journal)?)
    }

    /// Returns `None` if the release has been removed.
    pub(super) fn read_release(&self, number: Option<u64>) -> anyhow::Result<Option<Release>> {
        let Some(number) = number else { return Ok(None) };
        let path = self.directory(number).join(BUNDLE);
        let Some(text) = read_if_present(&path)? else { return Ok(None) };
        Ok(Some(Release { number, bundle: Bundle::parse(&text).with_context(|| damaged(&path))? }))
    }

    /// Writes a release, and returns the path of its files.
    pub(super) fn write(&self, release: &Release, contents: &Contents) -> anyhow::Result<PathBuf> {
        let directory = self.directory(release.number);
        // A link to a release that was removed by hand must not expose the new files.
        if self.linked_release()? == Some(release.number) {
            fs::remove_file(&self.link)?;
        }
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        create_directory(&directory, self.mode)?;
        write_tree(contents, self.mode, &directory.join(FILES))?;
        write_private(
            &directory.join(MANIFEST),
            &serde_json::to_string(&Manifest::new(contents, self.mode))?,
        )?;
        write_private(&directory.join(BUNDLE), &release.bundle.to_json())?;
        sync_directory(&self.store)?;
        Ok(directory.join(FILES))
    }

    /// Points the link to a release, atomically. After an error, the link is unchanged.
    pub(super) fn switch(&self, number: u64) -> anyhow::Result<()> {
        self.linked_release()?;
        fs::rename(self.ensure_spare_link(number)?, &self.link)?;
        if let Err(error) =
            sync_directory(&self.link.with_file_name(".")).and_then(|()| self.ensure_spare_link(number))
        {
            warn!(target: "rumormill::sync", "failed to write to the disk after the switch: {error}");
        }
        Ok(())
    }

    /// Returns `true` if the release was written from `contents`, with the present `--mode`.
    pub(super) fn has_contents(&self, number: u64, contents: &Contents) -> bool {
        self.read_manifest(number).is_ok_and(|manifest| manifest == Manifest::new(contents, self.mode))
    }

    /// Fails unless the link points to the release, and its files are unchanged.
    pub(super) fn verify(&self, number: u64) -> anyhow::Result<()> {
        ensure!(self.linked_release()? == Some(number), "another program has changed the link");
        match self.read_manifest(number)?.find_change(&self.link)? {
            Some(path) => bail!("another program has changed {path:?}"),
            None => Ok(()),
        }
    }

    pub(super) fn remove_all_but(&self, kept: &[u64]) -> anyhow::Result<()> {
        let linked = self.linked_release().ok().flatten();
        for entry in fs::read_dir(&self.store)? {
            if let Ok(number) = entry?.file_name().to_string_lossy().parse()
                && !kept.contains(&number)
                && linked != Some(number)
            {
                fs::remove_dir_all(self.directory(number))?;
            }
        }
        Ok(())
    }

    fn directory(&self, number: u64) -> PathBuf {
        self.store.join(number.to_string())
    }

    fn read_manifest(&self, number: u64) -> anyhow::Result<Manifest> {
        Ok(serde_json::from_slice(&fs::read(self.directory(number).join(MANIFEST))?)?)
    }

    fn ensure_spare_link(&self, number: u64) -> io::Result<PathBuf> {
        let spare = self.directory(number).join(SPARE_LINK);
        if !spare.is_symlink() {
            create_symlink(&link_target(number, &self.link), &spare)?;
        }
        Ok(spare)
    }
}

/// Returns a relative path, so that the link also works where its parent is mounted into a container.
fn link_target(number: u64, link: &Path) -> PathBuf {
    let name = Path::new(link.file_name().unwrap_or_default());
    hidden_sibling(name, "sync").join(number.to_string()).join(FILES)
}

/// Returns the release to which `link` points, or `None` if it does not exist. Fails if `sync` did not create it.
fn read_link(link: &Path) -> anyhow::Result<Option<u64>> {
    let target = match fs::read_link(link) {
        Ok(target) => target,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) if error.kind() == ErrorKind::InvalidInput => PathBuf::new(),
        Err(error) => bail!("failed to read {}: {error}", link.display()),
    };
    match target.iter().nth(1).and_then(|name| name.to_str()?.parse().ok()) {
        Some(number) if target == link_target(number, link) => Ok(Some(number)),
        _ => bail!(
            "{} exists, and `sync` did not create it; move it away, or choose another path",
            link.display()
        ),
    }
}

fn read_if_present(path: &Path) -> anyhow::Result<Option<String>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("failed to read {}", path.display())),
    }
}

fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    let written =
        Draft::write(hidden_sibling(path, "new"), text, None, PRIVATE).and_then(|draft| draft.replace(path));
    written.with_context(|| format!("failed to write {}", path.display()))
}

fn damaged(path: &Path) -> String {
    format!("{} is damaged; remove it to start again without a good bundle", path.display())
}
