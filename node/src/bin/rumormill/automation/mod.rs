//! `rumormill watch --exec` and `rumormill render`: clients that act on changes.
//!
//! `subscription` supplies them with complete snapshots from a ready node, `support::runner` runs one command at a
//! time, and `os::atomic_file` replaces files atomically.

pub(crate) mod exec;
pub(crate) mod render;
pub(crate) mod subscription;
