//! Replacing a file atomically: the new text goes to a temporary file in the same folder, which is then renamed. Readers
//! see the old file or the new one, also after a crash.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The mode of a file that only its owner may read and write.
pub const PRIVATE: u32 = 0o600;

/// A temporary file. It is removed when dropped.
#[derive(Debug)]
pub struct Draft {
    path: PathBuf,
}

impl Draft {
    /// Writes `text` to `path`, which no other process may be using. The file gets the owner and mode of `original`.
    /// Where there is no such file, it gets `mode`, less the umask.
    ///
    /// # Errors
    /// When the file cannot be written, or cannot be given to that owner. Nothing is left behind.
    pub fn write(path: PathBuf, text: &str, original: Option<&Path>, mode: u32) -> io::Result<Self> {
        let original = match original.map(fs::metadata).transpose() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            original => original?,
        };
        // A process that was killed may have left one.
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

    /// Where the text can be read.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Puts it in the place of a file in the same folder.
    ///
    /// # Errors
    /// When the system refuses. The old file stays.
    pub fn replace(self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        // Not every system can sync a folder. There a power cut may bring the old file back.
        let _ = File::open(target.with_file_name(".")).and_then(|folder| folder.sync_all());
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // It is gone already if it was renamed.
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

/// Whoever could read the old file can read the new one: often a program does so by its group.
#[cfg(unix)]
fn copy_owner(old: &fs::Metadata, new: &File) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, fchown};
    let made = new.metadata()?;
    if (old.uid(), old.gid()) == (made.uid(), made.gid()) {
        return Ok(());
    }
    fchown(new, Some(old.uid()), Some(old.gid()))
        .map_err(|error| io::Error::new(error.kind(), format!("its owner and group cannot be kept: {error}")))
}
