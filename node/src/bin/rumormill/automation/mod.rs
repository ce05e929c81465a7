//! `rumormill watch --exec` and `rumormill render`: clients that act on changes.

pub(crate) mod exec;
pub(crate) mod render;
pub(crate) mod subscription;
