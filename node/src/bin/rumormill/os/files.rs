//! Operations on files and pipes that only Unix provides.

use std::fs::{File, Metadata, Permissions};
use std::io;
use std::path::Path;
use std::time::Duration;

pub(crate) use system::{
    change_stamp, create_private_file, create_symlink, hard_link_count, make_stdout_private, mode_of,
    open_for_metadata, permissions_from_mode, share_lock_with_children, stdout_closed,
};

/// Identifies the latest change of a file. Unlike the modification time, a program cannot set it.
pub(crate) struct ChangeStamp {
    pub(crate) inode: u64,
    /// The time of the latest change of the content or the metadata, since the Unix epoch.
    pub(crate) changed_at: Duration,
}

#[cfg(unix)]
mod system {
    use super::{ChangeStamp, Duration, File, Metadata, Path, Permissions, io};
    use rustix::event::{PollFd, PollFlags, poll};
    use rustix::io::{FdFlags, fcntl_setfd};
    use std::os::fd::AsFd;
    use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};

    pub(crate) fn permissions_from_mode(mode: u32) -> io::Result<Permissions> {
        Ok(Permissions::from_mode(mode))
    }

    pub(crate) fn mode_of(file: &Metadata) -> u32 {
        file.mode() & 0o7777
    }

    pub(crate) fn change_stamp(file: &Metadata) -> Option<ChangeStamp> {
        let changed_at = Duration::new(file.ctime().try_into().ok()?, file.ctime_nsec().try_into().ok()?);
        Some(ChangeStamp { inode: file.ino(), changed_at })
    }

    /// Removes the permissions of other users from the file to which stdout is redirected, if possible.
    pub(crate) fn make_stdout_private() {
        let Ok(stdout) = io::stdout().as_fd().try_clone_to_owned().map(File::from) else { return };
        if stdout.metadata().is_ok_and(|metadata| metadata.is_file()) {
            let _ = stdout.set_permissions(Permissions::from_mode(0o600));
        }
    }

    /// Creates a new file that no other user can open.
    pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
        File::options().write(true).create_new(true).mode(0o600).open(path)
    }

    pub(crate) fn create_symlink(target: &Path, link: &Path) -> io::Result<()> {
        std::os::unix::fs::symlink(target, link)
    }

    /// Returns a handle from which a file's metadata can be read after its removal.
    pub(crate) fn open_for_metadata(path: &Path) -> Option<File> {
        File::open(path).ok()
    }

    /// Returns the number of names that a file has, if it is known.
    pub(crate) fn hard_link_count(file: &Metadata) -> Option<u64> {
        Some(file.nlink())
    }

    /// Lets child processes inherit a locked file.
    pub(crate) fn share_lock_with_children(file: &File) -> io::Result<()> {
        Ok(fcntl_setfd(file, FdFlags::empty())?)
    }

    /// Waits until the reader closes stdout. This lets `watch | head -1` exit without waiting for a second line
    /// of output.
    pub(crate) async fn stdout_closed() {
        let waits = tokio::task::spawn_blocking(|| {
            let out = io::stdout();
            let mut watched = [PollFd::new(&out, PollFlags::empty())];
            // With no events requested, `poll` returns only for an error or a hangup.
            while poll(&mut watched, None).is_err() {}
        });
        // The task cannot fail, and the runtime does not wait for it at shutdown.
        let _ = waits.await;
    }
}

#[cfg(not(unix))]
mod system {
    use super::{File, Metadata, Path, Permissions, io};

    pub(crate) fn permissions_from_mode(_mode: u32) -> io::Result<Permissions> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "--mode needs Unix"))
    }

    pub(crate) fn make_stdout_private() {}

    /// Returns the mode of an ordinary file or directory, because Windows has no executable bit.
    pub(crate) fn mode_of(file: &Metadata) -> u32 {
        if file.is_dir() { 0o755 } else { 0o644 }
    }

    pub(crate) fn change_stamp(_file: &Metadata) -> Option<super::ChangeStamp> {
        None
    }

    pub(crate) fn create_private_file(_path: &Path) -> io::Result<File> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn create_symlink(_target: &Path, _link: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns `None`, because an open handle can prevent the replacement of a file on Windows.
    pub(crate) fn open_for_metadata(_path: &Path) -> Option<File> {
        None
    }

    pub(crate) fn hard_link_count(_file: &Metadata) -> Option<u64> {
        None
    }

    /// Does nothing, because a lock belongs to one process on Windows.
    pub(crate) fn share_lock_with_children(_file: &File) -> io::Result<()> {
        Ok(())
    }

    /// Never completes. The next write detects the closed pipe.
    pub(crate) async fn stdout_closed() {
        std::future::pending().await
    }
}
