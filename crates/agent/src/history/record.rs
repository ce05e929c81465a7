//! The changes of a history. A running node and a node that reads its file apply them with the same code.

use super::ages::WriteTimeSample;
use super::coverage::HistoryCoverage;
use super::lag::LagPeriod;
use super::list::RemovalCutoffs;
use super::presence::PresenceEvent;
use super::version::Version;
use rumormill_core::Instant;
use serde::{Deserialize, Serialize};

/// A change that concerns one key. The file stores the position of the variant, so new variants go last.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum HistoryRecord {
    /// A version has arrived.
    Added(Version),
    /// The store has removed the write of a version.
    Ended(Version),
    Presence(PresenceEvent),
    /// The covered periods have changed. The key of this and the next two variants is empty.
    Coverage(HistoryCoverage),
    Age {
        writer_hash: u64,
        sample: WriteTimeSample,
    },
    Lag(LagPeriod),
    /// The key's list has lost versions. This and the following variants occur only in snapshots.
    Removed(RemovalCutoffs),
    /// Lists have been evicted. The key is a prefix.
    ListsEvicted(Instant),
    /// Presence events have been evicted. The key is a prefix.
    PresenceEvicted(Instant),
}

impl HistoryRecord {
    pub(super) fn version(&self) -> Option<&Version> {
        match self {
            Self::Added(version) | Self::Ended(version) => Some(version),
            _ => None,
        }
    }

    pub(super) fn version_mut(&mut self) -> Option<&mut Version> {
        match self {
            Self::Added(version) | Self::Ended(version) => Some(version),
            _ => None,
        }
    }
}
