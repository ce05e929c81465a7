//! Plays a recording: parses the file, reconstructs the cluster's state and reports it to the UI.

pub mod file;
mod matching;
mod incidents;
mod cluster;
mod replication;
pub mod without_facts;
mod causes;
pub mod playback;
mod write_state;
mod missing_write;
mod frames;
pub mod worker;
