//! All code of this crate that differs between operating systems.

use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io;
use std::path::Path;

pub(crate) use system::{file_id, open_private, private_directory_builder};

pub(crate) const CAN_SYNC_DIRECTORIES: bool = cfg!(unix);

/// Writes a file's changed pages, and removes all its pages from the cache.
#[cfg(target_os = "linux")]
pub(crate) fn drop_cache(file: &File) -> io::Result<()> {
    file.sync_data()?;
    Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?)
}

/// macOS and Windows have no such call for one file.
#[cfg(not(target_os = "linux"))]
pub(crate) fn drop_cache(_file: &File) -> io::Result<()> {
    Ok(())
}

#[cfg(unix)]
mod system {
    use super::{DirBuilder, File, Metadata, OpenOptions, Path, io};
    use std::fs::Permissions;
    use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};

    /// Returns the device and inode number of a file.
    pub(crate) fn file_id(file: &Metadata) -> Option<(u64, u64)> {
        Some((file.dev(), file.ino()))
    }

    /// Opens a file, and makes it accessible only to its owner.
    pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
        let file = options.mode(0o600).open(path)?;
        if file.metadata()?.permissions().mode() & 0o077 != 0 {
            match file.set_permissions(Permissions::from_mode(0o600)) {
                // Only a file's owner can change its permissions. This file belongs to another user and is
                // writable through its group, so use it as it is.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                done => done?,
            }
        }
        Ok(file)
    }

    /// Returns a builder of directories that only their owner can access.
    pub(crate) fn private_directory_builder() -> DirBuilder {
        let mut builder = DirBuilder::new();
        builder.mode(0o700);
        builder
    }
}

/// Files inherit the permissions of their directory, and the standard library does not expose their IDs.
#[cfg(not(unix))]
mod system {
    use super::{DirBuilder, File, Metadata, OpenOptions, Path, io};

    pub(crate) fn file_id(_file: &Metadata) -> Option<(u64, u64)> {
        None
    }

    pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
        options.open(path)
    }

    pub(crate) fn private_directory_builder() -> DirBuilder {
        DirBuilder::new()
    }
}
