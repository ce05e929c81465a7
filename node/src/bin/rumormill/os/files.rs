//! Operations on files and pipes that only Unix provides.

use std::fs::{File, Metadata};
use std::io;

pub(crate) use system::{hard_link_count, share_lock_with_children, stdout_closed};

#[cfg(unix)]
mod system {
    use super::{File, Metadata, io};
    use rustix::event::{PollFd, PollFlags, poll};
    use rustix::io::{FdFlags, fcntl_setfd};
    use std::os::unix::fs::MetadataExt;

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
    use super::{File, Metadata, io};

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
