//! A node's data directory. One process uses it at a time, and only the user that owns its files can access
//! them.

use crate::claim::DirectoryClaim;
use crate::durable::{create_directory, sync_directory};
use crate::os::{self, open_private};
use crate::{Disk, FileKind, Medium, OpenError};
use redb::backends::FileBackend;
use rumormill_core::rng::Rng;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

const LOCK: &str = "lock";
const RESERVE: &str = "reserve";

/// Size of the reserve file, which holds disk space that is released so that deletes can be committed on a
/// full disk. The size is enough for 256 database pages, or for several values of the maximum size.
const RESERVE_BYTES: u64 = 1 << 20;

/// A data directory, locked until this value is dropped or the process exits.
#[derive(Debug)]
pub struct LockedDirectory {
    claim: DirectoryClaim,
    lock: File,
}

impl LockedDirectory {
    /// Locks a directory, creating it if necessary.
    pub fn take(path: &Path) -> Result<Self, OpenError> {
        create_directory(path)?;
        let lock = open(&path.join(LOCK))?;
        check_lock_result(lock.try_lock())?;
        let directory = Self { claim: DirectoryClaim::new(path), lock };
        for kind in [FileKind::State, FileKind::Log] {
            directory.remove_draft(kind);
        }
        Ok(directory)
    }

    /// Returns `true` if a node has kept its store in the directory.
    pub fn has_store(path: &Path) -> bool {
        let claim = DirectoryClaim::new(path);
        [FileKind::State, FileKind::Log].into_iter().any(|kind| claim.path_of(kind).exists())
    }

    /// Returns `true` if a process has locked the directory. This changes no file.
    pub fn is_taken(path: &Path) -> bool {
        File::open(path.join(LOCK))
            .is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    fn path(&self) -> &Path {
        self.claim.directory()
    }

    fn draft_path(&self, kind: FileKind) -> PathBuf {
        self.claim.path_of(kind).with_added_extension("new")
    }

    fn remove_draft(&self, kind: FileKind) {
        // Normally there is none. One that remains makes the next replacement fail.
        let _ = fs::remove_file(self.draft_path(kind));
    }
}

impl Disk<LockedDirectory> {
    /// Returns the path of the data directory, which is locked for as long as this value exists.
    pub fn directory(&self) -> &Path {
        self.medium.path()
    }

    /// Returns the claim that the writers of the directory's other files must check.
    #[doc(hidden)]
    pub fn claim(&self) -> DirectoryClaim {
        self.medium.claim.clone()
    }
}

impl Drop for LockedDirectory {
    fn drop(&mut self) {
        // Closing the file is not enough. A child process that another thread is starting has a copy of the
        // descriptor until it executes its program, and that copy would keep the lock.
        let _ = self.lock.unlock();
    }
}

impl Medium for LockedDirectory {
    type File = FileBackend;

    fn open(&self, kind: FileKind) -> io::Result<FileBackend> {
        // A cleanup job may have removed the directory while the node was running.
        create_directory(self.path())?;
        let file = self.claim.take(kind, open)?;
        sync_directory(self.path())?;
        Ok(FileBackend::new(file))
    }

    fn drop_cache(&self, kind: FileKind) -> io::Result<()> {
        os::drop_cache(&self.claim.take(kind, open)?)
    }

    fn check_for_foreign_files(&self) -> io::Result<()> {
        self.claim.check()
    }

