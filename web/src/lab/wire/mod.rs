//! The data types exchanged between the UI and the worker.

pub mod operation;
pub mod frame;
pub mod diagnostics;
pub mod paths;
pub mod protocol;
pub mod recording_summary;
pub mod series;
pub mod setup;
