//! Stops all writes to a file once a sync of it has failed.
//!
//! After a failed sync, Linux keeps the unwritten pages in its cache and marks them as clean. The file then reads as if it were
//! intact, and later syncs succeed without writing those pages. Every later commit to it would be lost at the next mount.

use redb::{BackendError, StorageBackend};
use std::io;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Records whether a sync of one file has failed, through any of its handles.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fuse(Arc<AtomicBool>);

impl Fuse {
    pub(crate) fn is_blown(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    pub(crate) fn protect<F>(&self, file: F) -> Fused<F> {
        Fused { file, fuse: self.clone() }
    }
}

/// A handle that cannot change its file once the [`Fuse`] has blown.
#[derive(Debug)]
pub(crate) struct Fused<F> {
    file: F,
    fuse: Fuse,
}

impl<F> Fused<F> {
    fn writable(&self) -> io::Result<&F> {
        if self.fuse.is_blown() {
            return Err(io::Error::other("an earlier sync of the file has failed"));
        }
        Ok(&self.file)
    }
}

impl<F: StorageBackend> StorageBackend for Fused<F> {
    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.writable()?.set_len(len)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.writable()?.write(offset, data)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.writable()?.sync_data().inspect_err(|_| self.fuse.0.store(true, Ordering::SeqCst))
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}
