//! The directory `.NAME.sync`, next to the path that `sync` maintains:
//!
//! | Path | Content |
//! |---|---|
//! | `journal.json` | The good and the previous release, and the attempts of each version |
//! | `reserve` | Space for the next journal, which is released if the disk is full |
//! | `N/files` | The files of release N |
//! | `N/retired` | Those files while the service must not use them. Their directories stay in `N/files`, because a service that holds one recovers only if the files return to it. |
//! | `N/bundle.json`, `N/manifest.json` | Their source, and their state after rendering |
//! | `N/source.tar.gz` | The archive of a large bundle, because the cluster does not retain its chunks for as long as a machine may run it |
//! | `N/checksum` | The value of `checksum()` in their templates |
//! | `N/checked.json` | Their state after `--check`, if that has changed them |
//! | `N/registers.json` | With `--try-keys`, the register values from which they were rendered |
//! | `N/link`, `N/links` | The spare links of the [layout](super::layout) |

use super::layout::Layout;
use super::tree::{Fingerprint, Manifest, create_directory, list_files, remove_tree, write_tree};
use crate::args::SyncArgs;
use crate::automation::render::pins::Pins;
use crate::os::files::{create_private_file, mode_of};
use crate::support::exit::ExitError;
use crate::support::locked_file::{LockedFile, hidden_sibling};
use anyhow::{Context, bail, ensure};
use rumormill_agent::fleet::{Bundle, Journal, Release, StoredReleases, manifest_of};
use rumormill_disk::sync_directory;
use rumormill_node::archive::Contents;
use rumormill_node::atomic_file::{self, Draft, PRIVATE};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tracing::warn;

const JOURNAL: &str = "journal.json";
const RESERVE: &str = "reserve";
const CHECKSUM: &str = "checksum";
const BUNDLE: &str = "bundle.json";
const SOURCE: &str = "source.tar.gz";
const MANIFEST: &str = "manifest.json";
const CHECKED_MANIFEST: &str = "checked.json";
const REGISTERS: &str = "registers.json";
const RETIRED: &str = "retired";
const UNFINISHED: &str = "unfinished";

/// How much the journal can grow on a full disk.
const RESERVE_MARGIN_BYTES: u64 = 4_096;

pub(super) struct Releases {
    pub(super) layout: Layout,
    mode: u32,
    /// Whether `--check` runs. It could write to a file that a new release shares with the active one.
    has_check: bool,
    journal_file: Mutex<LockedFile>,
    /// It saves reading the files again while their metadata is unchanged.
    last_comparison: Mutex<Option<Arc<Comparison>>>,
}

/// The result of comparing a release with its manifest.
struct Comparison {
    expected: Manifest,
    fingerprint: Option<Fingerprint>,
    changed_path: Option<PathBuf>,
}

/// The output of a bundle's templates, together with its other files.
pub(super) struct RenderedBundle {
    /// The files before rendering.
    pub(super) source: Contents,
    pub(super) contents: Contents,
    pub(super) checksum: String,
    /// The registers that the templates have read. Empty without `--try-keys`.
    pub(super) pins: Pins,
}

impl Releases {
    /// Locks the directory. Fails if it, or the maintained path, belongs to another program.
    pub(super) fn open(args: &SyncArgs) -> anyhow::Result<Self> {
        let layout =
            Layout::new(&args.directory, args.keep_directory, args.mode).map_err(ExitError::usage)?;
        let journal_file = Mutex::new(lock_store(layout.store())?);
        layout.create_kept_directory()?;
        layout.check_same_mount().map_err(ExitError::usage)?;
        sync_directory(&layout.path().with_file_name("."))?;
        // A kill during a switch can leave dangling links, with which the first reload would fail. The cleanup reports an error.
        let _ = layout.tidy();
        let has_check = args.check_command.is_some();
        Ok(Self { layout, mode: args.mode, has_check, journal_file, last_comparison: Mutex::default() })
    }

