//! The work that runs in Web Workers: one simulation, one recording, or a batch of simulations. It is
//! independent of the UI.

mod reporting;
pub mod recording;
pub mod simulation;
pub mod batch;
