//! The files of a bundle: their validation, their compressed form, and their differences.
//!
//! This module is internal, and is not covered by the compatibility promise.

mod error;
mod limits;
mod contents;
mod decoder;
mod tar_gz;
mod chunks;
mod outline;
mod hunks;
mod diff;
#[cfg(test)]
mod tests;

pub use chunks::{Chunks, hash_chunk};
pub use contents::{Contents, Entry, Marks, TEMPLATE_SUFFIX};
pub use diff::Comparison;
pub use error::{ArchiveError, InvalidEntry};
pub use limits::Limits;
pub use outline::{Files, Outline};
pub use tar_gz::Archive;
