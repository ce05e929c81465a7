//! Makes changes to directories survive a power failure. Syncing a file does not sync its directory entry.

use crate::os;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{self, Path};

/// Waits until the creations, renames and removals in a directory are on disk.
///
/// # Errors
/// Fails on an I/O error. It is not an error if the directory can never be synced, because the file system does not
/// support that or the directory is not readable.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    if !os::CAN_SYNC_DIRECTORIES {
        return Ok(());
    }
    let directory = match File::open(path) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Ok(()),
        opened => opened?,
    };
    match directory.sync_all() {
        Err(error) if is_unsupported(&error) => Ok(()),
        outcome => outcome,
    }
}

/// Creates a directory and its missing ancestors, accessible only to their owner, and syncs the parent of each.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    // `absolute` rejects the empty path, which denotes the working directory.
    let path = path::absolute(Path::new(".").join(path))?;
    let missing_count = path.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    os::private_directory_builder().recursive(true).create(&path)?;
    path.ancestors().skip(1).take(missing_count).try_for_each(sync_directory)
}

/// Returns `true` for `EINVAL` and `ENOTSUP`.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_support_is_ignored() {
        const EIO: i32 = 5;
        const ENOTSUP: i32 = 95;
        sync_directory(Path::new("/proc")).expect("procfs responds with EINVAL");
        sync_directory(Path::new("/proc/missing")).expect_err("the directory does not exist");
        assert!(is_unsupported(&io::Error::from_raw_os_error(ENOTSUP)));
        assert!(!is_unsupported(&io::Error::from_raw_os_error(EIO)));
    }
}
