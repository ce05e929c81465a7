//! A node's data on disk: its store, and through whom it finds its cluster again.
//!
//! The engine says what has changed ([`Saved`](rumormill_core::store::Saved)), and a [`Disk`] commits it: one
//! commit is on the disk whole or not at all, and costs one flush of the file. At the start the
//! file is read once, and every start is a new writer. So a disk may be behind, or come back
//! from an old copy, and nothing is lost that others have.
//!
//! The database is redb. `file` knows it, and nothing else does; `folder` is where the file lies.
//! What lies elsewhere, on a simulated disk, implements [`Medium`]. Nothing here starts a thread or
//! reads a clock: when to commit is the node's business.

mod disk;
mod file;
mod folder;

pub use disk::{CommitError, Disk, OpenError, Opened, SetAside};
pub use folder::Folder;
pub use redb::{BackendError, StorageBackend};

use std::io;

/// Where the file of a node lies.
pub trait Medium {
    /// The file, as the database uses it.
    type File: StorageBackend;

    /// Opens the file; makes it if there is none.
    fn open(&self) -> io::Result<Self::File>;

    /// Does the file that was opened last still stand there? Somebody may have removed it, and what is written then is lost.
    fn is_in_place(&self) -> bool {
        true
    }

    /// Puts a damaged file aside and returns its new name. There is no file then.
    fn set_aside(&self) -> io::Result<String>;

    /// Occupies some space outside the file, if there is enough, for [`release_space`](Self::release_space) to free.
    ///
    /// The database is copy-on-write, so even a commit that deletes data needs free space.
    fn reserve_space(&self) {}

    /// Frees the reserved space.
    fn release_space(&self) {}
}
