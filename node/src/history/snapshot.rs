//! A copy-on-write snapshot of the table, from which the file is rewritten.
//!
//! The snapshot is encoded in parts, so that a rewrite neither blocks writes for long nor needs memory for the whole
//! file. The table encodes a list ahead of its turn before it changes that list.

use super::frame::Frame;
use super::list::{List, Removed};
use super::record::Record;

/// The size at which a part ends. A list is never split between parts.
const PART_BYTES: usize = 128 << 10;

#[derive(Debug)]
pub(super) struct TableDump {
    pub(super) number: u64,
    /// The records that have been encoded since the last part.
    pub(super) frame: Frame,
    /// The key at which the next part starts, or `None` after the last key.
    pub(super) next_key: Option<String>,
}

impl TableDump {
    /// Encodes `list` if that has not happened yet. Must be called before the list changes.
    pub(super) fn preserve(&mut self, list: &mut List) {
        if list.snapshot == self.number {
            return;
        }
        list.snapshot = self.number;
        for version in list.versions() {
            self.frame.push(list.key.as_str(), &Record::Added(version.clone()));
        }
        if list.removed != Removed::default() {
            self.frame.push(list.key.as_str(), &Record::Removed(list.removed));
        }
    }

    pub(super) fn has_full_part(&self) -> bool {
        self.frame.len() >= PART_BYTES
    }
}
