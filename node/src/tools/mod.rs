//! Support for commands of the `rumormill` binary. An embedded node uses none of it.

pub mod maelstrom;
pub mod manual;
