//! The content of the Overview tab and the status line.

pub mod fleet;
mod lost_write_warnings;
pub mod recorded_incidents;
pub mod remedy;
pub mod summary;
pub mod timeline;
