//! The data types exchanged between the Lab's UI and the web worker that runs the simulation.

pub mod operation;
pub mod frame;
pub mod diagnostics;
pub mod paths;
pub mod protocol;
pub mod recording_summary;
pub mod series;
pub mod setup;
