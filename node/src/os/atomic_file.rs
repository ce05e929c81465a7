//! Atomic file replacement. The new content is written to a temporary file in the same directory, which is
//! then renamed. Readers see either the old or the new file, even after a crash.

pub use rumormill_replica::os::draft::{Draft, PRIVATE};

use std::path::Path;
use std::{fs, io};

/// Renames the temporary file to `target`, which must be in the same directory.
///
/// # Errors
/// Fails if the rename fails. The old file is then unchanged. Also fails if the directory cannot be
/// written to disk. The new file is then in place, but a power failure may restore the old one.
pub fn replace(draft: Draft, target: &Path) -> io::Result<()> {
    fs::rename(draft.path(), target).map_err(|error| match error.kind() {
        io::ErrorKind::ResourceBusy => io::Error::new(
            error.kind(),
            "the file is a mount point and cannot be replaced atomically; mount its directory instead",
        ),
        _ => error,
    })?;
    rumormill_disk::sync_directory(&target.with_file_name(".")).map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("failed to sync the directory after replacing the file: {error}"),
        )
    })
}
