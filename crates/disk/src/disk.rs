//! Opens a node's data and commits changes to it. A damaged file is quarantined. Changes that could not be
//! written are kept and retried with the next commit.

use crate::Medium;
use crate::file::{Failure, File, Metadata, Owner};
use redb::StorageBackend;
use rumormill_core::store::{Limits, Saved, Store};
use rumormill_core::{Address, Writer};
use std::collections::BTreeMap;
use std::io;

/// The reason that a node's data could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the data open.
    #[error(
        "the data directory is in use by another process; stop that process, or choose another directory"
    )]
    InUse,
    /// The file has an unsupported format version.
    #[error(
        "the data was written by another version (format {0}); run that version, or move the data away so that \
         the node fetches its state from its peers"
    )]
    Format(u32),
    /// The data belongs to another node or cluster. [`Disk::adopt`] opens it nevertheless.
    #[error(
        "the data belongs to node '{node}' of cluster '{cluster}'; start with these names, or choose another \
         data directory"
    )]
    Foreign {
        /// The cluster name stored in the file.
        cluster: String,
        /// The node name stored in the file.
        node: String,
    },
    /// An I/O operation failed.
    #[error("failed to access the data: {0}")]
    Refused(String),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{AlreadyExists, NotADirectory, PermissionDenied, ReadOnlyFilesystem};
        let advice = match error.kind() {
            AlreadyExists | NotADirectory => "; the path is not a directory, so choose another one",
            PermissionDenied | ReadOnlyFilesystem => {
                "; give this user write permission, or choose another directory"
            }
            _ => "",
        };
        Self::Refused(format!("{error}{advice}"))
    }
}

impl From<Failure> for OpenError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Damaged(why) | Failure::Refused(why) => Self::Refused(why),
            Failure::InUse => Self::InUse,
            Failure::Format(format) => Self::Format(format),
            Failure::Foreign(Owner { cluster, node }) => Self::Foreign { cluster, node },
        }
    }
}

/// The reason that a commit failed.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// An I/O operation failed. The changes are kept and become part of the next commit.
    #[error("{0}")]
    Refused(String),
    /// The file was damaged or removed. The next commit must contain the whole store; see
    /// [`Store::forget_saved`].
    #[error("the state file was lost and will be rewritten: {0}")]
    Lost(QuarantinedFile),
}

/// A damaged state file that was quarantined: renamed, so that the node can start a new file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}; quarantined as {name}")]
pub struct QuarantinedFile {
    /// The file's new name.
    pub name: String,
    /// A description of the damage.
    pub why: String,
}

/// The result of opening a node's data.
#[derive(Debug)]
pub struct Opened<M: Medium> {
    /// The handle for committing further changes.
    pub disk: Disk<M>,
    /// The store as of the last commit. It is empty if there was no commit or the file was damaged.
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
    pub(crate) medium: M,
    owner: Owner,
    /// `true` once the file contains a commit.
    has_commit: bool,
    /// `true` if the last commit failed with [`CommitError::Refused`].
    is_failing: bool,
    /// The size of the records that have been removed since the last compaction, less that of later ones.
    freed_bytes: usize,
    /// Records that have not been committed yet.
    pending: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The peer addresses that the last commit saved for rejoining the cluster.
    contacts: Vec<Address>,
}