    /// Runs `work` on another thread, so that a slow disk does not delay the poller.
    pub(super) async fn on_disk<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let releases = Arc::clone(self);
        tokio::task::spawn_blocking(move || work(&releases)).await?
    }

    pub(super) fn journal_file(&self) -> MutexGuard<'_, LockedFile> {
        self.journal_file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn read_all(&self) -> anyhow::Result<StoredReleases> {
        let journal = self.read_journal()?;
        let named = journal.good_release.max(journal.previous_release).unwrap_or(0);
        Ok(StoredReleases {
            good: self.read_release(journal.good_release)?,
            // Only a rollback needs this release, and can write it again.
            previous: self.read_release(journal.previous_release).unwrap_or(None),
            active: self.read_release(self.layout.linked_release()?)?,
            last_number: self.layout.last_release_number()?.max(named),
            journal,
        })
    }

    pub(super) fn save_journal(&self, journal: &Journal) -> anyhow::Result<()> {
        let path = self.journal_path();
        let reserve = self.layout.store().join(RESERVE);
        if write_json(&path, journal).is_err() {
            // Otherwise a restart on a full disk would undo a rollback, or repeat a rejected trial.
            remove_if_present(&reserve)?;
            write_json(&path, journal)?;
        }
        // The replaced journal has freed its space, but another program can take that first.
        let size = path.metadata()?.len() + RESERVE_MARGIN_BYTES;
        if reserve.metadata().map_or(0, |metadata| metadata.len()) < size - RESERVE_MARGIN_BYTES / 2 {
            let _ = fs::write(reserve, vec![b' '; size as usize]);
        }
        Ok(())
    }

    pub(super) fn has_journal(&self) -> bool {
        self.journal_path().exists()
    }

    /// Creates and locks the store again if another program has removed it or its lock.
    pub(super) fn recreate_store(&self) -> anyhow::Result<()> {
        let journal = self.journal_path();
        if !hidden_sibling(&journal, "lock").exists() {
            create_store(self.layout.store())?;
            *self.journal_file() = LockedFile::acquire(&journal)?;
        }
        Ok(())
    }

    /// Writes a new release. It can share unchanged files with the release that it `replaces`.
    pub(super) fn write(
        &self,
        release: &Release,
        rendered: &RenderedBundle,
        replaces: Option<u64>,
    ) -> anyhow::Result<()> {
        let directory = self.layout.release_directory(release.number);
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        self.complete(release, rendered, replaces)
    }

    /// Writes the parts of a release that do not exist.
    pub(super) fn complete(
        &self,
        release: &Release,
        rendered: &RenderedBundle,
        replaces: Option<u64>,
    ) -> anyhow::Result<()> {
        let number = release.number;
        let directory = self.layout.release_directory(number);
        self.recreate_store()?;
        if !directory.is_dir() {
            create_directory(&directory, self.mode)?;
        }
        if !self.layout.files(number).is_dir() {
            remove_if_present(&directory.join(MANIFEST))?;
            remove_if_present(&directory.join(CHECKED_MANIFEST))?;
            // The link may already point to the final path, so the files must appear there together.
            let unfinished = directory.join(UNFINISHED);
            for leftover in [&unfinished, &directory.join(RETIRED)].into_iter().filter(|path| path.exists()) {
                fs::remove_dir_all(leftover)?;
            }
            let shared = if self.has_check { None } else { replaces.map(|number| self.layout.files(number)) };
            write_tree(&rendered.contents, self.mode, &unfinished, shared.as_deref())?;
            fs::rename(unfinished, self.layout.files(number))?;
        }
        if !directory.join(MANIFEST).exists() {
            write_private(&directory.join(CHECKSUM), &rendered.checksum)?;
            if release.bundle.options.try_keys {
                write_json(&directory.join(REGISTERS), &rendered.pins)?;
            }
            write_json(&directory.join(MANIFEST), &Manifest::new(&rendered.contents, self.mode))?;
        }
        if manifest_of(&release.bundle).is_some() && !directory.join(SOURCE).exists() {
            let shared = replaces.map(|number| self.layout.release_directory(number).join(SOURCE));
            write_source(&directory.join(SOURCE), &rendered.source, shared.as_deref())?;
        }
        write_private(&directory.join(BUNDLE), &release.bundle.to_json())?;
        Ok(sync_directory(self.layout.store())?)
    }

    /// Returns the files of a large bundle, if one of its releases has them undamaged.
    pub(super) fn read_source(&self, bundle: &Bundle) -> Option<Contents> {
        self.layout.release_numbers().ok()?.into_iter().find_map(|number| {
            let release = self.read_release(Some(number)).ok()??;
            if release.bundle.fields.archive != bundle.fields.archive {
                return None;
            }
            Contents::load(File::open(self.layout.release_directory(number).join(SOURCE)).ok()?).ok()
        })
    }

    pub(super) fn is_complete(&self, number: u64) -> bool {
        let directory = self.layout.release_directory(number);
        self.layout.files(number).is_dir()
            && [BUNDLE, MANIFEST].iter().all(|name| directory.join(name).exists())
    }

    /// Records the files that `--check` has written, so that they do not count as edits. Those in `added` preceded it.
    pub(super) fn record_checked_files(&self, number: u64, added: &BTreeSet<PathBuf>) -> anyhow::Result<()> {
        let checked = Manifest::scan(&self.layout.files(number), added)?;
        if checked == self.expected_files(number)? {
            return Ok(());
        }
        write_json(&self.layout.release_directory(number).join(CHECKED_MANIFEST), &checked)
    }

    /// Makes a release the active one.
    pub(super) fn switch(&self, number: u64) -> anyhow::Result<()> {
        ensure!(self.is_complete(number), "another program has removed a part of release {number}");
        self.reinstate(number)?;
        self.layout.switch(number)?;
        // A file watcher that holds this directory saw its files return before the switch, and needs another event.
        let files = self.layout.files(number);
        let _ = files.metadata().and_then(|metadata| fs::set_permissions(&files, metadata.permissions()));
        Ok(())
    }

    /// Puts the files of a retired release back.
    pub(super) fn reinstate(&self, number: u64) -> anyhow::Result<()> {
        let retired = self.layout.release_directory(number).join(RETIRED);
        if retired.is_dir() {
            move_files(&retired, &self.layout.files(number), &|_| true)?;
        }
        Ok(())
    }

    /// Moves the files of the releases out of their directories, except those of `used` and of the active one.
    pub(super) fn retire_all_but(&self, used: &[u64]) -> anyhow::Result<()> {
        for number in self.inactive_releases_but(used)? {
            let files = self.layout.files(number);
            let directory = self.layout.release_directory(number);
            // Without its bundle, a directory is unfinished, or has only the files that could not be removed.
            if !directory.join(BUNDLE).exists() || !files.is_dir() || list_files(&files)?.is_empty() {
                continue;
            }
            // Added files stay, because they can belong to another user.
            let expected = self.expected_files(number).ok();
            let is_own = |path: &Path| {
                let relative = path.strip_prefix(&files).expect("only entries of the directory are moved");
                expected.as_ref().is_none_or(|expected| expected.contains(relative))
            };
            move_files(&files, &directory.join(RETIRED), &is_own)?;
        }
        Ok(())
    }

    /// Removes as much of the other releases as possible, and returns the first error.
    pub(super) fn remove_all_but(&self, kept: &[u64]) -> anyhow::Result<()> {
        let mut result = Ok(());
        for number in self.inactive_releases_but(kept)? {
            let directory = self.layout.release_directory(number);
            let removed = remove_tree(&directory).with_context(|| directory.display().to_string());
            result = result.and(removed);
        }
        result
    }

    /// Returns `true` if the release was written from `contents`, with the present `--mode`.
    pub(super) fn has_contents(&self, number: u64, contents: &Contents) -> bool {
        let manifest = read_json(&self.layout.release_directory(number).join(MANIFEST));
        manifest.is_ok_and(|manifest| manifest == Some(Manifest::new(contents, self.mode)))
    }

    /// Returns an empty string for a release that 0.4.0 wrote.
    pub(super) fn read_checksum(&self, number: u64) -> String {
        fs::read_to_string(self.layout.release_directory(number).join(CHECKSUM)).unwrap_or_default()
    }

    /// Returns the register values of a release. Without them, its templates read the latest ones.
    pub(super) fn read_pins(&self, number: u64) -> anyhow::Result<Pins> {
        Ok(read_json(&self.layout.release_directory(number).join(REGISTERS))?.unwrap_or_default())
    }

    /// Fails unless the link points to the release, and its files are unchanged.
    pub(super) fn verify_active(&self, number: u64) -> anyhow::Result<()> {
        ensure!(self.layout.linked_release()? == Some(number), "another program has changed the link");
        let comparison = self.compare(number)?;
        require_no_change(self.layout.find_changed_entry(&comparison.expected).as_deref())?;
        require_no_change(comparison.changed_path.as_deref())
    }

    pub(super) fn verify_files(&self, number: u64) -> anyhow::Result<()> {
        require_no_change(self.compare(number)?.changed_path.as_deref())
    }

    /// Returns the relative paths of the files that other programs have added to a release.
    pub(super) fn added_files(&self, number: u64) -> anyhow::Result<BTreeSet<PathBuf>> {
        let expected = &self.compare(number)?.expected;
        let mut added = list_files(&self.layout.files(number))?;
        added.retain(|path| !expected.contains(path));
        if self.layout.linked_release().is_ok_and(|linked| linked == Some(number)) {
            added.extend(self.layout.find_added_entry(expected)?);
        }
        Ok(added)
    }

    fn compare(&self, number: u64) -> anyhow::Result<Arc<Comparison>> {
        let mut last = self.last_comparison.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = &*last
            && last.fingerprint.is_some()
            && last.fingerprint == self.fingerprint(number, &last.expected)
        {
            return Ok(Arc::clone(last));
        }
        let expected = self.expected_files(number)?;
        let fingerprint = self.fingerprint(number, &expected);
        let changed_path = expected.find_change(&self.layout.files(number));
        let comparison = Arc::new(Comparison { expected, fingerprint, changed_path });
        *last = Some(Arc::clone(&comparison));
        Ok(comparison)
    }

    /// Returns a fingerprint that omits added files, because a service may write those constantly.
    fn fingerprint(&self, number: u64, expected: &Manifest) -> Option<Fingerprint> {
        let files = self.layout.files(number);
        let manifests =
            [MANIFEST, CHECKED_MANIFEST].map(|name| self.layout.release_directory(number).join(name));
        Fingerprint::of(expected.paths().map(|path| files.join(path)).chain(manifests))
    }

    fn inactive_releases_but(&self, excepted: &[u64]) -> anyhow::Result<Vec<u64>> {
        let linked = self.layout.linked_release().ok().flatten();
        let mut numbers = self.layout.release_numbers()?;
        numbers.retain(|number| !excepted.contains(number) && linked != Some(*number));
        Ok(numbers)
    }

    fn journal_path(&self) -> PathBuf {
        self.layout.store().join(JOURNAL)
    }

    fn read_journal(&self) -> anyhow::Result<Journal> {
        let path = self.journal_path();
        let Some(bytes) = read_if_present(&path)? else { return Ok(Journal::default()) };
        match serde_json::from_slice(&bytes) {
            Ok(journal) => Ok(journal),
            Err(error) => {
                warn!(%error, "{}; the linked files are now the good ones, and the results of earlier trials are lost", damaged(&path));
                Ok(Journal::after_damage(self.layout.linked_release()?))
            }
        }
    }

    /// Returns `None` if the release has been removed or damaged.
    fn read_release(&self, number: Option<u64>) -> anyhow::Result<Option<Release>> {
        let Some(number) = number else { return Ok(None) };
        let path = self.layout.release_directory(number).join(BUNDLE);
        let Some(bytes) = read_if_present(&path)? else { return Ok(None) };
        let Some(bundle) = str::from_utf8(&bytes).ok().and_then(Bundle::parse) else {
            warn!("{}; that release cannot be restored", damaged(&path));
            return Ok(None);
        };
        Ok(Some(Release { number, bundle }))
    }

    fn expected_files(&self, number: u64) -> anyhow::Result<Manifest> {
        let directory = self.layout.release_directory(number);
        match read_json(&directory.join(CHECKED_MANIFEST))? {
            Some(checked) => Ok(checked),
            None => read_json(&directory.join(MANIFEST))?.context("another program has removed the manifest"),
        }
    }
}

