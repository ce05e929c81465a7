//! Sharing of Lab runs: links, file exports and the share dialog.

pub mod packed;
pub mod link;
pub mod saved;
pub mod csv;

pub mod dialog;
