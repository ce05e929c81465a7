//! A copy-on-write snapshot of the table, from which the file is rewritten.
//!
//! The snapshot is encoded in parts, so that a rewrite neither blocks writes for long nor needs memory for the whole
//! file. The table encodes a list ahead of its turn before it changes that list.

use super::frame::FrameBuilder;
use super::list::{RemovalCutoffs, VersionList};
use super::record::HistoryRecord;

/// The size at which a part ends. A list is never split between parts.
const PART_BYTES: usize = 128 << 10;

#[derive(Debug)]
pub(super) struct TableDump {
    pub(super) number: u64,
    /// The records that have been encoded since the last part.
    pub(super) frame: FrameBuilder,
    /// The key at which the next part starts, or `None` after the last key.
    pub(super) next_key: Option<String>,
}

impl TableDump {
    /// Encodes `list` if that has not happened yet. Must be called before the list changes.
    pub(super) fn encode_list_once(&mut self, list: &mut VersionList) {
        if list.last_dump_number == self.number {
            return;
        }
        list.last_dump_number = self.number;
        for version in list.versions() {
            self.frame.push(list.key.as_str(), &HistoryRecord::Added(version.clone()));
        }
        if list.removal_cutoffs != RemovalCutoffs::default() {
            self.frame.push(list.key.as_str(), &HistoryRecord::Removed(list.removal_cutoffs));
        }
    }

    pub(super) fn has_full_part(&self) -> bool {
        self.frame.len() >= PART_BYTES
    }
}
