//! Persistent storage for a node's key-value data and for the peer addresses through which it rejoins its
//! cluster.
//!
//! The engine reports changed records ([`Saved`](rumormill_core::store::Saved)), and a [`Disk`] commits them
//! atomically, with one sync of the file per commit. The file is read only at startup.
//!
//! It is safe to start from a file that is out of date or was restored from an old copy. Every start of a
//! node writes under a new writer ID (node name and generation), so new writes cannot be confused with
//! earlier writes that the file lacks. The node fetches those earlier writes from any peers that have them.
//!
//! The database is redb, which the `file` module encapsulates. [`LockedDirectory`] keeps the file in a directory;
//! other locations, such as a simulated disk, implement [`Medium`]. This crate starts no threads and reads no
//! clock. The caller decides when to commit.

mod directory;
mod disk;
mod durable;
mod file;
mod folder;
mod os;

pub use disk::{CommitError, Disk, OpenError, Opened, QuarantinedFile};
#[doc(hidden)]
pub use durable::sync_directory;
pub use folder::LockedDirectory;
pub use redb::{BackendError, StorageBackend};

use std::io;

/// The location of a node's state file.
pub trait Medium {
    /// The storage backend for the database.
    type File: StorageBackend;

    /// Opens the file, creating it if necessary.
    fn open(&self) -> io::Result<Self::File>;

    /// Returns `false` if the state file has been removed or replaced since it was last opened. Writes
    /// through the open handle would then be lost.
    fn is_in_place(&self) -> bool {
        true
    }

    /// Quarantines a damaged file and returns its new name. The next [`open`](Self::open) creates a new file.
    fn set_aside(&self) -> io::Result<String>;

    /// Reserves some disk space outside the state file, if enough is free.
    /// [`release_space`](Self::release_space) frees it when the disk is full.
    ///
    /// The database is copy-on-write, so even a commit that deletes data needs free space. Without reserved
    /// space, a node could not delete data from a full disk.
    fn reserve_space(&self) {}

    /// Frees the disk space that [`reserve_space`](Self::reserve_space) has reserved.
    fn release_space(&self) {}
}
