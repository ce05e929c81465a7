//! The rules for the keys of the store: their names, the writes that clients can make, and the limits on their size.

pub mod reserved;
pub mod convert;
pub mod capacity;
pub mod write;
pub(crate) mod fleet;
