//! The files of a bundle: their validation, their compressed form, and their differences.
//!
//! This module is internal, and is not covered by the compatibility promise.

mod error;
mod contents;
mod tar_gz;
mod hunks;
mod diff;
#[cfg(test)]
mod tests;

pub use contents::{CONTENT_BYTES_MAX, Contents, Entry, Marks, TEMPLATE_SUFFIX, check_sizes};
pub use error::{ArchiveError, InvalidEntry};
