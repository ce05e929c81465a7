//! The Lab's worker: runs the simulated cluster, seeks within it and answers queries. It is independent of
//! the UI.

pub mod frames;
pub mod view_data;
pub mod record;
pub mod run;
pub mod timeline;
pub mod missing_write;
pub mod worker;
mod facts;
mod service_log;
