//! `rumormill watch --exec`, `render` and `sync`: clients that act on changes.
//!
//! `subscription` supplies them with complete snapshots from a ready node, `support::runner` runs one command at a
//! time, and `os::atomic_file` replaces files atomically. `consumer` adds the values of rollouts.

pub(crate) mod exec;
pub(crate) mod render;
mod consumer;
pub(crate) mod sync;
pub(crate) mod subscription;
