//! The file `.NAME.stable`, which exists for as long as a service may be using an uncommitted value.
//!
//! For `render` it is the output without the staged value. For `watch` it is the stable entry, as JSON.

use crate::support::locked_file::LockedFile;
use anyhow::Context;
use rumormill_disk::sync_directory;
use rumormill_node::atomic_file::{self, Draft, PRIVATE};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(crate) fn stable_copy_path(file: &LockedFile) -> PathBuf {
    file.hidden_sibling("stable")
}

/// Saves `text` durably, with the owner and permissions of `original`. Without one, the copy is private.
pub(crate) fn save_stable_copy(text: &str, original: Option<&Path>, file: &LockedFile) -> anyhow::Result<()> {
    let path = stable_copy_path(file);
    let draft = Draft::write(file.hidden_sibling("new"), text, original, PRIVATE);
    let saved = draft.and_then(|draft| atomic_file::replace(draft, &path));
    saved.with_context(|| format!("failed to write {}", path.display()))
}

pub(crate) fn read_stable_copy(file: &LockedFile) -> anyhow::Result<Option<Vec<u8>>> {
    let path = stable_copy_path(file);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(bytes)),
        // The name of `file` may be too long for it to have a copy.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => Ok(None),
        Err(error) => Err(error).with_context(|| format!("failed to read {}", path.display())),
    }
}

/// Replaces `file` with the copy. This writes no data, so it also works on a full disk.
pub(crate) fn restore_stable_copy(file: &LockedFile) -> anyhow::Result<()> {
    let path = stable_copy_path(file);
    let moved = fs::rename(&path, file.path()).and_then(|()| sync_directory(&path.with_file_name(".")));
    moved.with_context(|| format!("failed to restore {}", path.display()))
}

pub(crate) fn remove_stable_copy(file: &LockedFile) -> anyhow::Result<()> {
    let path = stable_copy_path(file);
    let removed = match fs::remove_file(&path) {
        Ok(()) => sync_directory(&path.with_file_name(".")),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    };
    removed.with_context(|| format!("failed to remove {}", path.display()))
}
