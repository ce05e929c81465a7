//! A copy-on-write snapshot of the table, from which the file is rewritten.
//!
//! The snapshot is encoded in parts, so that a rewrite neither blocks writes for long nor needs memory for the whole
//! file. The table encodes a list ahead of its turn before it changes that list.

use super::file::Frame;
use super::lists::{Lists, Name};
use super::unrecorded::UnrecordedDeletes;
use super::version::{Version, Versions, prefetch};
use std::collections::HashSet;

/// The size at which a part ends. A list is never split between parts.
const PART_BYTES: usize = 128 << 10;

#[derive(Debug)]
pub(super) struct Snapshot {
    /// The records that have been encoded since the last part.
    frame: Frame,
    /// The keys whose lists have not been encoded yet.
    remaining: HashSet<Name>,
}

impl Snapshot {
    pub(super) fn new(lists: &Lists, unrecorded: &UnrecordedDeletes) -> Self {
        let mut frame = Frame::default();
        for (key, kind, at_us) in unrecorded.iter_from("") {
            frame.push(key, &Version::unrecorded_delete(kind, at_us));
        }
        Self { frame, remaining: lists.iter().map(|(key, _)| Name(key.clone())).collect() }
    }

    /// Encodes the list of `key` if that has not happened yet. Must be called before the list changes.
    pub(super) fn preserve(&mut self, key: &str, versions: &Versions) {
        if self.remaining.remove(key) {
            encode(&mut self.frame, key, versions);
        }
    }

    /// Returns the next encoded records, or `None` at the end.
    pub(super) fn next_part(&mut self, lists: &Lists) -> Option<Vec<u8>> {
        let mut remaining = self.remaining.extract_if(|_| true);
        while self.frame.len() < PART_BYTES
            && let Some(name) = remaining.next()
        {
            let (key, versions) = lists.get(name.0.as_str()).expect("a list is encoded before it is removed");
            encode(&mut self.frame, key.as_str(), versions);
        }
        (!self.frame.is_empty()).then(|| self.frame.take_records())
    }
}

/// Appends the list of `key` to `frame`.
fn encode(frame: &mut Frame, key: &str, versions: &Versions) {
    prefetch(versions.list().iter().filter_map(|version| version.value.as_ref()));
    versions.list().iter().for_each(|version| frame.push(key, version));
}
