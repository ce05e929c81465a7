//! Counts the requests of each user across the cluster, in fixed windows and in bounded memory.
//!
//! Each node decides from a table in its own memory, and publishes its own counts in *pages*: reserved registers with a TTL,
//! which the history and backups omit. A node reuses the keys of its pages in every window and after a restart, so neither users
//! nor restarts add keys or tombstones. Counters would add an entry for each user and each start of a node.

mod page;
mod table;

pub use table::{RATE_PREFIX, RateDecision, RateTable, UserHash};
