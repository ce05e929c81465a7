//! What another place hands to the Lab to be simulated: a setup, what is done in it, and where it comes from.
//! Only data; the Lab takes it as it takes a preset.

use crate::lab::wire::protocol::Operation;
use crate::lab::wire::setup::Setup;

/// A cluster to be simulated that is like one elsewhere.
#[derive(Clone, Debug, PartialEq)]
pub struct Handover {
    /// What it is called in the list of presets.
    pub name: String,
    pub setup: Setup,
    /// What is done when, in microseconds from the start.
    pub script: Vec<(u64, Operation)>,
    /// From when on there is something to see.
    pub from_us: u64,
    /// Of what it is a model, and what is left out; none for what is no model. That is played at once.
    pub model_of: Option<String>,
}
