//! A cluster description that another section of the dashboard passes to the Lab, which loads it like a
//! preset.

use crate::protocol::TimedOperation;
use crate::setup::Setup;

/// A cluster for the Lab to simulate.
#[derive(Clone, Debug, PartialEq)]
pub struct Handoff {
    /// The cluster's name, as shown in the Lab's preset selector.
    pub name: String,
    pub setup: Setup,
    /// The operations to apply to the cluster, each with its time in microseconds from the start of the
    /// simulation.
    pub script: Vec<TimedOperation>,
    /// The simulated time at which playback starts, in microseconds.
    pub from_us: u64,
    /// If this simulation models a real cluster, a description of that cluster and of the model's limits. The
    /// simulation then opens paused. If `None`, playback starts immediately.
    pub model_description: Option<String>,
}
