//! Imitates the notes and the history file of 0.2.0.

use super::frame::{Checkpoint, encode_frame_header};
use super::notes::DeltaNotes;
use super::recorder::History;
use super::version::{Version, VersionKind, is_value_without_ttl};
use rumormill_core::store::{KeyRange, Kind, Recorder, RegisterChange, SentDelta};
use rumormill_core::{Instant, Store, record};
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// A history that sends only the fields of notes that 0.2.0 has.
#[derive(Debug)]
pub(crate) struct WithoutAges(pub(crate) Arc<History>);

impl Recorder for WithoutAges {
    fn on_change(&self, change: &RegisterChange<'_>) {
        self.0.on_change(change);
    }

    fn on_unrecorded_delete(&self, key: &str, kind: Kind, now_us: u64) {
        self.0.on_unrecorded_delete(key, kind, now_us);
    }

    fn on_clock_step(&self, unix: Instant, now: Instant) {
        self.0.on_clock_step(unix, now);
    }

    fn notes(&self, delta: &SentDelta<'_>) -> Vec<u8> {
        let DeltaNotes { token_names, write_notes, deletes_complete_since_us, deletes, .. } =
            record::decode(&self.0.notes(delta)).expect("valid notes");
        record::encode(&DeltaNotes {
            token_names,
            write_notes,
            deletes_complete_since_us,
            deletes,
            ..DeltaNotes::default()
        })
    }

    fn on_notes(&self, notes: &[u8]) {
        self.0.on_notes(notes);
    }

    fn on_listing(&self, range: KeyRange<'_>, now_us: u64) {
        self.0.on_listing(range, now_us);
    }
}

/// Returns a file of format 1 with the versions of `history`.
pub(crate) fn format_1(history: &History, store: &Store) -> Vec<u8> {
    let state = history.lock();
    let values = store.register_writes_from("").filter(|(_, write)| is_value_without_ttl(write));
    let store_hash = values.fold(0, |hash, (_, write)| hash ^ write.id);
    let mut body = Checkpoint { at: Instant::ZERO, store_hash }.to_bytes().to_vec();
    let mut author_number = 0_usize;
    for key in state.table.keys_from("") {
        let list = state.table.get(key.as_str()).expect("every key in the index has a list");
        for version in list.versions().iter().filter(|version| version.kind != VersionKind::Marker) {
            // The encoder omits trailing fields that are zero.
            let version = Version { arrival: None, purge_known_to_writer_us: 0, ..version.clone() };
            let line = record::encode(&(Some(key.as_str()), Some(&*version.author), author_number, &version));
            body.extend((line.len() as u32).to_le_bytes());
            body.extend(line);
            author_number += 1;
        }
    }
    let head = encode_frame_header(body.len(), xxh3_64(&body)).expect("a small frame");
    [b"rumormill history 1\n".as_slice(), &head, &body].concat()
}
