//! Data that another section passes to the Lab, which loads it like a preset.

use crate::lab::wire::protocol::Operation;
use crate::lab::wire::setup::Setup;

/// A cluster for the Lab to simulate.
#[derive(Clone, Debug, PartialEq)]
pub struct Handoff {
    /// The name shown in the preset list.
    pub name: String,
    pub setup: Setup,
    /// Operations and their times, in microseconds from the start.
    pub script: Vec<(u64, Operation)>,
    /// The time at which playback starts.
    pub from_us: u64,
    /// Describes the modelled cluster and the model's limits. If `None`, playback starts immediately.
    pub model_of: Option<String>,
}
