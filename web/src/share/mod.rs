//! Sharing of Lab runs: links, file exports and the share dialog.

pub mod packed;
pub mod link;
pub mod scenario_file;
pub mod csv;

pub mod dialog;
