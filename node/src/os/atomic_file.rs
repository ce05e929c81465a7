//! Atomic file replacement. The new content is written to a temporary file in the same directory, which is
//! then renamed. Readers see either the old or the new file, even after a crash.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The mode of a file that only its owner may read and write.
pub const PRIVATE: u32 = 0o600;

/// A temporary file. It is removed when dropped.
#[derive(Debug)]
#[doc(alias("temporary file", "atomic write"))]
pub struct Draft {
    path: PathBuf,
}

impl Draft {
    /// Writes `text` to `path`, which no other process may be using. The file gets the owner and mode of
    /// `original`. If there is no original file, it gets `mode`, masked by the umask.
    ///
    /// # Errors
    /// Fails if the file cannot be written or its owner cannot be set. The temporary file is then removed.
    pub fn write(path: PathBuf, text: &str, original: Option<&Path>, mode: u32) -> io::Result<Self> {
        let original = match original.map(fs::metadata).transpose() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            original => original?,
        };
        // A killed process may have left a stale file.
        let _ = fs::remove_file(&path);
        let mut file = create(&path, if original.is_some() { PRIVATE } else { mode })?;
        let draft = Self { path };
        file.write_all(text.as_bytes())?;
        if let Some(original) = original {
            #[cfg(unix)]
            copy_owner(&original, &file)?;
            file.set_permissions(original.permissions())?;
        }
        file.sync_all()?;
        Ok(draft)
    }

    /// Returns the path of the temporary file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Renames the temporary file to `target`, which must be in the same directory.
    ///
    /// # Errors
    /// Fails if the rename fails. The old file is then unchanged.
    pub fn replace(self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        // Some systems cannot sync a directory. On those, a power failure may restore the old file.
        let _ = File::open(target.with_file_name(".")).and_then(|folder| folder.sync_all());
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // The file no longer exists if it was renamed.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg_attr(not(unix), allow(unused_variables, reason = "only Unix has modes"))]
fn create(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    options.write(true).create_new(true).open(path)
}

/// Copies the owner and group, so that programs that could read the old file can read the new one.
#[cfg(unix)]
fn copy_owner(old: &fs::Metadata, new: &File) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, fchown};
    let made = new.metadata()?;
    if (old.uid(), old.gid()) == (made.uid(), made.gid()) {
        return Ok(());
    }
    fchown(new, Some(old.uid()), Some(old.gid())).map_err(|error| {
        io::Error::new(error.kind(), format!("failed to preserve the owner and group: {error}"))
    })
}
