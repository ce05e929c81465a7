//! Replay: plays a recording in the Lab's workspace. The worker parses the file, reconstructs the cluster and
//! produces Lab frames. The UI adds a panel that describes the file.

pub mod file;
mod matching;
mod cluster;
pub mod recording;
mod missing_write;
mod frames;
pub mod worker;

pub mod panel;
pub mod inspector;
