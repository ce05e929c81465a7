//! Converts between files and a gzip-compressed tar file in Base64.

use super::contents::{
    ArchiveError, CONTENT_BYTES_MAX, Contents, Entry, FILES_MAX, check_sizes, describe_largest,
};
use data_encoding::BASE64;
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use rumormill_agent::deploy::ARCHIVE_BYTES_MAX;
use std::collections::BTreeMap;
use std::io::{self, Read};
use tar::{Archive, Builder, EntryType, Header};

/// Maximum size of a tar file. Each file may need several blocks for its headers, its directory and its padding.
const TAR_BYTES_MAX: u64 = CONTENT_BYTES_MAX + 4_096 * FILES_MAX as u64;

impl Contents {
    /// Returns an archive without times or owners.
    pub fn pack(&self) -> Result<String, ArchiveError> {
        let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
        for (path, entry) in self.entries() {
            let mut header = Header::new_gnu();
            header.set_uid(0);
            header.set_gid(0);
            match entry {
                Entry::File { bytes, is_executable } => {
                    header.set_mode(if *is_executable { 0o755 } else { 0o644 });
                    header.set_size(bytes.len() as u64);
                    builder.append_data(&mut header, path, bytes.as_slice())?;
                }
                Entry::Link { target } => {
                    header.set_entry_type(EntryType::Symlink);
                    header.set_mode(0o777);
                    header.set_size(0);
                    builder.append_link(&mut header, path, target)?;
                }
            }
        }
        let compressed = builder.into_inner()?.finish()?;
        if compressed.len() > ARCHIVE_BYTES_MAX {
            let sizes = self.entries().iter().map(|(path, entry)| (path.clone(), entry.bytes().len() as u64));
            return Err(ArchiveError::TooLarge {
                size: compressed.len() as u64,
                form: "after compression",
                limit: ARCHIVE_BYTES_MAX as u64,
                largest: describe_largest(&sizes.collect()),
            });
        }
        Ok(BASE64.encode(&compressed))
    }

    /// Reads an archive from any program. It keeps no permissions other than the owner's executable bit.
    pub fn unpack(archive: &str) -> Result<Self, ArchiveError> {
        let compressed =
            BASE64.decode(archive.replace(['\r', '\n'], "").as_bytes()).map_err(io::Error::other)?;
        let mut tar = Archive::new(MultiGzDecoder::new(compressed.as_slice()).take(TAR_BYTES_MAX));
        let mut entries = BTreeMap::new();
        let mut sizes = BTreeMap::new();
        for member in tar.entries()? {
            let mut member = member?;
            let path = decode_name(&member.path_bytes())?.trim_start_matches("./").to_owned();
            let is_metadata =
                matches!(member.header().entry_type(), EntryType::Directory | EntryType::XGlobalHeader);
            if is_metadata || path.split('/').any(|name| name == ".git") {
                continue;
            }
            if sizes.insert(path.clone(), member.size()).is_some() {
                return Err(ArchiveError::Entry { path, problem: "the archive has it twice" });
            }
            check_sizes(&sizes)?;
            entries.insert(path.clone(), read_entry(&mut member, path)?);
        }
        // The checksum is at the end, and a stream that was cut at the limit looks complete.
        let mut rest = tar.into_inner();
        io::copy(&mut rest, &mut io::sink())?;
        if rest.limit() == 0 {
            return Err(io::Error::other(format!("it exceeds {TAR_BYTES_MAX} bytes")).into());
        }
        Self::new(entries)
    }
}

fn read_entry(member: &mut tar::Entry<'_, impl Read>, path: String) -> Result<Entry, ArchiveError> {
    match member.header().entry_type() {
        EntryType::Regular => {
            let mut bytes = vec![0; member.size() as usize];
            member.read_exact(&mut bytes)?;
            Ok(Entry::File { bytes, is_executable: member.header().mode()? & 0o100 != 0 })
        }
        EntryType::Symlink => {
            Ok(Entry::Link { target: decode_name(&member.link_name_bytes().unwrap_or_default())? })
        }
        _ => Err(ArchiveError::Entry { path, problem: "it is neither a regular file nor a symbolic link" }),
    }
}

fn decode_name(bytes: &[u8]) -> Result<String, ArchiveError> {
    let name = String::from_utf8_lossy(bytes).into_owned();
    if name.as_bytes() == bytes {
        Ok(name)
    } else {
        Err(ArchiveError::Entry { path: name, problem: "a path must be UTF-8" })
    }
}
