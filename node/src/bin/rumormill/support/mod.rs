//! Facilities that all commands share: the connection to a node, input, output, logging, child processes and exit codes.

#[macro_use]
pub(crate) mod output;
pub(crate) mod advice;
pub(crate) mod exit;
pub(crate) mod input;
pub(crate) mod key_file;
pub(crate) mod logs;
pub(crate) mod locked_file;
mod transcript;
pub(crate) mod process;
mod command_lock;
pub(crate) mod connect;
pub(crate) mod runner;
pub(crate) mod terminal;
pub(crate) mod bundles;
pub(crate) mod chunks;
pub(crate) mod threads;
