//! `history.log` in the data directory.
//!
//! The file is separate from the store, so damage to it cannot affect the store, and releases that do not know
//! it ignore it. It consists of [`MAGIC`] and a sequence of frames. A frame has the length of its body (4 bytes)
//! and the body's XXH3 hash (8 bytes), both little-endian. The body contains a [`Checkpoint`] of 16 bytes, and then
//! [`Record`]s, each preceded by its length (4 bytes). A later record with the same version ID replaces an earlier
//! one.
//!
//! Frames are appended without `fsync`. The file is rewritten when it reaches its size limit, and when versions
//! have been purged or have expired.

use super::version::{Author, Version};
use rumormill_core::record;
use rumormill_core::store::Key;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

const FILE: &str = "history.log";
const TEMPORARY: &str = "history.log.new";

/// The start of the file, which includes the version of its format.
const MAGIC: &[u8] = b"rumormill history 1\n";

/// Size of a frame's length and hash.
const HEAD_BYTES: usize = 12;

/// Size of a frame without versions.
const EMPTY_BYTES: usize = HEAD_BYTES + 16;

/// The state of the history at the end of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Checkpoint {
    /// The time after which the history contains every delete, in microseconds since the Unix epoch.
    pub(super) since_us: u64,
    /// A hash of the store's registers. It shows whether the store and the history were saved in the same state.
    pub(super) registers: u64,
}

impl Checkpoint {
    fn to_bytes(self) -> [u8; 16] {
        (u128::from(self.registers) << 64 | u128::from(self.since_us)).to_le_bytes()
    }
}

/// Returns the start of a frame whose body has this length and hash.
fn head(len: usize, hash: u64) -> io::Result<[u8; HEAD_BYTES]> {
    let mut head = [0; HEAD_BYTES];
    head[..4].copy_from_slice(&u32::try_from(len).map_err(io::Error::other)?.to_le_bytes());
    head[4..].copy_from_slice(&hash.to_le_bytes());
    Ok(head)
}

/// One version in a frame. Keys and authors are not repeated, so a version is smaller on disk than in memory.
#[derive(Serialize, Deserialize)]
struct Record<K, A, V> {
    /// `None` if the key is that of the previous record.
    key: Option<K>,
    /// An author that the frame has not contained yet. It gets the next number, starting from 0.
    new_author: Option<A>,
    /// The number of the version's author.
    author: usize,
    version: V,
}

/// A frame that is being built.
#[derive(Debug)]
pub(super) struct Frame {
    bytes: Vec<u8>,
    last_key: String,
    last_author: Option<(Arc<Author>, usize)>,
    authors: HashMap<Arc<Author>, usize>,
}

impl Default for Frame {
    fn default() -> Self {
        Self {
            bytes: vec![0; EMPTY_BYTES],
            last_key: String::new(),
            last_author: None,
            authors: HashMap::new(),
        }
    }
}

impl Frame {
    pub(super) fn push(&mut self, key: &str, version: &Version) {
        let next = self.authors.len();
        let author = match &self.last_author {
            Some((last, number)) if Arc::ptr_eq(last, &version.author) => *number,
            _ => {
                let number = *self.authors.entry(version.author.clone()).or_insert(next);
                self.last_author = Some((version.author.clone(), number));
                number
            }
        };
        let key = Some(key).filter(|key| *key != self.last_key);
        key.inspect(|key| (*key).clone_into(&mut self.last_key));
        let new_author = (author == next).then_some(&*version.author);
        self.bytes.extend_from_slice(&[0; 4]);
        let start = self.bytes.len();
        self.bytes =
            record::append(&Record { key, new_author, author, version }, std::mem::take(&mut self.bytes));
        let len = (self.bytes.len() - start) as u32;
        self.bytes[start - 4..start].copy_from_slice(&len.to_le_bytes());
    }

    /// Removes and returns the encoded records. Further records continue the same frame.
    pub(super) fn take_records(&mut self) -> Vec<u8> {
        self.bytes.split_off(EMPTY_BYTES)
    }

    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.len() == EMPTY_BYTES
    }

    fn finish(mut self, checkpoint: Checkpoint) -> io::Result<Vec<u8>> {
        let (start, body) = self.bytes.split_at_mut(HEAD_BYTES);
        body[..16].copy_from_slice(&checkpoint.to_bytes());
        start.copy_from_slice(&head(body.len(), xxh3_64(body))?);
        Ok(self.bytes)
    }
}

