//! Persistent storage for a node's key-value data and for the peer addresses through which it rejoins its
//! cluster.
//!
//! The engine reports changed records ([`Saved`](rumormill_core::store::Saved)), and a [`Disk`] commits them
//! atomically. A commit is appended to a write-ahead log with one sync. A commit that does not fit is a *checkpoint*: it moves
//! the log's records into the state file, and clears the log. The files are read only at startup.
//!
//! It is safe to start from a file that is out of date or was restored from an old copy. Every start of a
//! node writes under a new writer ID (node name and generation), so new writes cannot be confused with
//! earlier writes that the file lacks. The node fetches those earlier writes from any peers that have them.
//!
//! The state file is a redb database, which the `file` module encapsulates. [`LockedDirectory`] keeps the files in a directory;
//! other locations, such as a simulated disk, implement [`Medium`]. This crate starts no threads and reads no
//! clock. The caller decides when to commit.

mod claim;
mod disk;
mod durable;
mod error;
mod file;
mod folder;
mod fuse;
mod log;
mod os;

#[doc(hidden)]
pub use claim::DirectoryClaim;
pub use disk::{Disk, Opened};
#[doc(hidden)]
pub use durable::sync_directory;
pub use error::{CommitError, OpenError, QuarantinedFile};
pub use folder::LockedDirectory;
pub use redb::{BackendError, StorageBackend};

use std::io;

/// One of the files that contain a node's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// The store as of the last checkpoint.
    State,
    /// The commits since the last checkpoint.
    Log,
}

/// The location of a node's files.
pub trait Medium {
    /// An open file.
    type File: StorageBackend;

    /// Opens a file, creating it if necessary.
    fn open(&self, kind: FileKind) -> io::Result<Self::File>;

    /// Removes a file's pages from the operating system's cache. After a failed sync, even one of an earlier process, the cache
    /// can have data that will never reach the disk.
    fn drop_cache(&self, _kind: FileKind) -> io::Result<()> {
        Ok(())
    }

    /// Fails if a file that this medium has not opened has taken the place of one that it has. Nothing is then committed.
    fn check_for_foreign_files(&self) -> io::Result<()> {
        Ok(())
    }

    /// Returns `false` if a file has been removed or emptied. Writes through the open handle would then be lost.
    fn is_in_place(&self, _kind: FileKind) -> bool {
        true
    }

    /// Creates a new file, and passes it to `fill`, which writes and syncs it. If that succeeds, the new file atomically and durably
    /// takes the place of the old one. Otherwise it is removed.
    fn replace<T, E: From<io::Error>>(
        &self,
        kind: FileKind,
        fill: impl FnOnce(Self::File) -> Result<T, E>,
    ) -> Result<T, E>
    where
        Self: Sized;

    /// Quarantines a damaged file and returns its new name. The next [`open`](Self::open) creates a new file.
    fn set_aside(&self, kind: FileKind) -> io::Result<String>;

    /// Reserves some disk space outside the state file, if enough is free.
    /// [`release_space`](Self::release_space) frees it when the disk is full.
    ///
    /// The database is copy-on-write, so even a commit that deletes data needs free space. Without reserved
    /// space, a node could not delete data from a full disk.
    fn reserve_space(&self) {}

    /// Frees the disk space that [`reserve_space`](Self::reserve_space) has reserved.
    fn release_space(&self) {}
}
