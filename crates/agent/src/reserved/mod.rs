//! The reserved keys, through which nodes coordinate. They start with `rumormill:`, and clients cannot write them.
//!
//! Each belongs to a [`Family`]. One table gives the prefix of each family, and its treatment by the features that otherwise
//! handle all keys alike: reads, listings, watches, backups, purges and discards.

mod table;
mod registers;

pub(crate) use registers::{Register, apply_write};
pub use table::{Family, is_listed, is_reserved, is_watched, is_within_watch};
pub(crate) use table::{InBackup, OnDiscard, OnPurge, Readers, distinct_rules, readers_of};
