//! The notes that nodes attach to rumors and repair batches: their wire format, and the notes that have arrived.
//!
//! Notes give the name of the token that made each write, and the [ages](super::ages) of the writes. In a
//! repair batch they also give each write's predecessor, from which the receiver can tell whether it has missed a
//! version, and they describe the deletes whose tombstones the sender has collected. They never contain values.

use super::version::PreviousVersion;
use rumormill_core::store::Key;
use rumormill_core::{Writer, record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Maximum length of a token name in bytes.
const NAME_BYTES_MAX: usize = 64;

/// Maximum size of the notes on one message, in bytes. It is half of the frame size limit.
pub(super) const NOTES_BYTES_MAX: usize = 4 << 20;

/// Maximum number of notes that are kept for pending rumors. It matches the size of the store's rumor buffer.
const UNAPPLIED_MAX: usize = 1_024;

/// The wire format. It is an extensible record, so new fields go at the end.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct DeltaNotes {
    /// The token names that the notes refer to.
    pub(super) token_names: Vec<Arc<str>>,
    pub(super) write_notes: Vec<WriteNote>,
    /// The time after which the sender's history contains every delete. Present if the delta conveys deletes.
    pub(super) deletes_complete_since_us: Option<u64>,
    /// The deletes that the receiver is missing and for which the batch has no tombstone.
    pub(super) deletes: Vec<DeleteNote>,
    /// The sender's wall clock.
    pub(super) sent_at_us: u64,
    pub(super) write_ages: Vec<WriterAges>,
    /// For each of `write_notes`, the latest purge mark of its key that its writer knew.
    pub(super) known_purges_us: Vec<Option<u64>>,
    pub(super) backdated_writes: Vec<BackdatedNote>,
}

impl DeltaNotes {
    /// Decodes notes. Invalid notes count as absent.
    pub(super) fn decode(bytes: &[u8]) -> Self {
        if bytes.is_empty() || bytes.len() > NOTES_BYTES_MAX {
            return Self::default();
        }
        record::decode(bytes).unwrap_or_default()
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct WriteNote {
    pub(super) write_id: [u8; 8],
    /// 0 if the token is unknown, 1 if it has no name, and otherwise 2 plus an index into the names.
    pub(super) token_code: u32,
    pub(super) previous: PreviousVersion,
}

/// The real time of a write that has an earlier timestamp, such as the commit of a rollout.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct BackdatedNote {
    pub(super) write_id: [u8; 8],
    pub(super) written_us: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct DeleteNote {
    pub(super) key: Key,
    pub(super) writer: Writer,
    pub(super) sequence: u32,
    pub(super) at_us: u64,
    pub(super) write: WriteNote,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct WriterAges {
    /// The hash of the writer ID.
    pub(super) writer_hash: [u8; 8],
    pub(super) samples: Vec<AgeNote>,
}

/// A [`WriteTimeSample`](super::ages::WriteTimeSample) whose time is relative to the sending of the notes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AgeNote {
    pub(super) sequence: u32,
    pub(super) age_ms: u64,
}

/// The sender's metadata for a write.
#[derive(Debug, Clone, Default)]
pub(super) struct WriteMetadata {
    pub(super) token_name: Option<Arc<str>>,
    pub(super) previous: PreviousVersion,
    pub(super) known_purge_us: Option<u64>,
    /// The real time of the write, if its timestamp is earlier.
    pub(super) written_us: Option<u64>,
}

/// A delete whose tombstone the sender has collected.
#[derive(Debug)]
pub(super) struct CollectedDelete {
    pub(super) write_id: u64,
    pub(super) writer: Writer,
    pub(super) sequence: u32,
    pub(super) at_us: u64,
    pub(super) note: WriteMetadata,
}

/// The notes that this node has received.
#[derive(Debug, Default)]
pub(super) struct ReceivedNotes {
    /// The notes on the delta that is being merged, by write ID.
    write_notes: BTreeMap<u64, WriteMetadata>,
    /// The notes on recent writes that were not applied on arrival.
    unapplied_write_notes: HashMap<u64, WriteMetadata>,
    pub(super) deletes: BTreeMap<String, CollectedDelete>,
    /// The time after which the sender's history contains every delete.
    pub(super) deletes_complete_since_us: Option<u64>,
    /// Whether the sender attaches the ages that it knows.
    pub(super) sender_has_write_ages: bool,
    pub(super) empty_token_name: Arc<str>,
}

impl ReceivedNotes {
    /// Replaces the notes on the previous delta.
    pub(super) fn replace(&mut self, encoded: DeltaNotes) {
        self.keep_unapplied();
        let note = |write: &WriteNote, known_purge_us: Option<u64>| {
            let token = match write.token_code {
                0 => None,
                1 => Some(self.empty_token_name.clone()),
                index => encoded
                    .token_names
                    .get(index as usize - 2)
                    .filter(|name| is_valid_token_name(name))
                    .cloned(),
            };
            WriteMetadata { token_name: token, previous: write.previous, known_purge_us, written_us: None }
        };
        let mut known_purges_us = encoded.known_purges_us.into_iter();
        for write in &encoded.write_notes {
            self.write_notes
                .insert(u64::from_le_bytes(write.write_id), note(write, known_purges_us.next().flatten()));
        }
        for backdated in &encoded.backdated_writes {
            if let Some(note) = self.write_notes.get_mut(&u64::from_le_bytes(backdated.write_id)) {
                note.written_us = Some(backdated.written_us);
            }
        }
        self.deletes.clear();
        for DeleteNote { key, writer, sequence, at_us, write } in encoded.deletes {
            let id = u64::from_le_bytes(write.write_id);
            let note = note(&write, None);
            self.deletes
                .insert(key.to_string(), CollectedDelete { write_id: id, writer, sequence, at_us, note });
        }
        self.deletes_complete_since_us = encoded.deletes_complete_since_us;
        self.sender_has_write_ages = encoded.sent_at_us > 0;
    }

    /// Keeps the notes that the last delta has not used, because the store may have buffered their rumors.
    fn keep_unapplied(&mut self) {
        if self.unapplied_write_notes.len() + self.write_notes.len() > UNAPPLIED_MAX {
            self.unapplied_write_notes.clear();
        }
        if !self.write_notes.is_empty() {
            self.unapplied_write_notes
                .extend(std::mem::take(&mut self.write_notes).into_iter().take(UNAPPLIED_MAX));
        }
    }

    /// Removes and returns the note on a write.
    pub(super) fn take(&mut self, id: u64) -> Option<WriteMetadata> {
        self.write_notes.remove(&id).or_else(|| self.unapplied_write_notes.remove(&id))
    }

    /// Returns the note on a write that has not been applied.
    pub(super) fn get(&self, id: u64) -> Option<&WriteMetadata> {
        self.write_notes.get(&id).or_else(|| self.unapplied_write_notes.get(&id))
    }
}

fn is_valid_token_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control)
}
