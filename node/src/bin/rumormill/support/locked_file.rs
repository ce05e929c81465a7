//! Exclusive write access to a file, enforced with a lock file.
//!
//! The lock file and other helper files are hidden (`.NAME.lock`), so that programs that include a whole
//! directory do not read them.

use anyhow::{Context, bail, ensure};
use rumormill_node::atomic_file::Draft;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum length of a chain of symbolic links, the same as on Linux.
const LINKS_MAX: usize = 40;

/// How long a lock can outlast its killed owner. A child that has been forked shares the lock until it starts its program.
const RELEASE_DELAY_MAX: Duration = Duration::from_secs(2);

const RETRY_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct LockedFile {
    path: PathBuf,
    _lock: File,
}

impl LockedFile {
    /// Locks the file at `given`, which does not have to exist. A symbolic link is resolved to its target.
    pub(crate) fn acquire(given: &Path) -> anyhow::Result<Self> {
        let path = resolve_replaceable_file(given)?;
        let name = given.display();
        let lock = lock_after_predecessor(&hidden_sibling(&path, "lock"));
        let Some(lock) =
            lock.with_context(|| format!("failed to create a lock file in the directory of {name}"))?
        else {
            bail!("{name} is locked by another rumormill process; stop that process or use a different file");
        };
        Ok(Self { path, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn hidden_sibling(&self, extension: &str) -> PathBuf {
        hidden_sibling(&self.path, extension)
    }

    /// Writes the next version of the file to the temporary file `.NAME.new`, with `extension` appended.
    /// `mode` applies only if the file does not exist yet.
    pub(crate) fn write_temporary(
        &self,
        text: &str,
        extension: Option<&OsStr>,
        mode: u32,
    ) -> io::Result<Draft> {
        let path = self.hidden_sibling("new").with_added_extension(extension.unwrap_or_default());
        Draft::write(path, text, Some(&self.path), mode)
    }
}

/// Follows symbolic links to the file that a command is about to replace. That file does not have to exist.
pub(crate) fn resolve_replaceable_file(given: &Path) -> anyhow::Result<PathBuf> {
    let mut path = std::path::absolute(given)?;
    let name = given.display();
    for _ in 0..LINKS_MAX {
        let Ok(target) = fs::read_link(&path) else { break };
        // Replacing the target of a link such as `/dev/fd/3` would discard the output that goes to the descriptor.
        let is_in_proc =
            path.with_file_name(".").canonicalize().is_ok_and(|directory| directory.starts_with("/proc"));
        ensure!(!is_in_proc, "{name} refers to an open file descriptor; pass the path of the file itself");
        path = path.with_file_name(target);
    }
    ensure!(given.is_file() || !(given.exists() || path.is_symlink()), "{name} is not a regular file");
    Ok(path)
}

/// Like [`try_lock`], but waits briefly for the lock of a process that has just been killed.
fn lock_after_predecessor(path: &Path) -> io::Result<Option<File>> {
    let started = Instant::now();
    loop {
        let lock = try_lock(path)?;
        if lock.is_some() || started.elapsed() >= RELEASE_DELAY_MAX {
            return Ok(lock);
        }
        thread::sleep(RETRY_INTERVAL);
    }
}

/// Locks the file at `path`, creating it if necessary. Returns `None` if another process holds the lock.
pub(crate) fn try_lock(path: &Path) -> io::Result<Option<File>> {
    // Windows cannot lock a file that is open only for appending.
    let created = File::options().read(true).append(true).create(true).open(path);
    // A lock file left by another user may not be writable, but it can still be locked when opened read-only.
    let file = created.or_else(|error| File::open(path).map_err(|_| error))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

pub(crate) fn hidden_sibling(path: &Path, extension: &str) -> PathBuf {
    let mut name = OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    path.with_file_name(name).with_added_extension(extension)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_that_is_released_a_moment_later_is_acquired() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        let predecessor = try_lock(&path).expect("the directory is writable").expect("the lock is free");
        let release = thread::spawn(move || {
            thread::sleep(RETRY_INTERVAL);
            drop(predecessor);
        });
        assert!(lock_after_predecessor(&path).expect("the file exists").is_some());
        release.join().expect("the thread ends");
    }

    #[test]
    fn lock_is_exclusive_and_has_the_read_access_that_windows_requires() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("lock");
        let lock = try_lock(&path).expect("the directory is writable").expect("the lock is free");
        assert!(try_lock(&path).expect("the file exists").is_none());
        io::read_to_string(lock).expect("the file is open for reading");
    }
}
