//! Background simulation runs: planning, scheduling on workers, statistics and the seed sweep.

pub mod plan;
pub mod outcome;
pub mod queue;
pub mod band;
pub mod workers;
pub mod sweep;

pub use band::Band;
pub use plan::Plan;
pub use queue::Queue;
pub use sweep::{Sweep, SweepProps};
pub use workers::{WorkerEvent, Workers};
