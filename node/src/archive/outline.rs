//! Describes files without keeping their bytes, so that a node can validate and compare large archives in little memory.

use super::contents::{Contents, Entry};
use super::error::ArchiveError;
use super::tar_gz::Archive;
use bytes::Bytes;
use ring::digest::{Context, SHA256};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

/// A set of files in either form.
#[derive(Debug, Clone)]
pub enum Files {
    Unpacked(Contents),
    Packed(Archive),
}

#[derive(Debug)]
pub struct Outline {
    /// The entries, in which the bytes of each file that is not empty are replaced by their SHA-256 hash.
    pub(super) hashed: Contents,
    /// The size of each regular file.
    sizes: BTreeMap<String, u64>,
}

impl Default for Files {
    fn default() -> Self {
        Self::Unpacked(Contents::default())
    }
}

impl Files {
    pub fn outline(&self) -> Result<Outline, ArchiveError> {
        let mut sizes = BTreeMap::new();
        let mut hash_file = |path: &str, size: u64, file: &mut dyn Read| {
            sizes.insert(path.to_owned(), size);
            if size == 0 { Ok(Bytes::new()) } else { hash_all(file) }
        };
        let entries = match self {
            Self::Packed(archive) => archive.read_entries(hash_file)?,
            Self::Unpacked(contents) => {
                let mut entries = contents.entries().clone();
                for (path, entry) in &mut entries {
                    if let Entry::File { bytes, .. } = entry {
                        *bytes = hash_file(path, bytes.len() as u64, &mut bytes.as_ref())?;
                    }
                }
                entries
            }
        };
        Ok(Outline { hashed: Contents::new(entries)?, sizes })
    }

    /// Returns entries of which at least those with these paths have their bytes.
    pub(super) fn load(&self, paths: &BTreeSet<&str>) -> Result<BTreeMap<String, Entry>, ArchiveError> {
        match self {
            Self::Unpacked(contents) => Ok(contents.entries().clone()),
            Self::Packed(_) if paths.is_empty() => Ok(BTreeMap::new()),
            Self::Packed(archive) => archive.read_selected(|path| paths.contains(path)),
        }
    }
}

impl Outline {
    pub fn is_empty(&self) -> bool {
        self.hashed.entries().is_empty()
    }

    /// Returns the digest of a bundle that has these files in chunks.
    pub fn digest(&self) -> String {
        self.hashed.digest()
    }

    pub(super) fn size_of(&self, path: &str) -> u64 {
        self.sizes.get(path).copied().unwrap_or(0)
    }
}

fn hash_all(file: &mut dyn Read) -> io::Result<Bytes> {
    let mut hash = Context::new(&SHA256);
    let mut buffer = [0; 16 << 10];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(Bytes::copy_from_slice(hash.finish().as_ref())),
            length => hash.update(&buffer[..length]),
        }
    }
}
