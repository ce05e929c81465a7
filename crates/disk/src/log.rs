//! The write-ahead log, which contains the commits since the last checkpoint of the state file.
//!
//! The file has a fixed size and is filled with zeros, so that a commit overwrites allocated blocks, and its sync needs no
//! update of the file system's journal. Each commit is one frame:
//!
//! | Bytes | Content |
//! |--:|---|
//! | 8 | The [`LogId`] |
//! | 4 | The length of the records |
//! | | The records, encoded with postcard |
//! | 8 | The XXH3 hash of the preceding fields, with the frame's offset as its seed |
//!
//! Numbers are little-endian. A frame is written only after the previous one has been synced, so a crash can tear only the last
//! one. An invalid frame before a valid one is therefore damage. Frames are not aligned, so this assumes that a torn write leaves
//! the other bytes of its page intact.

use crate::file::Records;
use crate::fuse::Fused;
use redb::{BackendError, StorageBackend};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Size of the file. It bounds the duration of a checkpoint, and its records fit in the space that is reserved for a full disk.
const LOG_BYTES: usize = 256 * 1024;

const PAGE_BYTES: usize = 4_096;

/// Distinguishes the frames since a checkpoint from older ones. The state file names the ID that continues it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LogId(pub(crate) u64);

impl LogId {
    /// Returns the next ID. Copies of a directory get different IDs, because each start has its own `generation`.
    pub(crate) fn next(self, generation: u64) -> Self {
        // Zero would match the unused part of the file.
        Self(xxh3_64_with_seed(&self.0.to_le_bytes(), generation).max(1))
    }
}

/// A log that is open for writing.
#[derive(Debug)]
pub(crate) struct Log {
    file: Fused,
    /// Offset from which the file contains only zeros.
    end: usize,
}

impl Log {
    /// Allocates the file if it is new. An existing log keeps its frames, and counts as full until it is cleared.
    pub(crate) fn open(file: Fused) -> Result<Self, BackendError> {
        let mut log = Self { file, end: LOG_BYTES };
        if log.file.len()? != LOG_BYTES as u64 {
            log.file.set_len(0)?;
            if let Err(error) = log.clear() {
                // A part of the file would only take the last free space.
                let _ = log.file.set_len(0);
                return Err(error);
            }
        }
        Ok(log)
    }

    /// Returns `false` if another program has truncated or overwritten the file.
    pub(crate) fn is_whole(&self) -> bool {
        !self.file.detect_overwrite() && self.file.len().is_ok_and(|len| len == LOG_BYTES as u64)
    }

    /// Appends a commit durably. Returns `false` if it does not fit. After an error, the log must not be used again.
    pub(crate) fn append(&mut self, records: &Records, id: LogId) -> Result<bool, BackendError> {
        let free_bytes = LOG_BYTES - self.end;
        // This lower bound avoids encoding a whole store.
        if records.iter().map(|(key, value)| record_bytes(key, value.as_deref())).sum::<usize>() > free_bytes
        {
            return Ok(false);
        }
        let body = postcard::to_vec(records).expect("encoding to memory does not fail");
        let mut frame = [&id.0.to_le_bytes()[..], &(body.len() as u32).to_le_bytes(), &body].concat();
        frame.extend(xxh3_64_with_seed(&frame, self.end as u64).to_le_bytes());
        if frame.len() > free_bytes {
            return Ok(false);
        }
        self.file.write(self.end as u64, &frame)?;
        self.file.sync_data()?;
        self.end += frame.len();
        Ok(true)
    }

    /// Overwrites all frames, so that no replaced value remains in the file.
    pub(crate) fn clear(&mut self) -> Result<(), BackendError> {
        if self.end > 0 {
            // Linux would cache one large write as one unit, all of which each later commit would make dirty.
            for offset in (0..self.end).step_by(PAGE_BYTES) {
                self.file.write(offset as u64, &[0; PAGE_BYTES])?;
            }
            self.file.sync_data()?;
            self.end = 0;
        }
        Ok(())
    }
}

fn record_bytes(key: &[u8], value: Option<&[u8]>) -> usize {
    key.len() + value.map_or(0, <[u8]>::len)
}

/// The result of reading a log.
#[derive(Debug, Default)]
pub(crate) struct Replay {
    /// The latest version of each record, from the commits before any damage.
    pub(crate) records: Records,
    /// A description of the damage, if commits are lost.
    pub(crate) damage: Option<String>,
    /// Whether unreadable bytes follow the last commit.
    pub(crate) has_torn_end: bool,
}

/// Reads the commits that continue a state file. They have the ID `id`, unless the file is complete. The log can also still
/// contain the commits with the ID `applied_id`, which are in the state file already.
pub(crate) fn replay(
    file: &impl StorageBackend,
    id: Option<LogId>,
    applied_id: LogId,
) -> Result<Replay, BackendError> {
    let mut bytes = vec![0; file.len()?.min(LOG_BYTES as u64) as usize];
    file.read(0, &mut bytes)?;
    let mut replay = Replay::default();
    if let Some(first_id) = bytes.first_chunk().map(|id| LogId(u64::from_le_bytes(*id)))
        && Some(first_id) != id
        && first_id != applied_id
        && decode_frame(&bytes, 0, first_id).is_some()
    {
        replay.damage =
            Some("the write-ahead log continues a state file that is missing or was replaced".to_owned());
        return Ok(replay);
    }
    let Some(id) = id else { return Ok(replay) };
    let mut offset = 0;
    while let Some((records, frame_bytes)) = decode_frame(&bytes, offset, id) {
        replay.records.extend(records);
        offset += frame_bytes;
    }
    if bytes.len() < LOG_BYTES {
        replay.damage = Some("the write-ahead log is missing or truncated".to_owned());
    } else if (offset..LOG_BYTES).any(|later| decode_frame(&bytes, later, id).is_some()) {
        replay.damage = Some(format!("the write-ahead log has an invalid commit at byte {offset}"));
    } else if decode_frame(&bytes, 0, applied_id).is_none() {
        replay.has_torn_end = bytes[offset..].iter().any(|byte| *byte != 0);
    }
    Ok(replay)
}

/// Returns the records and the size of the frame at `offset`, if it is valid.
fn decode_frame(log: &[u8], offset: usize, id: LogId) -> Option<(Records, usize)> {
    let frame = &log[offset..];
    let (len, rest) = frame.strip_prefix(&id.0.to_le_bytes())?.split_first_chunk()?;
    let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    let hashed = &frame[..frame.len() - rest.len()];
    let checksum = xxh3_64_with_seed(hashed, offset as u64).to_le_bytes();
    if !rest.starts_with(&checksum) {
        return None;
    }
    Some((postcard::from_bytes(body).ok()?, hashed.len() + checksum.len()))
}
