//! The Replay section, which plays a recording with the same UI as the Lab (the simulator). A Web Worker
//! parses the file, reconstructs the cluster's state and sends display updates to the UI. The UI adds a panel
//! that describes the file.

pub mod file;
mod matching;
mod incidents;
mod cluster;
mod replication;
pub mod without_facts;
mod causes;
pub mod recording;
mod missing_write;
mod frames;
pub mod worker;

pub mod panel;
pub mod timeline;
pub mod inspector;
