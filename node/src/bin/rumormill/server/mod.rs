//! `rumormill run`: a node as a long-running service.

pub(crate) mod run;
pub(crate) mod checks;
pub(crate) mod data_dir;
mod keys;
pub(crate) mod start_error;
