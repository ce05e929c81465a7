//! Converts between files and a gzip-compressed tar file.
//!
//! The marks of a file are stored as the name of its group, such as `rumormill:private`. No real group has a colon in its name,
//! so an archive from another program has no marks, whatever the permissions of its files.

use super::contents::{Contents, Entry, Marks, check_characters};
use super::decoder::Decoder;
use super::error::{ArchiveError, InvalidEntry};
use super::limits::{Limits, describe_largest};
use bytes::Bytes;
use data_encoding::BASE64;
use flate2::Compression;
use flate2::write::GzEncoder;
use rumormill_agent::fleet::ARCHIVE_BYTES_MAX;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{self, BufReader, Read, Write};
use std::slice;
use std::sync::Arc;
use tar::{Builder, EntryType, Header};

const MARKS_PREFIX: &str = "rumormill:";

/// Maximum size of the headers of one file. It leaves room for the extended attributes that some programs store there.
const HEADER_BYTES_MAX: u64 = 2 << 20;

/// An archive in chunks.
#[derive(Debug, Clone)]
pub struct Archive {
    chunks: Vec<Arc<[u8]>>,
}

/// Reads the concatenation of chunks.
struct ChunkReader<'a> {
    current: &'a [u8],
    following: slice::Iter<'a, Arc<[u8]>>,
}

impl Contents {
    /// Returns an archive in Base64, without times or owners. Fails if it does not fit into a bundle.
    pub fn pack(&self) -> Result<String, ArchiveError> {
        let sizes = self.sizes();
        Limits::INLINE.check(&sizes)?;
        let compressed = self.compress(Vec::new(), Compression::best())?;
        if compressed.len() > ARCHIVE_BYTES_MAX {
            return Err(ArchiveError::TooLarge {
                size: compressed.len() as u64,
                form: "after compression",
                limit: ARCHIVE_BYTES_MAX as u64,
                largest: describe_largest(&sizes),
            });
        }
        Ok(BASE64.encode(&compressed))
    }

    /// Reads an archive in Base64 from any program. It keeps no permissions other than the owner's executable bit.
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
        let mut entries = read_entries(&mut compressed.as_slice(), Limits::INLINE, &mut read_all)?;
        for path in private {
            marks_of(path, &mut entries)?.is_private = true;
        }
        for path in literal {
            marks_of(path, &mut entries)?.is_literal = true;
        }
        Self::new(entries)
    }

    /// Writes an archive of any size to a file.
    pub fn save(&self, file: impl Write) -> io::Result<()> {
        self.compress(file, Compression::fast())?.flush()
    }

    /// Reads the result of [`save`](Self::save).
    pub fn load(mut file: impl Read) -> Result<Self, ArchiveError> {
        Self::new(read_entries(&mut file, Limits::CHUNKED, &mut read_all)?)
    }

    /// Returns `true` if the result of [`save`](Self::save) is undamaged. It keeps no file in memory.
    pub fn is_intact(mut file: impl Read) -> bool {
        read_entries(&mut file, Limits::CHUNKED, &mut |_, _, _| Ok(Bytes::new())).is_ok()
    }

    fn compress<W: Write>(&self, output: W, level: Compression) -> io::Result<W> {
        let mut builder = Builder::new(GzEncoder::new(output, level));
        for (path, entry) in self.entries() {
            append_entry(&mut builder, path, entry)?;
        }
        builder.into_inner()?.finish()
    }
}

impl Archive {
    pub(super) fn from_chunks(chunks: Vec<Arc<[u8]>>) -> Self {
        Self { chunks }
    }

    pub fn unpack(&self) -> Result<Contents, ArchiveError> {
        Contents::new(self.read_entries(read_all)?)
    }

    /// Returns all entries. The files that are not selected are empty.
    pub(super) fn read_selected(
        &self,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, Entry>, ArchiveError> {
        self.read_entries(
            |path, size, file| if is_selected(path) { read_all(path, size, file) } else { Ok(Bytes::new()) },
        )
    }

    /// Returns all entries. `read_file` receives the path, the size and the content of each file, and returns its bytes.
    pub(super) fn read_entries(
        &self,
        mut read_file: impl FnMut(&str, u64, &mut dyn Read) -> io::Result<Bytes>,
    ) -> Result<BTreeMap<String, Entry>, ArchiveError> {
        let mut reader = ChunkReader { current: &[], following: self.chunks.iter() };
        read_entries(&mut reader, Limits::CHUNKED, &mut read_file)
    }
}

impl Read for ChunkReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            let Some(next) = self.following.next() else { return Ok(0) };
            self.current = next;
        }
        self.current.read(buffer)
    }
}

pub(super) fn append_entry(builder: &mut Builder<impl Write>, path: &str, entry: &Entry) -> io::Result<()> {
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
            builder.append_data(&mut header, path, bytes.as_ref())
        }
        Entry::Link { target } => {
            header.set_entry_type(EntryType::Symlink);
            header.set_mode(0o777);
            header.set_size(0);
            builder.append_link(&mut header, path, target)
        }
    }
}

type FileReader<'a> = dyn FnMut(&str, u64, &mut dyn Read) -> io::Result<Bytes> + 'a;

fn read_entries(
    compressed: &mut dyn Read,
    limits: Limits,
    read_file: &mut FileReader<'_>,
) -> Result<BTreeMap<String, Entry>, ArchiveError> {
    let allowance = Cell::new(HEADER_BYTES_MAX);
    let decoder = Decoder::new(BufReader::new(compressed), &allowance);
    let mut tar = tar::Archive::new(decoder.take(limits.tar_bytes_max()));
    let mut entries = BTreeMap::new();
    let mut sizes = BTreeMap::new();
    let mut total_size = 0_u64;
    for member in tar.entries()? {
        let mut member = member?;
        // The size of a sparse file includes holes, which the archive does not store.
        let stored_size = if member.header().entry_type().is_gnu_sparse() { 0 } else { member.size() };
        allowance.set(stored_size.saturating_add(HEADER_BYTES_MAX));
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
        total_size = total_size.saturating_add(member.size());
        if !limits.allows(sizes.len(), total_size) {
            limits.check(&sizes)?;
        }
        entries.insert(path.clone(), read_entry(&mut member, &path, read_file)?);
    }
    allowance.set(u64::MAX);
    // The checksum is at the end, and a stream that was cut at the limit looks complete.
    let mut rest = tar.into_inner();
    io::copy(&mut rest, &mut io::sink())?;
    if rest.limit() == 0 {
        return Err(io::Error::other(format!("it exceeds {} bytes", limits.tar_bytes_max())).into());
    }
    Ok(entries)
}

fn read_all(_path: &str, size: u64, file: &mut dyn Read) -> io::Result<Bytes> {
    let mut bytes = vec![0; size as usize];
    file.read_exact(&mut bytes)?;
    Ok(bytes.into())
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

fn read_entry(
    member: &mut tar::Entry<'_, impl Read>,
    path: &str,
    read_file: &mut FileReader<'_>,
) -> Result<Entry, ArchiveError> {
    match member.header().entry_type() {
        EntryType::Regular => {
            let bytes = read_file(path, member.size(), member)?;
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
