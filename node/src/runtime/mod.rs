//! Runs an agent on tokio: the driver task, and the tasks that perform the agent's work.

pub(crate) mod logic;
pub(crate) mod uplink;
mod encoded_entries;
pub mod events;
mod catalog_watchers;
pub(crate) mod status;
pub(crate) mod gate;
pub(crate) mod acks;
pub(crate) mod disk;
pub(crate) mod commit_task;
pub(crate) mod mark_writer;
pub(crate) mod check_runner;
pub(crate) mod rate_limits;
pub(crate) mod budget;
#[cfg(test)]
mod clock_tests;
