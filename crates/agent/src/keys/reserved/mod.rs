//! The reserved keys, through which nodes coordinate. They start with `rumormill:`, and clients cannot write them.
//!
//! Each belongs to a [`Family`]. One table gives the prefix of each family, and its treatment by reads, listings and watches.

mod table;
mod registers;

pub(crate) use registers::{Register, apply_write};
pub use table::{Family, is_listed, is_reserved, is_watched, is_within_watch};
pub(crate) use table::{Readers, readers_of};