/// Passes each version in the file to `load`, and returns the last checkpoint, or `None` if there is no file.
/// After an error, the versions before the damage have been loaded.
pub(super) fn read(directory: &Path, mut load: impl FnMut(&Key, Version)) -> io::Result<Option<Checkpoint>> {
    let bytes = match fs::read(directory.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    let damaged = || io::Error::other("the file is truncated or damaged");
    let mut rest =
        bytes.strip_prefix(MAGIC).ok_or_else(|| io::Error::other("the file has an unknown format"))?;
    let mut last = None;
    while !rest.is_empty() {
        let (checkpoint, records);
        (checkpoint, records, rest) = split_frame(rest).ok_or_else(damaged)?;
        read_records(records, &mut load).ok_or_else(damaged)?;
        last = Some(checkpoint);
    }
    last.ok_or_else(damaged).map(Some)
}

/// Passes the versions of one frame to `load`. Returns `None` if a record is invalid.
fn read_records(mut bytes: &[u8], load: &mut impl FnMut(&Key, Version)) -> Option<()> {
    let (mut last_key, mut authors) = (None, Vec::new());
    while !bytes.is_empty() {
        let (len, rest) = bytes.split_first_chunk()?;
        let (encoded, rest) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
        let Record::<Key, Author, Version> { key, new_author, author, version } =
            record::decode(encoded).ok()?;
        authors.extend(new_author.map(Arc::new));
        (last_key, bytes) = (key.or(last_key), rest);
        load(last_key.as_ref()?, Version { author: authors.get(author)?.clone(), ..version });
    }
    Some(())
}

/// Returns the checkpoint and the records of the first frame, and the bytes after that frame.
fn split_frame(bytes: &[u8]) -> Option<(Checkpoint, &[u8], &[u8])> {
    let (len, bytes) = bytes.split_first_chunk()?;
    let (hash, bytes) = bytes.split_first_chunk()?;
    let (body, rest) = bytes.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    let (since_us, versions) = body.split_first_chunk()?;
    let (registers, versions) = versions.split_first_chunk()?;
    let checkpoint =
        Checkpoint { since_us: u64::from_le_bytes(*since_us), registers: u64::from_le_bytes(*registers) };
    (xxh3_64(body) == u64::from_le_bytes(*hash)).then_some((checkpoint, versions, rest))
}

/// Removes the history from a data directory.
pub(super) fn remove(directory: &Path) -> io::Result<()> {
    [FILE, TEMPORARY].into_iter().try_for_each(|name| match fs::remove_file(directory.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    })
}

/// The history file of a running node.
#[derive(Debug)]
pub(super) struct HistoryFile {
    directory: PathBuf,
    /// The file and its size, if the last write succeeded.
    open: Option<(File, usize)>,
}

impl HistoryFile {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, open: None }
    }

    /// Returns `true` if `frame` can be appended without exceeding `bytes_max`.
    pub(super) fn has_room(&self, frame: &Frame, bytes_max: usize) -> bool {
        self.open.as_ref().is_some_and(|(_, size)| size + frame.len() <= bytes_max)
    }

    pub(super) fn append(&mut self, frame: Frame, checkpoint: Checkpoint) -> io::Result<()> {
        let (mut file, size) = self.open.take().ok_or_else(|| io::Error::other("the file is not open"))?;
        let bytes = frame.finish(checkpoint)?;
        file.write_all(&bytes)?;
        self.open = Some((file, size + bytes.len()));
        Ok(())
    }

    /// Atomically replaces the file with one frame, whose records are the concatenated `parts`. If that fails, the
    /// old file is removed, because it may contain purged values, and because the store needs the space more.
    pub(super) fn replace(
        &mut self,
        parts: impl Iterator<Item = Vec<u8>>,
        checkpoint: Checkpoint,
    ) -> io::Result<()> {
        self.open = None;
        let write = || {
            let temporary = self.directory.join(TEMPORARY);
            let mut options = OpenOptions::new();
            #[cfg(unix)]
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, crate::os::atomic_file::PRIVATE);
            let mut file = options.write(true).create(true).truncate(true).open(&temporary)?;
            file.write_all(&[MAGIC, &[0; HEAD_BYTES]].concat())?;
            let (mut len, mut hash) = (0, Xxh3Default::new());
            for part in std::iter::once(checkpoint.to_bytes().to_vec()).chain(parts) {
                len += part.len();
                hash.update(&part);
                file.write_all(&part)?;
            }
            file.seek(SeekFrom::Start(MAGIC.len() as u64))?;
            file.write_all(&head(len, hash.digest())?)?;
            file.seek(SeekFrom::End(0))?;
            file.sync_data()?;
            fs::rename(temporary, self.directory.join(FILE))?;
            Ok((file, MAGIC.len() + HEAD_BYTES + len))
        };
        self.open = Some(write().inspect_err(|_: &io::Error| drop(remove(&self.directory)))?);
        Ok(())
    }

    /// Waits until the appended frames are on disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.open.as_ref().map_or(Ok(()), |(file, _)| file.sync_data())
    }
}
