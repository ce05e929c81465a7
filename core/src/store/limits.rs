//! The store's limits. They are fields rather than constants, so that tests and simulations can set low
//! limits and reach them often.

use crate::time::Duration;
use serde::{Deserialize, Serialize};

/// Batch sizes, cache sizes and retention periods of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// Target size of a repair batch, in bytes. The default of 64 KiB takes 50 ms at 10 Mbit/s, so a batch
    /// does not delay other messages for long. With [`BatchSize::Growing`](crate::config::BatchSize::Growing), batches
    /// on fast links are larger.
    pub page_bytes: u32,
    /// Maximum size of an entry in a repair batch, in bytes. The default of 8 MiB allows about a hundred
    /// concurrent values of the maximum size.
    pub entry_bytes: u32,
    /// Maximum number of entries scanned for one repair batch. Scanning the default of 20,000 takes a few
    /// milliseconds.
    pub looked_at: u32,
    /// Maximum number of recent rumors that are remembered in order to detect duplicates. Rumors are
    /// remembered for ten seconds, so the default of 16,384 allows for more than a thousand rumors per
    /// second.
    pub heard: u32,
    /// Maximum number of earlier writes to the same key that a rumor reports as superseded, so that the
    /// receiver need not wait for them. With the default of 3 and a message loss rate of 0.1%, a rumor almost
    /// never has to wait for a lost earlier write.
    pub told_again: u32,
    /// Maximum number of rumors that are buffered because they arrived before a write that they supersede.
    /// The default is 1,024.
    pub waiting: u32,
    /// Maximum number of outstanding sync requests. The default of 32 covers several seconds on a slow link.
    pub questions: u32,
    /// Maximum total number of writer IDs listed in the outstanding sync requests. Above it, the oldest
    /// requests are discarded, but the last four are always kept. The default of 262,144 takes about 20 MB.
    pub asked_of: u32,
    /// Maximum number of past node generations that every sync request lists individually. If there are more,
    /// the request summarises them as hashes (see `groups`). Above the default of 100, the hashes are smaller
    /// than the list.
    pub named: u32,
    /// Number of hash buckets that summarise the writer IDs that a sync request does not list. If a bucket's
    /// hash differs between two nodes, its writer IDs must be listed. With the default of 256 and 40,000
    /// writer IDs, a bucket has about 150, so listing one bucket costs as much as sending all hashes.
    pub groups: u32,
    /// Maximum number by which tombstones may outnumber values before the oldest tombstones are purged. The
    /// default is 256.
    ///
    /// Repair can convey deletes either as tombstones or as a list of the remaining values. Above this limit,
    /// the list is cheaper.
    pub deletes: u32,
    /// How long a tombstone is kept, in microseconds. The default is 24 hours. A node that was offline for
    /// longer still learns of all deletes, but takes longer to catch up.
    pub deletes_us: Duration,
    /// How long the tombstone of a deleted counter is kept if the node that made the increments never
    /// acknowledges the delete, in microseconds. The default is 30 days.
    ///
    /// This must exceed the longest network partition. An increment that arrives after the tombstone is
    /// purged can bring back the deleted amount, and nodes can then disagree about the counter's value.
    ///
    /// The same period applies to the tombstone of a value that expired by the wall clock after a restart, for as
    /// long as no peer confirms the expiry.
    pub counters_us: Duration,
    /// Maximum number of values expired or tombstones collected in one step. A step with the default of 250
    /// takes one or two milliseconds.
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
