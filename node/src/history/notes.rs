//! The notes that nodes attach to rumors and repair batches.
//!
//! Notes give the name of the token that made each write. In a repair batch they also give each write's
//! predecessor, from which the receiver can tell whether it has missed a version, and they describe the deletes
//! whose tombstones the sender has collected. They never contain values.

use super::overwrites::Overwrites;
use super::table::Table;
use super::version::{Content, Previous};
use rumormill_core::Writer;
use rumormill_core::record;
use rumormill_core::store::{Key, SentDelta};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Maximum length of a token name in bytes.
const NAME_BYTES_MAX: usize = 64;

/// Maximum size of the notes on one message, in bytes. It is half of the frame size limit.
const NOTES_BYTES_MAX: usize = 4 << 20;

/// Maximum number of token names that are kept for pending rumors. It matches the size of the store's rumor buffer.
const UNAPPLIED_MAX: usize = 1_024;

/// The wire format. It is an extensible record, so new fields go at the end.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Encoded {
    /// The token names that the notes refer to.
    names: Vec<Arc<str>>,
    writes: Vec<WriteNote>,
    /// The time after which the sender's history contains every delete. Present if the delta conveys deletes.
    since_us: Option<u64>,
    /// The deletes that the receiver is missing and for which the batch has no tombstone.
    deletes: Vec<DeleteNote>,
}

#[derive(Debug, Serialize, Deserialize)]
struct WriteNote {
    id: [u8; 8],
    /// 0 if the token is unknown, 1 if it has no name, and otherwise 2 plus an index into the names.
    token: u32,
    previous: Previous,
}

#[derive(Debug, Serialize, Deserialize)]
struct DeleteNote {
    key: Key,
    writer: Writer,
    sequence: u32,
    at_us: u64,
    write: WriteNote,
}

/// The token name and the predecessor of a received write.
#[derive(Debug, Clone, Default)]
pub(super) struct Note {
    pub(super) token: Option<Arc<str>>,
    pub(super) previous: Previous,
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
pub(super) struct Received {
    /// The notes on the delta that is being merged, sorted by write ID. A note is `None` once it has been taken.
    writes: Vec<(u64, Option<Note>)>,
    /// The token names of recent writes that were not applied on arrival.
    unapplied: HashMap<u64, Note>,
    pub(super) deletes: HashMap<String, Delete>,
    /// The time after which the sender's history contains every delete.
    pub(super) since_us: Option<u64>,
    pub(super) unnamed: Arc<str>,
}

impl Received {
    /// Replaces the notes on the previous delta. Invalid notes count as absent.
    pub(super) fn replace(&mut self, bytes: &[u8]) {
        self.writes.retain(|(_, note)| note.is_some());
        if self.unapplied.len() + self.writes.len() > UNAPPLIED_MAX {
            self.unapplied.clear();
        }
        self.unapplied
            .extend(self.writes.drain(..).filter_map(|(id, note)| Some((id, note?))).take(UNAPPLIED_MAX));
        self.writes.shrink_to(UNAPPLIED_MAX / 16);
        let is_plausible = (1..=NOTES_BYTES_MAX).contains(&bytes.len());
        let Encoded { names, writes, since_us, deletes } =
            is_plausible.then(|| record::decode(bytes).ok()).flatten().unwrap_or_default();
        let is_valid = |name: &&Arc<str>| name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control);
        let note = |write: &WriteNote| {
            let token = match write.token {
                0 => None,
                1 => Some(self.unnamed.clone()),
                index => names.get(index as usize - 2).filter(is_valid).cloned(),
            };
            (u64::from_le_bytes(write.id), Note { token, previous: write.previous })
        };
        self.writes.extend(writes.iter().map(note).map(|(id, note)| (id, Some(note))));
        self.writes.sort_unstable_by_key(|(id, _)| *id);
        let delete = |DeleteNote { key, writer, sequence, at_us, write }| {
            let (id, note) = note(&write);
            (key.as_str().to_owned(), Delete { id, writer, sequence, at_us, note })
        };
        (self.deletes, self.since_us) = (deletes.into_iter().map(delete).collect(), since_us);
    }

    /// Removes and returns the note on a write.
    pub(super) fn take(&mut self, id: u64) -> Option<Note> {
        let current = self.position(id).and_then(|position| self.writes[position].1.take());
        current.or_else(|| self.unapplied.remove(&id))
    }

    /// Returns the note on a write that has not been applied.
    fn get(&self, id: u64) -> Option<&Note> {
        let current = self.position(id).and_then(|position| self.writes[position].1.as_ref());
        current.or_else(|| self.unapplied.get(&id))
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.writes.binary_search_by_key(&id, |(id, _)| *id).ok()
    }

    /// Returns the notes to send with `delta`.
    pub(super) fn encode(&self, table: &Table, overwrites: &Overwrites, delta: &SentDelta<'_>) -> Vec<u8> {
        let mut names: Vec<Arc<str>> = Vec::new();
        let mut note = |id: u64, token: Option<&Arc<str>>, previous| {
            let token = match token {
                None => 0,
                Some(name) if name.is_empty() => 1,
                Some(name) => {
                    let index = names.iter().position(|known| known == name).unwrap_or_else(|| {
                        names.push(name.clone());
                        names.len() - 1
                    });
                    2 + index as u32
                }
            };
            WriteNote { id: id.to_le_bytes(), token, previous }
        };
        let (mut encoded, mut tombstones) = (Encoded::default(), HashSet::new());
        for (key, id, is_delete) in delta.writes() {
            if is_delete {
                tombstones.insert(id);
            }
            if let Some(version) = overwrites.find(id).or_else(|| table.get(key)?.find_recent(id)) {
                // A rumor lists its predecessors itself.
                let previous = if delta.is_repair() { version.previous } else { Previous::Unknown };
                encoded.writes.push(note(id, version.author.token.as_ref(), previous));
            } else if !delta.is_repair()
                && let Some(known) = self.get(id)
            {
                encoded.writes.push(note(id, known.token.as_ref(), Previous::Unknown));
            }
        }
        if let Some(range) = delta.listing {
            let keys =
                table.deleted_from(range.lower_bound()).take_while(|key| !range.ends_before(key.as_str()));
            for key in keys {
                if let Some(last) = table.get(key.as_str()).and_then(|versions| versions.list().last())
                    && let (Content::Delete, Some(writer)) = (last.content, &last.author.writer)
                    && !last.is_lost
                    && !tombstones.contains(&last.id)
                    && (delta.is_missing)(key, writer, last.sequence)
                {
                    let write = note(last.id, last.author.token.as_ref(), last.previous);
                    let (key, writer, sequence, at_us) =
                        (key.clone(), writer.clone(), last.sequence, last.at_us);
                    encoded.deletes.push(DeleteNote { key, writer, sequence, at_us, write });
                }
            }
        }
        encoded.since_us = (delta.listing.is_some() || !tombstones.is_empty()).then_some(table.since_us);
        encoded.names = names;
        if encoded.writes.is_empty() && encoded.since_us.is_none() {
            return Vec::new();
        }
        let bytes = record::encode(&encoded);
        if bytes.len() <= NOTES_BYTES_MAX { bytes } else { Vec::new() }
    }
}
