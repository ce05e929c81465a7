//! Opens a node's data and commits changes to it. A damaged file is quarantined. Changes that could not be
//! written are kept and retried with the next commit. A file whose sync has failed is replaced.

use crate::error::{CommitError, OpenError, QuarantinedFile};
use crate::file::{Failure, File, LogReference, Metadata, Owner, RecordRef, Records};
use crate::fuse::Fuse;
use crate::log::{Log, LogId, Replay, replay};
use crate::{FileKind, Medium};
use redb::StorageBackend;
use rumormill_core::store::{Limits, Saved, Store};
use rumormill_core::{Address, Writer};
use std::{io, iter, mem};

/// Number of logged records that one transaction applies on a full disk. Each can copy three pages, for which the reserved
/// space must suffice.
const RECORDS_PER_STEP: usize = 32;

/// The result of opening a node's data.
#[derive(Debug)]
pub struct Opened<M: Medium> {
    /// The handle for committing further changes.
    pub disk: Disk<M>,
    /// The store as of the last commit. It is empty if there was no commit or the state file was damaged. If only the
    /// log was damaged, it lacks the commits from the damage onwards.
    pub store: Store,
    /// The saved peer addresses, through which the node rejoins its cluster.
    pub contacts: Vec<Address>,
    /// The quarantined file, if the data was damaged.
    pub set_aside: Option<QuarantinedFile>,
}

/// The persistent storage of a running node.
///
/// # Examples
///
/// ```
/// use rumormill_core::store::{Key, Limits};
/// use rumormill_core::{Generation, Instant, NodeId, Value, Writer};
/// use rumormill_disk::{Disk, LockedDirectory};
///
/// # let directory = tempfile::tempdir()?;
/// # let path = directory.path().join("data");
/// let node = NodeId::new("a")?;
/// let key = Key::new("colour")?;
/// // Each start needs a new generation.
/// let writer = |generation| Writer { node: node.clone(), generation: Generation(generation) };
///
/// let mut opened = Disk::open(LockedDirectory::take(&path)?, "cluster", writer(1), Limits::default())?;
/// opened.store.set(&key, Value::text("blue")?, None, Instant::ZERO)?;
/// opened.disk.commit(opened.store.save(), &[])?;
/// drop(opened);
///
/// let opened = Disk::open(LockedDirectory::take(&path)?, "cluster", writer(2), Limits::default())?;
/// assert_eq!(opened.store.register(&key), Some(&Value::text("blue")?));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Disk<M: Medium> {
    /// The open state file. `None` after an error, because redb must then reopen the file. This field is
    /// declared before `medium`, so that the file is closed before the directory lock is released.
    file: Option<File>,
    /// The log that continues the state file. While it is `None`, a commit must be a checkpoint.
    log: Option<Log>,
    state_fuse: Fuse,
    log_fuse: Fuse,
    /// `true` from [`CommitError::Unsynced`] until a new state file is in place. `pending` is then the whole store.
    needs_new_file: bool,
    /// The ID of the latest log.
    log_id: LogId,
    /// The ID of the latest commits that were appended to a log.
    appended_log_id: LogId,
    /// The generation of this start, which makes the IDs of its logs unique.
    generation: u64,
    /// Records that are in the log, and not yet in the state file.
    logged: Records,
    pub(crate) medium: M,
    owner: Owner,
    had_torn_log: bool,
    /// `true` once the file contains a commit.
    has_commit: bool,
    /// `true` if the last commit failed with [`CommitError::Refused`].
    is_failing: bool,
    /// The size of the records that have been removed since the last compaction, less that of later ones.
    freed_bytes: usize,
    /// Records that have not been committed yet.
    pending: Records,
    /// The peer addresses that the last commit saved for rejoining the cluster.
    contacts: Vec<Address>,
}

impl<M: Medium> Disk<M> {
    /// Opens or creates a node's data. The loaded store makes its new writes under `writer` (node name and
    /// generation), which must never have been used for a write before.
    pub fn open(medium: M, cluster: &str, writer: Writer, limits: Limits) -> Result<Opened<M>, OpenError> {
        let owner = Owner { cluster: cluster.to_owned(), node: writer.node.as_str().to_owned() };
        medium.drop_cache(FileKind::State)?;
        medium.drop_cache(FileKind::Log)?;
        let mut disk = Self {
            file: None,
            log: None,
            state_fuse: Fuse::default(),
            log_fuse: Fuse::default(),
            needs_new_file: false,
            log_id: LogId::default(),
            appended_log_id: LogId::default(),
            generation: writer.generation.0,
            logged: Records::new(),
            medium,
            owner,
            had_torn_log: false,
            has_commit: false,
            is_failing: false,
            freed_bytes: 0,
            pending: Records::new(),
            contacts: Vec::new(),
        };
        let mut set_aside = None;
        loop {
            match disk.read(writer.clone(), limits) {
                Ok((store, log_damage)) => {
                    if let Some(why) = log_damage {
                        set_aside =
                            Some(QuarantinedFile { name: disk.medium.set_aside(FileKind::Log)?, why });
                        // The intact commits are only in memory now. If this fails, the next commit includes them.
                        let _ = disk.close_log();
                    }
                    disk.medium.reserve_space();
                    let contacts = disk.contacts.clone();
                    return Ok(Opened { disk, store, contacts, set_aside });
                }
                Err(Failure::Damaged(why)) if set_aside.is_none() => {
                    set_aside = Some(disk.set_aside(why)?);
                    disk.medium.set_aside(FileKind::Log)?;
                }
                Err(failure) => return Err(failure.into()),
            }
        }
    }

