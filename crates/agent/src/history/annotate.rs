//! Builds the [notes](super::notes) that a node sends.

use super::ages::WriteTimeSample;
use super::list::RECENT_MAX;
use super::notes::{AgeNote, BackdatedNote, DeleteNote, DeltaNotes, NOTES_BYTES_MAX, WriteNote, WriterAges};
use super::state::HistoryState;
use super::version::{PreviousVersion, VersionKind};
use rumormill_core::store::{KeyRange, SentDelta};
use rumormill_core::{Instant, record};
use std::collections::HashSet;
use std::sync::Arc;

/// Returns the notes to send with `delta`.
pub(super) fn encode_delta_notes(state: &HistoryState, delta: &SentDelta<'_>, now: Instant) -> Vec<u8> {
    let mut builder = DeltaNotesBuilder { state, delta, now, encoded: DeltaNotes::default() };
    let mut tombstones = HashSet::new();
    for (key, id, is_delete) in delta.writes() {
        if is_delete {
            tombstones.insert(id);
        }
        builder.add_write(key, id);
    }
    builder.add_write_time_samples();
    if let Some(range) = delta.listing {
        builder.add_deletes(range, &tombstones);
    }
    let mut encoded = builder.encoded;
    if delta.listing.is_some() || !tombstones.is_empty() {
        encoded.deletes_complete_since_us =
            Some(state.coverage.unstepped_wall_us_at(state.coverage.deletes_complete_since));
    }
    // Without notes, the receiver takes this node for one without a history. It would then trust the timestamp of a value
    // whose record is lost, and a purge could miss that value.
    let repairs_values = delta.is_repair() && delta.writes().any(|(_, _, is_delete)| !is_delete);
    if !repairs_values
        && encoded.write_notes.is_empty()
        && encoded.write_ages.is_empty()
        && encoded.deletes_complete_since_us.is_none()
    {
        return Vec::new();
    }
    encoded.sent_at_us = state.coverage.unstepped_wall_us_at(now);
    let bytes = record::encode(&encoded);
    if bytes.len() <= NOTES_BYTES_MAX { bytes } else { Vec::new() }
}

struct DeltaNotesBuilder<'a> {
    state: &'a HistoryState,
    delta: &'a SentDelta<'a>,
    now: Instant,
    encoded: DeltaNotes,
}

impl DeltaNotesBuilder<'_> {
    fn add_write(&mut self, key: &str, id: u64) {
        let is_repair = self.delta.is_repair();
        let depth = if is_repair { usize::MAX } else { RECENT_MAX };
        if let Some(version) = self.state.table.get(key).and_then(|list| list.find_among_latest(id, depth)) {
            // A rumor lists its predecessors itself.
            let previous = if is_repair { version.previous } else { PreviousVersion::Unknown };
            let note = self.build_write_note(id, version.author.token_name.as_ref(), previous);
            self.encoded.write_notes.push(note);
            self.encoded.known_purges_us.push(Some(version.purge_known_to_writer_us));
            if version.is_backdated {
                self.encoded
                    .backdated_writes
                    .push(BackdatedNote { write_id: id.to_le_bytes(), written_us: version.written_at_us });
            }
        } else if let Some(received) = self.state.received_notes.get(id) {
            let note = self.build_write_note(id, received.token_name.as_ref(), PreviousVersion::Unknown);
            self.encoded.write_notes.push(note);
            self.encoded.known_purges_us.push(received.known_purge_us);
            if let Some(written_us) = received.written_us {
                self.encoded.backdated_writes.push(BackdatedNote { write_id: id.to_le_bytes(), written_us });
            }
        }
    }

    /// Adds the samples for the writes that the receiver can see for the first time.
    fn add_write_time_samples(&mut self) {
        let mut samples: Vec<(u64, WriteTimeSample)> = Vec::new();
        for (writer, sequence) in self.delta.rumored().chain(self.delta.first_missing.iter().copied()) {
            let (bound, later) = self.state.table.write_times.bounding_and_later_samples(writer, sequence);
            samples.extend(bound.map(|bound| (writer, bound)));
            if self.delta.starts_repair {
                samples.extend(later.iter().map(|sample| (writer, *sample)));
            }
        }
        samples.sort_unstable_by_key(|(writer, sample)| (*writer, sample.sequence));
        samples.dedup();
        for group in samples.chunk_by(|(left, _), (right, _)| left == right) {
            let (writer, _) = group[0];
            let notes = group.iter().map(|(_, sample)| AgeNote {
                sequence: sample.sequence,
                age_ms: self.now.since(sample.earliest_write_at).as_millis(),
            });
            self.encoded
                .write_ages
                .push(WriterAges { writer_hash: writer.to_le_bytes(), samples: notes.collect() });
        }
    }

    /// Describes the deletes in `range` that the receiver is missing, apart from those in `tombstones`.
    fn add_deletes(&mut self, range: KeyRange<'_>, tombstones: &HashSet<u64>) {
        let table = &self.state.table;
        for key in table.keys_from(range.lower_bound()).take_while(|key| !range.ends_before(key.as_str())) {
            if let Some(list) = table.get(key.as_str())
                && let Some(last) = list.last_write()
                && last.kind == VersionKind::Delete
                && let Some(writer) = &last.author.writer
                && !last.has_lost_conflict
                && !tombstones.contains(&last.id)
                && (self.delta.is_missing)(key, writer, last.sequence)
            {
                let write = self.build_write_note(last.id, last.author.token_name.as_ref(), last.previous);
                self.encoded.deletes.push(DeleteNote {
                    key: key.clone(),
                    writer: writer.clone(),
                    sequence: last.sequence,
                    at_us: last.written_at_us,
                    write,
                });
            }
        }
    }

    fn build_write_note(
        &mut self,
        id: u64,
        token: Option<&Arc<str>>,
        previous: PreviousVersion,
    ) -> WriteNote {
        let names = &mut self.encoded.token_names;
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
        WriteNote { write_id: id.to_le_bytes(), token_code: token, previous }
    }
}