    fn is_in_place(&self, kind: FileKind) -> bool {
        match fs::metadata(self.claim.path_of(kind)) {
            Ok(file) => file.len() > 0,
            // Only a missing file counts as removed. Any other error is reported by the next write.
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }

    fn replace<T, E: From<io::Error>>(
        &self,
        kind: FileKind,
        fill: impl FnOnce(FileBackend) -> Result<T, E>,
    ) -> Result<T, E> {
        self.claim.check()?;
        create_directory(self.path())?;
        let draft = self.draft_path(kind);
        let file = open_private(OpenOptions::new().read(true).write(true).create_new(true), &draft)?;
        let result = fill(FileBackend::new(file)).and_then(|filled| {
            self.claim.take(kind, |path| fs::rename(&draft, path))?;
            sync_directory(self.path())?;
            Ok(filled)
        });
        self.remove_draft(kind);
        result
    }

    fn set_aside(&self, kind: FileKind) -> io::Result<String> {
        self.claim.check()?;
        let path = self.claim.path_of(kind);
        if !path.try_exists()? {
            self.claim.release(kind);
            // The node's other files are rewritten before the next commit.
            create_directory(self.path())?;
            return Ok("nothing (the file no longer exists)".to_owned());
        }
        let mut names = (1..).map(|number| path.with_added_extension(format!("damaged-{number}")));
        let free = names.find(|name| !name.exists()).expect("an unused name exists");
        fs::rename(&path, &free)?;
        self.claim.release(kind);
        sync_directory(self.path())?;
        Ok(free.display().to_string())
    }

    fn reserve_space(&self) {
        let path = self.path().join(RESERVE);
        let existed = path.exists();
        // Filling fails if the disk is nearly full. If the reserve file already existed, keep it, with as
        // much space as it could reclaim. If it is new, remove it, so that it does not take the last free
        // space.
        if fill_reserve(&path).is_err() && !existed {
            let _ = fs::remove_file(path);
        }
    }

    fn release_space(&self) {
        // Truncate the reserve file to free its space. An error can be ignored, because the commit that needs
        // the space then fails and reports the full disk.
        let _ = OpenOptions::new().write(true).truncate(true).open(self.path().join(RESERVE));
    }
}

/// Extends the reserve file to its full size, with data that a file system cannot compress.
fn fill_reserve(path: &Path) -> io::Result<()> {
    let mut file = open(path)?;
    let len = file.seek(SeekFrom::End(0))?;
    let mut rng = Rng::new(len);
    let words = (len..RESERVE_BYTES).step_by(8).map(|_| rng.below(u64::MAX).to_le_bytes());
    file.write_all(words.collect::<Vec<_>>().as_flattened())
}

/// Interprets the result of trying to lock the data directory. Returns `Ok` if this process may use the
/// directory.
fn check_lock_result(answer: Result<(), TryLockError>) -> Result<(), OpenError> {
    match answer {
        Err(TryLockError::WouldBlock) => Err(OpenError::InUse),
        // Report every error except `Unsupported`, which is accepted because some network file systems have
        // no locks. redb also tries to lock the state file itself.
        Err(TryLockError::Error(error)) if error.kind() != io::ErrorKind::Unsupported => {
            let hint = "failed to lock the data directory; choose a directory on a local disk";
            Err(OpenError::Refused(format!("{error}: {hint}")))
        }
        _ => Ok(()),
    }
}

/// Opens or creates a file, and makes it accessible only to the user that owns it.
fn open(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    open_private(&mut options, path)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn inherited_descriptor_does_not_keep_the_directory_locked() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("data");
        let folder = LockedDirectory::take(&path).expect("a new directory");
        let _inherited = folder.lock.try_clone().expect("a free descriptor");
        drop(folder);
        LockedDirectory::take(&path).expect("the lock is released");
    }

    /// A file system that does not support locks must be usable, and any other lock failure must produce an
    /// error with advice. In prometheus/prometheus issue 13390, a server failed to start with only "no locks
    /// available".
    #[test]
    fn unsupported_locks_are_accepted_and_failed_locks_are_reported() {
        let with_errno =
            |number| check_lock_result(Err(TryLockError::Error(io::Error::from_raw_os_error(number))));
        let no_locks_available = 37;
        let not_implemented = 38;
        let not_supported = 95;
        let refused = with_errno(no_locks_available).expect_err("a failed lock is an error").to_string();
        assert!(refused.contains("choose a directory on a local disk"), "{refused}");
        assert!(with_errno(not_implemented).is_ok());
        assert!(with_errno(not_supported).is_ok());
    }
}
