//! Counts the requests of each user across the cluster, in fixed windows and in bounded memory.
//!
//! Each node decides from a table in its own memory, and publishes its own counts in *segments*: reserved registers with a TTL,
//! which the history and backups omit. A node reuses the keys of its segments in every window and after a restart, so its number of
//! keys is fixed as long as it keeps its name. Counters would add an entry for each user and each start of a node.

mod segment;
mod table;

pub use table::{RateDecision, RateTable, UserHash};
