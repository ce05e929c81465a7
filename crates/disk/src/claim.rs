//! Tells the files that this process has opened from others that have appeared at their paths, as after a late mount.

use crate::FileKind;
use crate::os::file_id;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The store's files that this process has opened in a data directory. Clones share their state.
#[derive(Debug, Clone)]
pub struct DirectoryClaim {
    directory: PathBuf,
    /// Indexed by [`FileKind`].
    files: Arc<Mutex<[FileClaim; 2]>>,
}

#[derive(Debug, Default)]
enum FileClaim {
    /// Any file at the path is the node's.
    #[default]
    NotOpened,
    Opened {
        id: Option<(u64, u64)>,
        /// Keeps the file system from giving the ID to another file.
        _handle: File,
    },
    /// The node's file is gone, so any file at the path is foreign.
    Released,
}

impl DirectoryClaim {
    pub(crate) fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), files: Arc::default() }
    }

    /// Returns the path of the directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Fails if the directory contains a store's file that this process has not opened. No file in it may then be changed.
    pub fn check(&self) -> io::Result<()> {
        let files = self.files();
        for kind in [FileKind::State, FileKind::Log] {
            let path = self.path_of(kind);
            // Any other error than a missing file is reported by the next write.
            let Ok(found) = fs::metadata(&path) else { continue };
            let is_own = match &files[kind as usize] {
                FileClaim::NotOpened => true,
                FileClaim::Opened { id, .. } => *id == file_id(&found),
                FileClaim::Released => false,
            };
            if !is_own {
                return Err(io::Error::other(format!(
                    "{} is not the file that this node has opened, as after a late mount; move it away to keep \
                     the current data, or restart the node if state.redb and state.wal both come from the data that you want",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn path_of(&self, kind: FileKind) -> PathBuf {
        self.directory.join(match kind {
            FileKind::State => "state.redb",
            FileKind::Log => "state.wal",
        })
    }

    /// Runs `place`, which puts a file at the path that it receives, and claims that file.
    pub(crate) fn take<T>(
        &self,
        kind: FileKind,
        place: impl FnOnce(&Path) -> io::Result<T>,
    ) -> io::Result<T> {
        self.check()?;
        let path = self.path_of(kind);
        // Another thread's check must not find the new file before it is claimed.
        let mut files = self.files();
        let placed = place(&path)?;
        let handle = File::open(path)?;
        files[kind as usize] = FileClaim::Opened { id: file_id(&handle.metadata()?), _handle: handle };
        Ok(placed)
    }

    /// Records that a file has been renamed or removed. That frees the space of a removed one.
    pub(crate) fn release(&self, kind: FileKind) {
        self.files()[kind as usize] = FileClaim::Released;
    }

    fn files(&self) -> MutexGuard<'_, [FileClaim; 2]> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
