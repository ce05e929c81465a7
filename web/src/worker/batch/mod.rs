//! Runs many simulations with different random seeds in Web Workers, and computes statistics over their
//! results.

pub mod plan;
pub mod outcome;
pub mod queue;
pub mod band;
pub mod workers;

pub use band::Band;
pub use plan::Plan;
pub use queue::Queue;
pub use workers::{WorkerEvent, Workers};
