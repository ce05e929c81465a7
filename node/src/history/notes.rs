//! The notes that nodes attach to rumors and repair batches: their wire format, and the notes that have arrived.
//!
//! Notes give the name of the token that made each write, and the [ages](super::ages) of the writes. In a
//! repair batch they also give each write's predecessor, from which the receiver can tell whether it has missed a
//! version, and they describe the deletes whose tombstones the sender has collected. They never contain values.

use super::version::Previous;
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
pub(super) struct EncodedNotes {
    /// The token names that the notes refer to.
    pub(super) names: Vec<Arc<str>>,
    pub(super) writes: Vec<WriteNote>,
    /// The time after which the sender's history contains every delete. Present if the delta conveys deletes.
    pub(super) since_us: Option<u64>,
    /// The deletes that the receiver is missing and for which the batch has no tombstone.
    pub(super) deletes: Vec<DeleteNote>,
    /// The sender's wall clock. 0.2.0 sends neither this nor the following fields.
    pub(super) sent_us: u64,
    pub(super) ages: Vec<WriterAges>,
    /// For each of `writes`, the latest purge mark of its key that its writer knew.
    pub(super) known_purges_us: Vec<Option<u64>>,
    pub(super) backdated: Vec<BackdatedNote>,
}

impl EncodedNotes {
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
    pub(super) id: [u8; 8],
    /// 0 if the token is unknown, 1 if it has no name, and otherwise 2 plus an index into the names.
    pub(super) token: u32,
    pub(super) previous: Previous,
}

/// The real time of a write that has an earlier timestamp, such as the commit of a rollout.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct BackdatedNote {
    pub(super) id: [u8; 8],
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
    pub(super) hash: [u8; 8],
    pub(super) samples: Vec<AgeNote>,
}

/// A [`Sample`](super::ages::Sample) whose time is relative to the sending of the notes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct AgeNote {
    pub(super) sequence: u32,
    pub(super) age_ms: u64,
}

/// The sender's metadata for a write.
#[derive(Debug, Clone, Default)]
pub(super) struct Note {
    pub(super) token: Option<Arc<str>>,
    pub(super) previous: Previous,
    pub(super) known_purge_us: Option<u64>,
    /// The real time of the write, if its timestamp is earlier.
    pub(super) written_us: Option<u64>,
}

/// A delete whose tombstone the sender has collected.
#[derive(Debug)]
pub(super) struct Delete {
    pub(super) id: u64,
    pub(super) writer: Writer,
    pub(super) sequence: u32,
    pub(super) at_us: u64,
    pub(super) note: Note,
}

/// The notes that this node has received.
#[derive(Debug, Default)]
pub(super) struct ReceivedNotes {
    /// The notes on the delta that is being merged, by write ID.
    writes: BTreeMap<u64, Note>,
    /// The notes on recent writes that were not applied on arrival.
    unapplied: HashMap<u64, Note>,
    pub(super) deletes: BTreeMap<String, Delete>,
    /// The time after which the sender's history contains every delete.
    pub(super) since_us: Option<u64>,
    /// Whether the sender attaches the ages that it knows.
    pub(super) has_ages: bool,
    pub(super) empty_token_name: Arc<str>,
}

impl ReceivedNotes {
    /// Replaces the notes on the previous delta.
    pub(super) fn replace(&mut self, encoded: EncodedNotes) {
        self.keep_unapplied();
        let note = |write: &WriteNote, known_purge_us: Option<u64>| {
            let token = match write.token {
                0 => None,
                1 => Some(self.empty_token_name.clone()),
                index => encoded.names.get(index as usize - 2).filter(|name| is_valid_name(name)).cloned(),
            };
            Note { token, previous: write.previous, known_purge_us, written_us: None }
        };
        let mut known_purges_us = encoded.known_purges_us.into_iter();
        for write in &encoded.writes {
            self.writes.insert(u64::from_le_bytes(write.id), note(write, known_purges_us.next().flatten()));
        }
        for backdated in &encoded.backdated {
            if let Some(note) = self.writes.get_mut(&u64::from_le_bytes(backdated.id)) {
                note.written_us = Some(backdated.written_us);
            }
        }
        self.deletes.clear();
        for DeleteNote { key, writer, sequence, at_us, write } in encoded.deletes {
            let id = u64::from_le_bytes(write.id);
            let note = note(&write, None);
            self.deletes.insert(key.to_string(), Delete { id, writer, sequence, at_us, note });
        }
        self.since_us = encoded.since_us;
        self.has_ages = encoded.sent_us > 0;
    }

    /// Keeps the notes that the last delta has not used, because the store may have buffered their rumors.
    fn keep_unapplied(&mut self) {
        if self.unapplied.len() + self.writes.len() > UNAPPLIED_MAX {
            self.unapplied.clear();
        }
        if !self.writes.is_empty() {
            self.unapplied.extend(std::mem::take(&mut self.writes).into_iter().take(UNAPPLIED_MAX));
        }
    }

    /// Removes and returns the note on a write.
    pub(super) fn take(&mut self, id: u64) -> Option<Note> {
        self.writes.remove(&id).or_else(|| self.unapplied.remove(&id))
    }

    /// Returns the note on a write that has not been applied.
    pub(super) fn get(&self, id: u64) -> Option<&Note> {
        self.writes.get(&id).or_else(|| self.unapplied.get(&id))
    }
}

fn is_valid_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control)
}
