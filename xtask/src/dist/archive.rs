//! Writes reproducible gzip files and tar archives.

use anyhow::Result;
use flate2::{Compression, write::GzEncoder};
use std::{collections::HashSet, io::Write, path::Path};
use tar::{EntryType, Header};

/// A file in an archive.
pub(super) struct File {
    /// The path below the archive's top-level directory.
    path: String,
    content: Vec<u8>,
    mode: u32,
}

impl File {
    pub(super) fn new(path: &str, content: impl Into<Vec<u8>>) -> Self {
        Self { path: path.to_owned(), content: content.into(), mode: 0o644 }
    }

    pub(super) fn executable(path: &str, content: Vec<u8>) -> Self {
        Self { mode: 0o755, ..Self::new(path, content) }
    }
}

/// Returns a tar.gz archive with `files` in the top-level directory `directory`. All entries belong to root
/// and have the modification time `time`, in seconds since 1970.
pub(super) fn pack(directory: &str, files: &[File], time: u64) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let mut append = |kind, path: &str, mode, content: &[u8]| {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(time);
        archive.append_data(&mut header, path, content)
    };
    let mut listed = HashSet::new();
    for file in files {
        let path = format!("{directory}/{}", file.path);
        let parents: Vec<&Path> = Path::new(&path).ancestors().skip(1).collect();
        // The last ancestor of a relative path is the empty path.
        for parent in parents.into_iter().rev().skip(1) {
            if listed.insert(parent.to_owned()) {
                append(EntryType::Directory, &format!("{}/", parent.display()), 0o755, &[])?;
            }
        }
        append(EntryType::Regular, &path, file.mode, &file.content)?;
    }
    gzip(&archive.into_inner()?)
}

/// Compresses `content` without a file name or timestamp, like `gzip -9n`.
pub(super) fn gzip(content: &[u8]) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(content)?;
    Ok(encoder.finish()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(time: u64) -> Vec<Header> {
        let files =
            [File::executable("bin/run", vec![1]), File::new("share/doc", "a"), File::new("top", "b")];
        let packed = pack("usr", &files, time).unwrap();
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&packed[..]));
        archive.entries().unwrap().map(|entry| entry.unwrap().header().clone()).collect()
    }

    #[test]
    fn archive_lists_each_directory_once_before_its_files() {
        let entry = |header: &Header| (header.path().unwrap().display().to_string(), header.mode().unwrap());
        let expected = [
            ("usr/", 0o755),
            ("usr/bin/", 0o755),
            ("usr/bin/run", 0o755),
            ("usr/share/", 0o755),
            ("usr/share/doc", 0o644),
            ("usr/top", 0o644),
        ];
        let entries: Vec<_> = headers(1).iter().map(entry).collect();
        assert_eq!(entries, expected.map(|(name, mode)| (name.to_owned(), mode)));
    }

    #[test]
    fn every_entry_has_the_release_time() {
        let times: Vec<u64> = headers(1_700_000_000).iter().map(|header| header.mtime().unwrap()).collect();
        assert_eq!(times, [1_700_000_000; 6]);
    }
}