    /// Like [`open`](Self::open), but also opens the data of another node or cluster, which then belongs to this one.
    /// The saved peer addresses are removed, so that a copy does not rejoin the cluster of its original.
    pub fn adopt(medium: M, cluster: &str, writer: Writer, limits: Limits) -> Result<Opened<M>, OpenError> {
        let owner = Owner { cluster: cluster.to_owned(), node: writer.node.as_str().to_owned() };
        match replace_owner(&medium, &owner) {
            // Opening detects the damage again, and quarantines the file.
            Ok(()) | Err(Failure::Damaged(_)) => Self::open(medium, cluster, writer, limits),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Returns `true` if the log ended with unreadable bytes when it was opened. They are a commit that a crash has interrupted, or
    /// damage to the commits in its last 4 KiB.
    pub fn had_torn_log(&self) -> bool {
        self.had_torn_log
    }

    /// Commits `changes`, together with the changes of earlier commits that failed. On success the data is
    /// durable. This call blocks, possibly for a long time.
    ///
    /// Call it now and then even without changes, so that it notices a removed file.
    pub fn commit(&mut self, changes: Vec<Saved>, contacts: &[Address]) -> Result<(), CommitError> {
        self.pending.extend(changes.into_iter().map(|Saved { key, value }| (key, value)));
        self.medium.check_for_foreign_files().map_err(|error| CommitError::Refused(error.to_string()))?;
        if self.is_state_file_lost() {
            return Err(self.on_damage("another program has removed or overwritten the file".to_owned()));
        }
        // The whole store has at least one record.
        if self.needs_new_file && self.pending.is_empty() {
            return Err(CommitError::Unsynced);
        }
        self.drop_unusable_log();
        if self.contacts == contacts && !self.needs_repair() {
            if self.pending.is_empty() {
                return Ok(());
            }
            if self.append() {
                self.logged.extend(mem::take(&mut self.pending));
                return Ok(());
            }
        }
        let mut result = self.write(contacts);
        if matches!(result, Err(Failure::Refused(_))) && !self.state_fuse.is_blown() && self.make_room() {
            result = self.write(contacts);
        }
        self.is_failing = matches!(result, Err(Failure::Refused(_)));
        match result {
            Ok(()) => {
                self.has_commit = true;
                self.pending.clear();
                self.contacts = contacts.to_vec();
                Ok(())
            }
            Err(_) if self.state_fuse.is_blown() && !self.needs_new_file => {
                self.file = None;
                self.needs_new_file = true;
                self.pending.clear();
                self.logged.clear();
                Err(CommitError::Unsynced)
            }
            Err(Failure::Damaged(why)) if !self.needs_new_file => Err(self.on_damage(why)),
            Err(failure) => {
                self.file = None;
                Err(CommitError::Refused(OpenError::from(failure).to_string()))
            }
        }
    }

    /// Makes the next commit a checkpoint, after which the log contains no earlier value.
    pub fn request_checkpoint(&mut self) {
        self.log = None;
    }

    fn is_state_file_lost(&self) -> bool {
        let is_overwritten = self.file.as_ref().is_some_and(|file| file.backend.detect_overwrite());
        let must_exist = self.has_commit || self.file.is_some();
        is_overwritten || (must_exist && !self.medium.is_in_place(FileKind::State))
    }

    /// Returns `true` if the files need a checkpoint although nothing may have changed.
    fn needs_repair(&self) -> bool {
        let refers_to_log = |file: &File| !matches!(file.log(), Ok(None));
        let lacks_log = self.log.is_none()
            && !self.medium.is_in_place(FileKind::Log)
            && self.file.as_ref().is_some_and(refers_to_log);
        lacks_log || self.is_failing || self.state_fuse.is_blown() || self.log_fuse.is_blown()
    }

    /// Quarantines the state file of a running node, and returns the error for its commit.
    fn on_damage(&mut self, why: String) -> CommitError {
        match self.set_aside(why) {
            Ok(quarantined) => {
                self.pending.clear();
                CommitError::Lost(quarantined)
            }
            // The next commit detects the damage again.
            Err(error) => CommitError::Refused(error.to_string()),
        }
    }

    /// Returns the saved store, and a description of the damage to the log.
    fn read(&mut self, writer: Writer, limits: Limits) -> Result<(Store, Option<String>), Failure> {
        let is_new = self.medium.open(FileKind::State)?.len()? == 0;
        let file = self.open_file()?;
        let reference = file.log()?;
        let applied_id = file.applied_log()?;
        let log = self.medium.open(FileKind::Log)?;
        let Replay { records, mut damage, has_torn_end } =
            replay(&log, reference.map(|log| log.id), applied_id)?;
        self.had_torn_log = has_torn_end;
        // The log is allocated after the state file has been created, so even an erased log shows that there was one.
        if is_new && log.len()? > 0 {
            damage = Some("the state file is missing or empty".to_owned());
        }
        if let Some(why) = &damage
            && reference.is_some_and(|log| log.is_partly_applied)
        {
            return Err(Failure::Damaged(why.clone()));
        }
        self.log_id = reference.map_or(applied_id, |log| log.id);
        self.appended_log_id = if records.is_empty() { applied_id } else { self.log_id };
        self.logged = records;
        let store = file.load(&self.logged, writer, limits)?;
        self.contacts = file.contacts()?;
        self.has_commit = file.owner()?.is_some();
        self.file = Some(file);
        Ok((store, damage))
    }

    fn open_file(&self) -> Result<File, Failure> {
        let backend = self.medium.open(FileKind::State)?;
        let is_new = backend.len().is_ok_and(|len| len == 0);
        let file = File::open(self.state_fuse.protect(backend)).inspect_err(|failure| {
            // An I/O error interrupted the creation of a new file. Truncate the file, or the next attempt
            // would report its partial contents as damage.
            if is_new && matches!(failure, Failure::Refused(_)) {
                let _ = self.medium.open(FileKind::State).map(|backend| backend.set_len(0));
            }
        })?;
        match file.owner()? {
            Some(owner) if owner != self.owner => Err(Failure::Foreign(owner)),
            None if self.has_commit => Err(Failure::Damaged("the file was replaced by an empty one".into())),
            _ => Ok(file),
        }
    }

    /// Appends the pending records to the log. Returns `false` if they need a checkpoint.
    fn append(&mut self) -> bool {
        let Some(log) = &mut self.log else { return false };
        let is_appended = log.append(&self.pending, self.log_id);
        // A failed write may have reached the file.
        if !matches!(is_appended, Ok(false)) {
            self.appended_log_id = self.log_id;
        }
        is_appended.unwrap_or_else(|_| {
            // If the fault lasts, the checkpoint reports it.
            self.log = None;
            false
        })
    }

    /// Commits the pending records with a checkpoint, and starts a new log.
    fn write(&mut self, contacts: &[Address]) -> Result<(), Failure> {
        // Without a usable log, every commit is a checkpoint.
        let Some(mut log) = self.take_log() else {
            self.checkpoint(contacts, None)?;
            return self.replace_blown_log();
        };
        self.log_id = self.log_id.next(self.generation);
        self.checkpoint(contacts, Some(LogReference { id: self.log_id, is_partly_applied: false }))?;
        log.clear()?;
        self.log = Some(log);
        Ok(())
    }

    /// Makes the state file complete without the log, unless a failed commit is waiting for its retry.
    fn close_log(&mut self) -> Result<(), Failure> {
        let Some(file) = &self.file else { return Ok(()) };
        // If the state file was removed, the log is all that remains.
        let is_intact = self.medium.check_for_foreign_files().is_ok() && !self.is_state_file_lost();
        if !is_intact || !self.pending.is_empty() || file.log()?.is_none() {
            return Ok(());
        }
        self.checkpoint(&self.contacts.clone(), None).inspect_err(|_| self.file = None)?;
        if let Some(mut log) = self.take_log() {
            log.clear()?;
        }
        Ok(())
    }

    /// Replaces a log whose fuse has blown with an empty file. The state file must be complete.
    fn replace_blown_log(&mut self) -> Result<(), Failure> {
        if self.log_fuse.is_blown() {
            self.medium.replace(FileKind::Log, |_| io::Result::Ok(()))?;
            self.log_fuse = Fuse::default();
        }
        Ok(())
    }

    fn take_log(&mut self) -> Option<Log> {
        self.drop_unusable_log();
        if self.log_fuse.is_blown() {
            return None;
        }
        self.log
            .take()
            .or_else(|| Log::open(self.log_fuse.protect(self.medium.open(FileKind::Log).ok()?)).ok())
    }

    /// Closes the log if its file was truncated, overwritten or removed.
    fn drop_unusable_log(&mut self) {
        self.log.take_if(|log| !log.is_whole() || !self.medium.is_in_place(FileKind::Log));
    }

    /// Commits the logged and the pending records to the state file, which `next_log` then continues.
    fn checkpoint(&mut self, contacts: &[Address], next_log: Option<LogReference>) -> Result<(), Failure> {
        let metadata =
            Metadata { owner: &self.owner, contacts, log: next_log, applied_log: self.appended_log_id };
        if self.needs_new_file {
            let fuse = Fuse::default();
            self.file = Some(self.medium.replace(FileKind::State, |backend| {
                let file = File::open(fuse.protect(backend))?;
                file.commit(self.pending.iter(), metadata, false)?;
                Ok::<_, Failure>(file)
            })?);
            self.state_fuse = fuse;
            self.needs_new_file = false;
            return Ok(());
        }
        let file = match self.file.take() {
            Some(file) => file,
            None => self.open_file()?,
        };
        let file = self.file.insert(file);
        let logged = self.logged.iter().filter(|(key, _)| !self.pending.contains_key(*key));
        let records = logged.clone().chain(&self.pending);
        // Release the reserved disk space only if the previous commit failed and this commit shrinks the
        // data. Any other commit would use that space up permanently, leaving none for later deletes.
        let needs_reserve = self.is_failing
            && (file.shrinks_with(self.pending.iter(), &self.logged)?
                || file.shrinks_with(records.clone(), &Records::new())?);
        if !needs_reserve {
            let change = file.commit(records, metadata, false)?;
            self.freed_bytes = (self.freed_bytes + change.removed_bytes).saturating_sub(change.added_bytes);
            self.logged.clear();
            return Ok(());
        }
        self.medium.release_space();
        let result = apply_in_steps(file, &logged.collect::<Vec<_>>(), metadata).and_then(|()| {
            self.logged.retain(|key, _| self.pending.contains_key(key));
            file.commit(self.pending.iter(), metadata, true)
        });
        if result.is_err() || self.compact().is_err() {
            self.file = None;
        }
        self.medium.reserve_space();
        result?;
        self.logged.clear();
        Ok(())
    }

    /// Prepares the retry of a checkpoint that the disk has refused. Returns `false` if a retry would have no more room.
    fn make_room(&mut self) -> bool {
        self.file = None;
        // Deletes in the log have freed no space yet. The retry can apply them in the reserved space.
        let gains_reserve = !self.is_failing && !self.logged.is_empty();
        self.is_failing |= gains_reserve;
        if self.freed_bytes == 0 {
            return gains_reserve;
        }
        // The file is sparse, so a commit can need new blocks although deletes have freed pages.
        self.medium.release_space();
        let is_compacted = self.compact().is_ok();
        self.medium.reserve_space();
        is_compacted || gains_reserve
    }

    /// Returns the file's unused pages to the file system. The file is closed if that fails.
    fn compact(&mut self) -> Result<(), Failure> {
        self.freed_bytes = 0;
        let mut file = match self.file.take() {
            Some(file) => file,
            None => self.open_file()?,
        };
        file.compact()?;
        self.file = Some(file);
        Ok(())
    }

    fn set_aside(&mut self, why: String) -> io::Result<QuarantinedFile> {
        self.file = None;
        self.log = None;
        let name = self.medium.set_aside(FileKind::State)?;
        self.state_fuse = Fuse::default();
        self.needs_new_file = false;
        self.has_commit = false;
        self.logged.clear();
        Ok(QuarantinedFile { name, why })
    }
}

impl<M: Medium> Drop for Disk<M> {
    fn drop(&mut self) {
        // After an error, the next start replays the log.
        let _ = self.close_log();
    }
}

/// Applies logged records in small transactions, each of which reuses the pages that the previous one has freed.
fn apply_in_steps(file: &File, logged: &[RecordRef<'_>], metadata: Metadata<'_>) -> Result<(), Failure> {
    let log = file.log()?.map(|log| LogReference { is_partly_applied: true, ..log });
    for step in logged.chunks(RECORDS_PER_STEP) {
        file.commit(step.iter().copied(), Metadata { log, ..metadata }, true)?;
    }
    Ok(())
}

fn replace_owner(medium: &impl Medium, owner: &Owner) -> Result<(), Failure> {
    medium.drop_cache(FileKind::State)?;
    let backend = medium.open(FileKind::State)?;
    if backend.len().is_ok_and(|len| len == 0) {
        return Ok(());
    }
    let file = File::open(Fuse::default().protect(backend))?;
    let Some(previous) = file.owner()? else { return Ok(()) };
    if previous != *owner || !file.contacts()?.is_empty() {
        let metadata = Metadata { owner, contacts: &[], log: file.log()?, applied_log: file.applied_log()? };
        file.commit(iter::empty(), metadata, false)?;
    }
    Ok(())
}
