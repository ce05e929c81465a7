//! The cluster key file: its default location, its creation and its permissions.

pub use rumormill_replica::trust::file::{
    KeyFileError, create, default_path, read, read_again, read_or_create,
};

use crate::os::atomic_file;
use rumormill_replica::trust::file::{cannot_write, draft_with_new_key};
use std::path::Path;

/// Appends a new key to a key file.
///
/// # Errors
/// Fails if the file cannot be read or written, or if its content is invalid.
pub fn add(path: &Path) -> Result<(), KeyFileError> {
    let (draft, path) = draft_with_new_key(path)?;
    atomic_file::replace(draft, &path).map_err(|source| cannot_write(&path, source))
}
