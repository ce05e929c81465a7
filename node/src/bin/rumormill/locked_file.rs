//! A file that only this process writes, with its helper files. Those are hidden (`.NAME.lock`), so that a program which
//! includes a whole folder does not read them.

use anyhow::{Context, bail, ensure};
use rumormill_node::draft::Draft;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

/// Most symbolic links in a row. As Linux.
const LINKS_MAX: usize = 40;

pub(crate) struct LockedFile {
    path: PathBuf,
    _lock: File,
}

impl LockedFile {
    /// Takes the file, which need not exist. Of a symbolic link it takes the target.
    pub(crate) fn take(given: &Path) -> anyhow::Result<Self> {
        let mut path = std::path::absolute(given)?;
        for _ in 0..LINKS_MAX {
            let Ok(target) = fs::read_link(&path) else { break };
            path = path.with_file_name(target);
        }
        let shown = given.display();
        ensure!(given.is_file() || !(given.exists() || path.is_symlink()), "{shown} is not a regular file");
        let lock = try_lock(&helper(&path, "lock"));
        let Some(lock) = lock.with_context(|| format!("cannot write in the folder of {shown}"))? else {
            bail!("another rumormill writes {shown}; stop it, or name another file");
        };
        Ok(Self { path, _lock: lock })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn helper(&self, extension: &str) -> PathBuf {
        helper(&self.path, extension)
    }

    /// The next version of the file, as `.NAME.new` and then `extension`. `mode` counts only if there is none yet.
    pub(crate) fn draft(&self, text: &str, extension: Option<&OsStr>, mode: u32) -> io::Result<Draft> {
        let path = self.helper("new").with_added_extension(extension.unwrap_or_default());
        Draft::write(path, text, Some(&self.path), mode)
    }
}

/// Creates and locks an empty file. None if another process has locked it.
pub(crate) fn try_lock(path: &Path) -> io::Result<Option<File>> {
    // One that another user has left can be locked without being writable.
    let created = File::options().append(true).create(true).open(path);
    let file = created.or_else(|error| File::open(path).map_err(|_| error))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn helper(path: &Path, extension: &str) -> PathBuf {
    let mut name = OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    path.with_file_name(name).with_added_extension(extension)
}
