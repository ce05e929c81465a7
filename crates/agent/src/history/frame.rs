//! The encoding of the history file's frames.
//!
//! A frame has the length of its body (4 bytes) and the body's XXH3 hash (8 bytes), both little-endian. The body
//! contains a [`Checkpoint`] of 16 bytes, and then [`FrameRecord`]s, each preceded by its length (4 bytes).

use super::record::HistoryRecord;
use super::version::{Author, Version};
use rumormill_core::{Instant, record};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// Size of a frame's length and hash.
pub(super) const HEAD_BYTES: usize = 12;

/// Size of a frame without records.
const EMPTY_BYTES: usize = HEAD_BYTES + 16;

/// The state of the node at the end of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Checkpoint {
    pub(super) at: Instant,
    /// A hash of the store's contents. It shows whether the store and the history were saved in the same state.
    pub(super) store_hash: u64,
}

impl Checkpoint {
    pub(super) fn to_bytes(self) -> [u8; 16] {
        (u128::from(self.store_hash) << 64 | u128::from(self.at.as_micros())).to_le_bytes()
    }
}

/// Returns the start of a frame whose body has this length and hash.
pub(super) fn encode_frame_header(len: usize, hash: u64) -> io::Result<[u8; HEAD_BYTES]> {
    let mut head = [0; HEAD_BYTES];
    head[..4].copy_from_slice(&u32::try_from(len).map_err(io::Error::other)?.to_le_bytes());
    head[4..].copy_from_slice(&hash.to_le_bytes());
    Ok(head)
}

/// One record in a frame. Keys and authors are not repeated, so a version is smaller on disk than in memory.
#[derive(Serialize, Deserialize)]
struct FrameRecord<K, A, R> {
    /// `None` if the key is that of the previous line.
    key: Option<K>,
    /// An author that the frame has not contained yet. It gets the next number, starting from 0.
    new_author: Option<A>,
    /// The number of the version's author, or 0 if the record has no version.
    author_number: usize,
    record: R,
}

/// A frame that is being built.
#[derive(Debug)]
pub(super) struct FrameBuilder {
    bytes: Vec<u8>,
    last_key: String,
    last_author: Option<Arc<Author>>,
    last_author_number: usize,
    author_numbers: HashMap<Arc<Author>, usize>,
}

impl Default for FrameBuilder {
    fn default() -> Self {
        Self {
            bytes: vec![0; EMPTY_BYTES],
            last_key: String::new(),
            last_author: None,
            last_author_number: 0,
            author_numbers: HashMap::new(),
        }
    }
}

impl FrameBuilder {
    pub(super) fn push(&mut self, key: &str, record: &HistoryRecord) {
        let mut line = FrameRecord { key: None, new_author: None, author_number: 0, record };
        if key != self.last_key {
            line.key = Some(key);
            key.clone_into(&mut self.last_key);
        }
        if let Some(version) = record.version() {
            let next = self.author_numbers.len();
            line.author_number = self.author_number(&version.author);
            line.new_author = (line.author_number == next).then_some(&*version.author);
        }
        self.bytes.extend_from_slice(&[0; 4]);
        let start = self.bytes.len();
        self.bytes = record::append(&line, std::mem::take(&mut self.bytes));
        let len = (self.bytes.len() - start) as u32;
        self.bytes[start - 4..start].copy_from_slice(&len.to_le_bytes());
    }

    /// Returns the number of `author` in this frame.
    fn author_number(&mut self, author: &Arc<Author>) -> usize {
        if self.last_author.as_ref().is_none_or(|last| !Arc::ptr_eq(last, author)) {
            let next = self.author_numbers.len();
            self.last_author_number = *self.author_numbers.entry(author.clone()).or_insert(next);
            self.last_author = Some(author.clone());
        }
        self.last_author_number
    }

    /// Returns the frame, and starts another one with room for a similar number of records.
    pub(super) fn take(&mut self) -> Self {
        let mut bytes = Vec::with_capacity(self.bytes.len() + self.bytes.len() / 4);
        bytes.resize(EMPTY_BYTES, 0);
        std::mem::replace(self, Self { bytes, ..Self::default() })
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

    pub(super) fn finish(mut self, checkpoint: Checkpoint) -> io::Result<Vec<u8>> {
        let (start, body) = self.bytes.split_at_mut(HEAD_BYTES);
        body[..16].copy_from_slice(&checkpoint.to_bytes());
        start.copy_from_slice(&encode_frame_header(body.len(), xxh3_64(body))?);
        Ok(self.bytes)
    }
}

/// An intact frame of a file.
#[derive(Debug)]
pub(super) struct SavedFrame<'a> {
    pub(super) checkpoint: Checkpoint,
    encoded_records: &'a [u8],
}

impl<'a> SavedFrame<'a> {
    /// Returns the first frame and the bytes after it, or `None` if that frame is damaged.
    pub(super) fn split_first(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (len, bytes) = bytes.split_first_chunk()?;
        let (hash, bytes) = bytes.split_first_chunk()?;
        let (body, rest) = bytes.split_at_checked(u32::from_le_bytes(*len) as usize)?;
        let (at, lines) = body.split_first_chunk()?;
        let (store_hash, lines) = lines.split_first_chunk()?;
        let at = Instant::from_micros(u64::from_le_bytes(*at));
        let checkpoint = Checkpoint { at, store_hash: u64::from_le_bytes(*store_hash) };
        if xxh3_64(body) != u64::from_le_bytes(*hash) {
            return None;
        }
        Some((Self { checkpoint, encoded_records: lines }, rest))
    }

    /// Passes each record to `load`, with its key. `version_of` returns the version in a record, whose author is
    /// filled in. Returns `None` if a record is invalid.
    pub(super) fn for_each_record<R: DeserializeOwned>(
        &self,
        version_of: fn(&mut R) -> Option<&mut Version>,
        mut load: impl FnMut(&str, R),
    ) -> Option<()> {
        let mut bytes = self.encoded_records;
        let mut key = String::new();
        let mut authors = Vec::new();
        while !bytes.is_empty() {
            let (len, rest) = bytes.split_first_chunk()?;
            let (encoded, rest) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
            bytes = rest;
            let mut line: FrameRecord<String, Author, R> = record::decode(encoded).ok()?;
            authors.extend(line.new_author.map(Arc::new));
            key = line.key.unwrap_or(key);
            if let Some(version) = version_of(&mut line.record) {
                version.author = authors.get(line.author_number)?.clone();
            }
            load(&key, line.record);
        }
        Some(())
    }
}
