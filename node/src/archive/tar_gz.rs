//! Converts between files and a gzip-compressed tar file in Base64.
//!
//! The marks of a file are stored as the name of its group, such as `rumormill:private`. No real group has a colon in its name,
//! so an archive from another program has no marks, whatever the permissions of its files.

use super::contents::{
    CONTENT_BYTES_MAX, Contents, Entry, Marks, check_characters, check_sizes, describe_largest,
};
use super::error::{ArchiveError, FILES_MAX, InvalidEntry};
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

const MARKS_PREFIX: &str = "rumormill:";

impl Contents {
    /// Returns an archive without times or owners.
    pub fn pack(&self) -> Result<String, ArchiveError> {
        let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
        for (path, entry) in self.entries() {
            let mut header = Header::new_gnu();
            header.set_uid(0);
            header.set_gid(0);
            match entry {
                Entry::File { bytes, is_executable, marks } => {
                    let mode = if *is_executable { 0o755 } else { 0o644 };
                    header.set_mode(if marks.is_private { mode & 0o700 } else { mode });
                    if let Some(label) = marks.label() {
                        header.set_groupname(&format!("{MARKS_PREFIX}{label}"))?;
                    }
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
        Self::unpack_and_mark(archive, &[], &[])
    }

    /// Like [`unpack`](Self::unpack), but also marks the files with these paths.
    pub fn unpack_and_mark(
        archive: &str,
        private: &[String],
        literal: &[String],
    ) -> Result<Self, ArchiveError> {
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
            // The error about the sizes repeats whole paths.
            check_characters(&path).map_err(|problem| InvalidEntry::new(&path, problem))?;
            if sizes.insert(path.clone(), member.size()).is_some() {
                return Err(InvalidEntry::new(&path, "the archive has it twice").into());
            }
            check_sizes(&sizes)?;
            entries.insert(path.clone(), read_entry(&mut member, &path)?);
        }
        // The checksum is at the end, and a stream that was cut at the limit looks complete.
        let mut rest = tar.into_inner();
        io::copy(&mut rest, &mut io::sink())?;
        if rest.limit() == 0 {
            return Err(io::Error::other(format!("it exceeds {TAR_BYTES_MAX} bytes")).into());
        }
        for path in private {
            marks_of(path, &mut entries)?.is_private = true;
        }
        for path in literal {
            marks_of(path, &mut entries)?.is_literal = true;
        }
        Self::new(entries)
    }
}

fn marks_of<'a>(path: &str, entries: &'a mut BTreeMap<String, Entry>) -> Result<&'a mut Marks, InvalidEntry> {
    match entries.get_mut(path) {
        Some(Entry::File { marks, .. }) => Ok(marks),
        _ => Err(InvalidEntry::new(
            path,
            "it is listed as private or literal, but the archive has no such regular file",
        )),
    }
}

fn read_marks(header: &Header, path: &str) -> Result<Marks, InvalidEntry> {
    let group = String::from_utf8_lossy(header.groupname_bytes().unwrap_or_default());
    let mut marks = Marks::default();
    let Some(label) = group.strip_prefix(MARKS_PREFIX) else { return Ok(marks) };
    for name in label.split(',') {
        match name {
            "private" => marks.is_private = true,
            "literal" => marks.is_literal = true,
            _ => return Err(InvalidEntry::new(path, "it has a mark that this release does not know")),
        }
    }
    Ok(marks)
}

fn read_entry(member: &mut tar::Entry<'_, impl Read>, path: &str) -> Result<Entry, ArchiveError> {
    match member.header().entry_type() {
        EntryType::Regular => {
            let mut bytes = vec![0; member.size() as usize];
            member.read_exact(&mut bytes)?;
            let is_executable = member.header().mode()? & 0o100 != 0;
            Ok(Entry::File { bytes, is_executable, marks: read_marks(member.header(), path)? })
        }
        EntryType::Symlink => {
            Ok(Entry::Link { target: decode_name(&member.link_name_bytes().unwrap_or_default())? })
        }
        _ => Err(InvalidEntry::new(path, "it is neither a regular file nor a symbolic link").into()),
    }
}

fn decode_name(bytes: &[u8]) -> Result<String, ArchiveError> {
    let name = String::from_utf8_lossy(bytes).into_owned();
    if name.as_bytes() == bytes {
        Ok(name)
    } else {
        Err(InvalidEntry::new(&name, "a path must be UTF-8").into())
    }
}
