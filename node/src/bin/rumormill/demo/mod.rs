//! `rumormill demo` and `rumormill bench`: clusters that run on one machine.

pub(crate) mod in_process;
pub(crate) mod processes;
pub(crate) mod shop;
pub(crate) mod manual;
pub(crate) mod bench;
mod actions;
mod audience;
mod cluster;
mod scenarios;
