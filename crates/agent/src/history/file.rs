//! `history.log` in the data directory.
//!
//! The file is separate from the store, so damage to it cannot affect the store, and releases that do not know
//! it ignore it. It consists of a line that names its format, and a sequence of [frames](super::frame). The first
//! frame is a snapshot. The others are appended without `fsync`.

use super::frame::{Checkpoint, HEAD_BYTES, SavedFrame, encode_frame_header};
use crate::files::{Files, OpenFile};
use std::io::{self, SeekFrom};
use xxhash_rust::xxh3::Xxh3Default;

pub const FILE: &str = "history.log";
const TEMPORARY: &str = "history.log.new";

/// The first line of a file whose frames contain [records](super::record).
const FORMAT_2: &[u8] = b"rumormill history 2\n";

/// The first line of a file from 0.2.0, whose frames contain versions without arrival times.
const FORMAT_1: &[u8] = b"rumormill history 1\n";

/// Disk space that the history leaves to the store. It would otherwise fill the space that deletes free with the deleted values.
const SPARE_DISK_BYTES: u64 = 1 << 20;

/// The intact part of a file.
#[derive(Debug, Default)]
pub(super) struct HistoryFileContents<'a> {
    pub(super) is_format_1: bool,
    pub(super) frames: Vec<SavedFrame<'a>>,
    /// Whether the file has further bytes that cannot be read.
    pub(super) is_damaged: bool,
}

impl<'a> HistoryFileContents<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Self {
        let Some(mut rest) = bytes.strip_prefix(FORMAT_2).or_else(|| bytes.strip_prefix(FORMAT_1)) else {
            return Self { is_damaged: true, ..Self::default() };
        };
        let mut frames = Vec::new();
        while let Some((frame, after)) = SavedFrame::split_first(rest) {
            frames.push(frame);
            rest = after;
        }
        Self { is_format_1: bytes.starts_with(FORMAT_1), frames, is_damaged: !rest.is_empty() }
    }
}

/// Removes the history from a data directory.
pub(super) fn remove_history_file(directory: &dyn Files) -> io::Result<()> {
    directory.remove(FILE)?;
    directory.remove(TEMPORARY)
}

/// A history file that is open for appending.
#[derive(Debug)]
pub(super) struct HistoryFile {
    file: Box<dyn OpenFile>,
    pub(super) size: usize,
    /// The size of the file without the appended frames.
    pub(super) snapshot_size: usize,
}

impl HistoryFile {
    /// Writes a temporary file with one frame, whose records are the concatenated `parts`.
    pub(super) fn create_temporary(
        directory: &dyn Files,
        checkpoint: Checkpoint,
        parts: impl Iterator<Item = Vec<u8>>,
    ) -> io::Result<Self> {
        let mut file = directory.create(TEMPORARY)?;
        file.write_all(&[FORMAT_2, &[0; HEAD_BYTES]].concat())?;
        let mut len = 0;
        let mut hash = Xxh3Default::new();
        for part in std::iter::once(checkpoint.to_bytes().to_vec()).chain(parts) {
            len += part.len();
            hash.update(&part);
            write_if_space_remains(&mut *file, &part)?;
        }
        file.seek(SeekFrom::Start(FORMAT_2.len() as u64))?;
        file.write_all(&encode_frame_header(len, hash.digest())?)?;
        file.seek(SeekFrom::End(0))?;
        file.sync()?;
        let size = FORMAT_2.len() + HEAD_BYTES + len;
        Ok(Self { file, size, snapshot_size: size })
    }

    /// Atomically replaces the history file in `directory` with this temporary one.
    pub(super) fn replace_current_file(&self, directory: &dyn Files) -> io::Result<()> {
        directory.rename(TEMPORARY, FILE)
    }

    pub(super) fn append(&mut self, frames: &[u8]) -> io::Result<()> {
        self.size += frames.len();
        write_if_space_remains(&mut *self.file, frames)
    }

    /// Waits until the appended frames are on disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }
}

fn write_if_space_remains(file: &mut dyn OpenFile, bytes: &[u8]) -> io::Result<()> {
    if file.free_disk_bytes().is_some_and(|free| free < bytes.len() as u64 + SPARE_DISK_BYTES) {
        return Err(io::Error::new(io::ErrorKind::StorageFull, "the disk is nearly full"));
    }
    file.write_all(bytes)
}
