//! Facilities that all commands share: input, output, logging, signals, child processes and exit codes.

#[macro_use]
pub(crate) mod output;
pub(crate) mod exit;
pub(crate) mod input;
pub(crate) mod key_file;
pub(crate) mod logs;
pub(crate) mod signals;
pub(crate) mod locked_file;
pub(crate) mod file_limit;
mod transcript;
pub(crate) mod process;
mod command_lock;
pub(crate) mod runner;
pub(crate) mod terminal;
pub(crate) mod threads;
#[cfg(target_os = "linux")]
pub(crate) mod init;
