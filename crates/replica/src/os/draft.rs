//! Temporary files that can take the place of another file.

use super::files::options_with_mode;
use std::fs::{self, File};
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
    /// `original`, and on Linux its extended attributes. If there is no original file, it gets `mode`, masked by the umask.
    ///
    /// # Errors
    /// Fails if the file cannot be written or its owner cannot be set. The temporary file is then removed.
    pub fn write(path: PathBuf, text: &str, original: Option<&Path>, mode: u32) -> io::Result<Self> {
        let original =
            match original.map(|path| fs::metadata(path).map(|metadata| (path, metadata))).transpose() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                original => original?,
            };
        let mode = if original.is_some() { PRIVATE } else { mode };
        let (draft, mut file) = Self::create(path, mode)?;
        file.write_all(text.as_bytes())?;
        if let Some((path, original)) = original {
            #[cfg(unix)]
            copy_owner(&original, &file)?;
            copy_attributes(path, &file)?;
            file.set_permissions(original.permissions())?;
        }
        file.sync_all()?;
        Ok(draft)
    }

    /// Creates an empty file at `path`, which no other process may be using. The caller writes it, and syncs it to disk.
    #[doc(hidden)]
    pub fn create(path: PathBuf, mode: u32) -> io::Result<(Self, File)> {
        // A killed process may have left a stale file.
        let _ = fs::remove_file(&path);
        let file = options_with_mode(mode).write(true).create_new(true).open(&path)?;
        Ok((Self { path }, file))
    }

    /// Returns the path of the temporary file.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // The file no longer exists if it was renamed.
        let _ = fs::remove_file(&self.path);
    }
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

/// Copies the access control list and, where permitted, the other extended attributes. The group bits of a file
/// with such a list are only a mask, so copying the mode alone would grant them to the group.
#[cfg(target_os = "linux")]
fn copy_attributes(old: &Path, new: &File) -> io::Result<()> {
    use rustix::fs::{XattrFlags, fremovexattr, fsetxattr, getxattr, listxattr};
    const ACL: &[u8] = b"system.posix_acl_access";
    /// Attributes that are valid only for the old content.
    const CONTENT_BOUND: [&[u8]; 3] = [b"security.capability", b"security.ima", b"security.evm"];
    /// The kernel's limit for both a value and the list of names.
    const BYTES_MAX: usize = 64 * 1024;

    let mut names = vec![0; BYTES_MAX];
    let mut value = vec![0; BYTES_MAX];
    // Some file systems have no extended attributes.
    let Ok(length) = listxattr(old, &mut names[..]) else { return Ok(()) };
    // The new file may have inherited a list from its directory.
    let _ = fremovexattr(new, ACL);
    for name in names[..length]
        .split(|byte| *byte == 0)
        .filter(|name| !name.is_empty() && !CONTENT_BOUND.contains(name))
    {
        let copied = getxattr(old, name, &mut value[..])
            .and_then(|length| fsetxattr(new, name, &value[..length], XattrFlags::empty()));
        if let (Err(error), ACL) = (copied, name) {
            return Err(io::Error::new(
                error.kind(),
                format!("failed to preserve the access control list: {error}"),
            ));
        }
    }
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn copy_attributes(_old: &Path, _new: &File) -> io::Result<()> {
    Ok(())
}