impl<M: Medium> Disk<M> {
    /// Opens or creates a node's data. The loaded store makes its new writes under `writer` (node name and
    /// generation), which must never have been used for a write before.
    pub fn open(medium: M, cluster: &str, writer: Writer, limits: Limits) -> Result<Opened<M>, OpenError> {
        let owner = Owner { cluster: cluster.to_owned(), node: writer.node.as_str().to_owned() };
        let mut disk = Self {
            file: None,
            medium,
            owner,
            has_commit: false,
            is_failing: false,
            freed_bytes: 0,
            pending: BTreeMap::new(),
            contacts: Vec::new(),
        };
        let mut set_aside = None;
        loop {
            match disk.read(writer.clone(), limits) {
                Ok(store) => {
                    disk.medium.reserve_space();
                    let contacts = disk.contacts.clone();
                    return Ok(Opened { disk, store, contacts, set_aside });
                }
                Err(Failure::Damaged(why)) if set_aside.is_none() => set_aside = Some(disk.set_aside(why)?),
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

    /// Commits `changes`, together with the changes of earlier commits that failed. On success the data is
    /// durable. This call blocks, possibly for a long time.
    pub fn commit(&mut self, changes: Vec<Saved>, contacts: &[Address]) -> Result<(), CommitError> {
        self.pending.extend(changes.into_iter().map(|Saved { key, value }| (key, value)));
        if self.pending.is_empty() && self.contacts == contacts {
            return Ok(());
        }
        let mut result = self.write(contacts);
        // The file is sparse, so a commit can need new blocks although deletes have freed pages.
        if matches!(result, Err(Failure::Refused(_))) && self.freed_bytes > 0 {
            self.file = None;
            self.medium.release_space();
            let compacted = self.compact();
            self.medium.reserve_space();
            if compacted.is_ok() {
                // The failed commit may have changed the metadata.
                self.file = None;
                result = self.write(contacts);
            }
        }
        self.is_failing = matches!(result, Err(Failure::Refused(_)));
        let why = match result {
            Ok(()) => {
                self.has_commit = true;
                self.pending.clear();
                self.contacts = contacts.to_vec();
                return Ok(());
            }
            Err(Failure::Damaged(why)) => why,
            Err(failure) => {
                self.file = None;
                return Err(CommitError::Refused(OpenError::from(failure).to_string()));
            }
        };
        // If the damaged file cannot be renamed, return an I/O error. The next commit detects the damage
        // again and retries.
        let set_aside = self.set_aside(why).map_err(|error| CommitError::Refused(error.to_string()))?;
        self.pending.clear();
        Err(CommitError::Lost(set_aside))
    }

    fn read(&mut self, writer: Writer, limits: Limits) -> Result<Store, Failure> {
        let file = self.open_file()?;
        let store = file.load(writer, limits)?;
        self.contacts = file.contacts()?;
        self.has_commit = file.owner()?.is_some();
        self.file = Some(file);
        Ok(store)
    }

    fn open_file(&self) -> Result<File, Failure> {
        let backend = self.medium.open().map_err(redb::Error::Io)?;
        let is_new = backend.len().is_ok_and(|len| len == 0);
        let file = File::open(backend).inspect_err(|failure| {
            // An I/O error interrupted the creation of a new file. Truncate the file, or the next attempt
            // would report its partial contents as damage.
            if is_new && matches!(failure, Failure::Refused(_)) {
                let _ = self.medium.open().map(|backend| backend.set_len(0));
            }
        })?;
        match file.owner()? {
            Some(owner) if owner != self.owner => Err(Failure::Foreign(owner)),
            None if self.has_commit => Err(Failure::Damaged("the file was replaced by an empty one".into())),
            _ => Ok(file),
        }
    }

    fn write(&mut self, contacts: &[Address]) -> Result<(), Failure> {
        if self.file.is_some() && !self.medium.is_in_place() {
            return Err(Failure::Damaged("the file was removed or replaced".into()));
        }
        // A failed commit may have reached the file, and a file that is opened again may have been replaced.
        let has_metadata = self.has_commit && self.file.is_some() && self.contacts == contacts;
        let metadata = if has_metadata { None } else { Some(Metadata { owner: &self.owner, contacts }) };
        let file = match self.file.take() {
            Some(file) => file,
            None => self.open_file()?,
        };
        let file = self.file.insert(file);
        // Release the reserved disk space only if the previous commit failed and this commit shrinks the
        // data. Any other commit would use that space up permanently, leaving none for later deletes.
        if !(self.is_failing && file.shrinks_with(&self.pending)?) {
            let change = file.commit(&self.pending, metadata, false)?;
            self.freed_bytes = (self.freed_bytes + change.removed_bytes).saturating_sub(change.added_bytes);
            return Ok(());
        }
        self.medium.release_space();
        let result = file.commit(&self.pending, metadata, true);
        if result.is_err() || self.compact().is_err() {
            self.file = None;
        }
        self.medium.reserve_space();
        result.map(drop)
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
        let name = self.medium.set_aside()?;
        self.has_commit = false;
        Ok(QuarantinedFile { name, why })
    }
}

fn replace_owner(medium: &impl Medium, owner: &Owner) -> Result<(), Failure> {
    let backend = medium.open().map_err(redb::Error::Io)?;
    if backend.len().is_ok_and(|len| len == 0) {
        return Ok(());
    }
    let file = File::open(backend)?;
    let Some(previous) = file.owner()? else { return Ok(()) };
    if previous != *owner || !file.contacts()?.is_empty() {
        file.commit(&BTreeMap::new(), Some(Metadata { owner, contacts: &[] }), false)?;
    }
    Ok(())
}