fn require_no_change(changed_path: Option<&Path>) -> anyhow::Result<()> {
    match changed_path {
        Some(path) => bail!("another program has changed {path:?}"),
        None => Ok(()),
    }
}

fn lock_store(store: &Path) -> anyhow::Result<LockedFile> {
    let journal = store.join(JOURNAL);
    if !create_store(store)? {
        let has_own_file = journal.exists() || hidden_sibling(&journal, "lock").exists();
        let is_own = has_own_file || fs::read_dir(store)?.next().is_none();
        ensure!(is_own && !store.is_symlink(), "`sync` did not create {}; move it away", store.display());
    }
    LockedFile::acquire(&journal)
}

/// Returns `false` if the directory exists.
fn create_store(store: &Path) -> anyhow::Result<bool> {
    match create_directory(store, 0o644) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        Err(error) => Err(error).with_context(|| format!("failed to create {}", store.display())),
    }
}

/// Moves the selected files and links below `from` to the same paths below `to`, durably. The directories stay.
fn move_files(from: &Path, to: &Path, is_selected: &dyn Fn(&Path) -> bool) -> io::Result<()> {
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    entries.retain(|entry| is_selected(&entry.path()));
    if !entries.is_empty() && !to.is_dir() {
        create_directory(to, mode_of(&from.metadata()?) & 0o644)?;
        sync_directory(&to.with_file_name("."))?;
    }
    let mut has_moved = false;
    for entry in entries {
        let destination = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            move_files(&entry.path(), &destination, is_selected)?;
        } else {
            fs::rename(entry.path(), destination)?;
            has_moved = true;
        }
    }
    if has_moved {
        sync_directory(to)?;
        sync_directory(from)?;
    }
    Ok(())
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn read_json<T: DeserializeOwned>(path: &Path) -> anyhow::Result<Option<T>> {
    let Some(bytes) = read_if_present(path)? else { return Ok(None) };
    serde_json::from_slice(&bytes).with_context(|| damaged(path))
}

fn write_json(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    write_private(path, &serde_json::to_string(value)?)
}

fn read_if_present(path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("failed to read {}", path.display())),
    }
}

fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = Draft::write(hidden_sibling(path, "new"), text, None, PRIVATE)
        .and_then(|draft| atomic_file::replace(draft, path));
    written.with_context(|| format!("failed to write {}", path.display()))
}

/// Writes an archive, unless it can be a hard link to the undamaged copy at `shared`.
fn write_source(path: &Path, contents: &Contents, shared: Option<&Path>) -> io::Result<()> {
    if let Some(shared) = shared
        && File::open(shared).is_ok_and(Contents::is_intact)
        && fs::hard_link(shared, path).is_ok()
    {
        return Ok(());
    }
    let unfinished = hidden_sibling(path, "new");
    remove_if_present(&unfinished)?;
    let file = create_private_file(&unfinished)?;
    contents.save(&file)?;
    file.sync_all()?;
    fs::rename(unfinished, path)
}

fn damaged(path: &Path) -> String {
    format!("{} is damaged", path.display())
}
