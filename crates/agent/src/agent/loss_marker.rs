//! The file that keeps a node incomplete across restarts, after damage to its store, or to that of the node that it has copied.

use crate::LOG_TARGET;
use crate::error::WriteFileError;
use crate::files::Files;
use std::io;
use std::sync::Arc;
use tracing::error;

const FILE_NAME: &str = "lost-writes";

/// An empty file that exists until the node has saved the data of a peer, or has accepted the loss.
#[derive(Debug)]
pub struct LossMarker {
    files: Arc<dyn Files>,
    is_set: bool,
}

impl LossMarker {
    /// Creates the file, like [`set`](Self::set).
    pub fn create(files: Arc<dyn Files>) -> Self {
        let mut marker = Self { files, is_set: false };
        marker.set();
        marker
    }

    pub(crate) fn open(files: Arc<dyn Files>) -> io::Result<Self> {
        Ok(Self { is_set: files.read(FILE_NAME)?.is_some(), files })
    }

    pub fn is_set(&self) -> bool {
        self.is_set
    }

    /// Blocks on file I/O. A failure is only logged, because a node also starts on a full disk.
    pub fn set(&mut self) {
        if let Err(cause) = self.files.replace(FILE_NAME, "") {
            error!(target: LOG_TARGET, %cause, "failed to write {FILE_NAME}; a restart would accept the loss of data");
        }
        self.is_set = true;
    }

    /// Call this after committing the store of a synced node. Blocks on file I/O.
    ///
    /// # Errors
    /// Fails if the file cannot be removed.
    pub fn clear(&mut self) -> Result<(), WriteFileError> {
        let removed = self.files.remove(FILE_NAME).and_then(|()| self.files.sync());
        removed.map_err(|cause| WriteFileError { name: FILE_NAME.to_owned(), cause })?;
        self.is_set = false;
        Ok(())
    }
}
