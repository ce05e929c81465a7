//! The limits on the number and the total size of files.

use super::error::ArchiveError;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Number of files that an error about the size names.
const LARGEST_FILES_SHOWN: usize = 5;

/// The space that a file may need in a tar file for its headers, its directory and its padding.
const TAR_OVERHEAD_BYTES: u64 = 4_096;

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    files_max: usize,
    pub(super) bytes_max: u64,
}

impl Limits {
    /// The limits of an archive within a bundle or a request.
    pub(super) const INLINE: Self = Self { files_max: 1_000, bytes_max: 2 << 20 };

    /// The limits of an archive in chunks. Every member keeps up to three of them in memory.
    pub const CHUNKED: Self = Self { files_max: 4_000, bytes_max: 16 << 20 };

    pub fn allows(self, file_count: usize, bytes: u64) -> bool {
        file_count <= self.files_max && bytes <= self.bytes_max
    }

    /// Checks files by their sizes, before they are read.
    pub fn check(self, sizes: &BTreeMap<String, u64>) -> Result<(), ArchiveError> {
        let size = sizes.values().copied().fold(0, u64::saturating_add);
        if self.allows(sizes.len(), size) {
            return Ok(());
        }
        let largest = describe_largest(sizes);
        if sizes.len() > self.files_max {
            let directory = describe_fullest_directory(sizes);
            return Err(ArchiveError::TooManyFiles { limit: self.files_max, directory, largest });
        }
        Err(ArchiveError::TooLarge { size, form: "before compression", limit: self.bytes_max, largest })
    }

    pub(super) fn tar_bytes_max(self) -> u64 {
        self.bytes_max + TAR_OVERHEAD_BYTES * self.files_max as u64
    }
}

pub(super) fn describe_largest(sizes: &BTreeMap<String, u64>) -> String {
    let mut sizes: Vec<_> = sizes.iter().collect();
    sizes.sort_by_key(|(_, size)| Reverse(**size));
    let largest: Vec<_> = sizes
        .iter()
        .take(LARGEST_FILES_SHOWN)
        .map(|(path, size)| format!("{path:?} ({size} bytes)"))
        .collect();
    largest.join(", ")
}

fn describe_fullest_directory(sizes: &BTreeMap<String, u64>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for path in sizes.keys() {
        let top = path.split_once('/').map_or(".", |(top, _)| top);
        *counts.entry(top).or_default() += 1;
    }
    let (directory, count) = counts.into_iter().max_by_key(|(_, count)| *count).unwrap_or_default();
    format!("{count} of {} are in {directory:?}", sizes.len())
}
