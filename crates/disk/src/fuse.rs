//! Stops all writes to a file once a sync of it has failed, or another program has overwritten it.
//!
//! After a failed sync, Linux keeps the unwritten pages in its cache and marks them as clean. The file then reads as if it were
//! intact, and later syncs succeed without writing those pages. Every later commit to it would be lost at the next mount.

use redb::{BackendError, StorageBackend};
use std::io;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Number of bytes of the latest write that are read back. They cover the header of the state file.
const SAMPLE_BYTES: usize = 512;

/// Records, for all handles of one file, whether its content is no longer the one that they have written.
#[derive(Debug, Clone, Default)]
pub(crate) struct Fuse(Arc<AtomicBool>);

impl Fuse {
    pub(crate) fn is_blown(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    fn blow(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    pub(crate) fn protect(&self, file: impl StorageBackend) -> Fused {
        Fused { file: Arc::new(file), fuse: self.clone(), latest_write: Arc::default() }
    }
}

/// A handle that cannot change its file once the [`Fuse`] has blown. Clones are the same handle.
#[derive(Debug, Clone)]
pub(crate) struct Fused {
    file: Arc<dyn StorageBackend>,
    fuse: Fuse,
    latest_write: Arc<Mutex<Option<Sample>>>,
}

#[derive(Debug)]
struct Sample {
    offset: u64,
    bytes: Vec<u8>,
}

impl Fused {
    /// Blows the fuse and returns `true` if the file has lost the latest write, as when a saved copy is written over it.
    pub(crate) fn detect_overwrite(&self) -> bool {
        let Some(Sample { offset, bytes }) = &*self.latest_write() else { return false };
        let mut found = vec![0; bytes.len()];
        let is_overwritten = match self.file.read(*offset, &mut found) {
            Ok(()) => found != *bytes,
            // Any other error is reported by the next write.
            Err(_) => self.file.len().is_ok_and(|len| len < offset + bytes.len() as u64),
        };
        if is_overwritten {
            self.fuse.blow();
        }
        is_overwritten
    }

    fn latest_write(&self) -> MutexGuard<'_, Option<Sample>> {
        self.latest_write.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn writable(&self) -> io::Result<&dyn StorageBackend> {
        if self.fuse.is_blown() {
            return Err(io::Error::other("an earlier sync of the file has failed"));
        }
        Ok(&*self.file)
    }
}

impl StorageBackend for Fused {
    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.latest_write().take_if(|sample| sample.offset + sample.bytes.len() as u64 > len);
        self.writable()?.set_len(len)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let written = self.writable()?.write(offset, data);
        let bytes = data[..data.len().min(SAMPLE_BYTES)].to_vec();
        // A failed write may have changed a part of its bytes.
        *self.latest_write() = written.is_ok().then_some(Sample { offset, bytes });
        written
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.writable()?.sync_data().inspect_err(|_| self.fuse.blow())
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
