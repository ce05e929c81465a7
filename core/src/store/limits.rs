//! The store's limits. They are values rather than constants, so that tests and simulations can choose small
//! ones and reach them often.

use crate::time::Duration;
use serde::{Deserialize, Serialize};

/// Batch sizes, cache sizes and retention periods of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// Target size of a repair batch, in bytes. The default of 64 KiB takes 50 ms at 10 Mbit/s, so a batch
    /// does not delay other messages for long.
    pub page_bytes: u32,
    /// Maximum size of an entry in a repair batch, in bytes. The default of 8 MiB allows about a hundred
    /// concurrent values of the maximum size.
    pub entry_bytes: u32,
    /// Maximum number of entries scanned for one repair batch. The default of 20,000 takes a few
    /// milliseconds.
    pub looked_at: u32,
    /// Maximum number of recent rumors that are remembered. The default of 16,384 covers more than a thousand
    /// per second.
    pub heard: u32,
    /// Maximum number of preceding writes that a rumor names in addition to its own. With the default of 3
    /// and a loss rate of 0.1%, a rumor almost never has to wait for a lost predecessor.
    pub told_again: u32,
    /// Maximum number of rumors that wait for the writes that they supersede. The default is 1,024.
    pub waiting: u32,
    /// Maximum number of outstanding sync requests. The default of 32 covers several seconds on a slow link.
    pub questions: u32,
    /// Maximum total number of writers in the outstanding sync requests, excluding the last four requests.
    /// The default of 262,144 takes about 20 MB.
    pub asked_of: u32,
    /// Maximum number of past generations that every sync request lists individually. Above the default of
    /// 100, group hashes are smaller than the list.
    pub named: u32,
    /// Number of hash groups for the writers that a sync request does not list. With the default of 256 and
    /// 40,000 generations, a group has about 150, so listing one group costs as much as sending all hashes.
    pub groups: u32,
    /// Maximum number of tombstones in excess of one per live value. Tombstones only make repair cheaper, and
    /// above this number it is cheaper to list the live values. The default is 256.
    pub deletes: u32,
    /// How long a tombstone is kept, in microseconds. A node that was away for less time is repaired faster.
    /// The default is 24 hours.
    pub deletes_us: Duration,
    /// How long a counter tombstone is kept if the share's writer never confirms it, in microseconds. The
    /// default is 30 days.
    ///
    /// This must exceed the longest partition. An increment that arrives later can count too much, and by
    /// different amounts on different nodes.
    pub counters_us: Duration,
    /// Maximum number of values expired or tombstones collected in one step. The default of 250 takes one or
    /// two milliseconds.
    pub ended_at_once: u32,
    /// Maximum number of elements in a set. The default is 10,000. For larger collections, use one key per
    /// element.
    pub elements: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            page_bytes: 64 * 1024,
            entry_bytes: 8 * 1024 * 1024,
            looked_at: 20_000,
            heard: 16_384,
            told_again: 3,
            waiting: 1_024,
            questions: 32,
            asked_of: 1 << 18,
            named: 100,
            groups: 256,
            deletes: 256,
            deletes_us: Duration::from_secs(24 * 3_600),
            counters_us: Duration::from_secs(30 * 24 * 3_600),
            ended_at_once: 250,
            elements: 10_000,
        }
    }
}
