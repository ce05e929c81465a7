//! Writes the history file of 0.2.0, which a node must still read.

use crate::history::frame::{Checkpoint, encode_frame_header};
use crate::history::recorder::History;
use crate::history::version::{Version, VersionKind, is_value_without_ttl};
use rumormill_core::{Instant, Store, record};
use xxhash_rust::xxh3::xxh3_64;

/// Returns a file of format 1 with the versions of `history`.
pub(super) fn format_1(history: &History, store: &Store) -> Vec<u8> {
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
