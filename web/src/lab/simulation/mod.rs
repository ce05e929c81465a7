//! The Lab's worker: runs the simulated cluster, seeks within it and answers queries. It is independent of
//! the UI.

pub mod look;
pub mod look_views;
pub mod record;
pub mod run;
pub mod timeline;
pub mod why;
pub mod worker;
