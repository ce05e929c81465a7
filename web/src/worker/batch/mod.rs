//! Runs many simulations in Web Workers, for Experiments and for the simulator's sweep.

pub mod queue;
pub mod band;
pub mod workers;

pub use band::Band;
pub use queue::Queue;
pub use workers::{WorkerEvent, Workers};
