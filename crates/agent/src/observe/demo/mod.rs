//! The experiments and faults of the Gossip tab, on a demo whose nodes all run in one program.
//!
//! `plan` lists the steps of each experiment, and [`Director`] performs them. The native demos and the one in the browser
//! implement [`Machines`]. The dashboard only starts an experiment, so the settings are restored even if it is closed.

mod machines;
mod overrides;
mod plan;
mod director;

pub use director::Director;
pub use machines::{DemoError, Machines};
