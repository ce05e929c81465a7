//! Persistent storage for a node's store and for the addresses through which it rejoins its cluster.
//!
//! The engine reports changed records ([`Saved`](rumormill_core::store::Saved)), and a [`Disk`] commits them
//! atomically, with one sync of the file per commit. The file is read only at startup, and every start uses a
//! new writer. A disk may therefore be out of date, or be restored from an old copy, without losing data that
//! other nodes have.
//!
//! The database is redb, which the `file` module encapsulates. [`Folder`] keeps the file in a directory;
//! other locations, such as a simulated disk, implement [`Medium`]. This crate starts no threads and reads no
//! clock. The caller decides when to commit.

mod disk;
mod file;
mod folder;

pub use disk::{CommitError, Disk, OpenError, Opened, SetAside};
pub use folder::Folder;
pub use redb::{BackendError, StorageBackend};

use std::io;

/// The location of a node's state file.
pub trait Medium {
    /// The storage backend for the database.
    type File: StorageBackend;

    /// Opens the file, creating it if necessary.
    fn open(&self) -> io::Result<Self::File>;

    /// Returns `false` if the file that was opened last has been removed or replaced. Writes to it would then
    /// be lost.
    fn is_in_place(&self) -> bool {
        true
    }

    /// Quarantines a damaged file and returns its new name. The next [`open`](Self::open) creates a new file.
    fn set_aside(&self) -> io::Result<String>;

    /// Occupies some space outside the file, if there is enough, for [`release_space`](Self::release_space) to free.
    ///
    /// The database is copy-on-write, so even a commit that deletes data needs free space.
    fn reserve_space(&self) {}

    /// Frees the reserved space.
    fn release_space(&self) {}
}
