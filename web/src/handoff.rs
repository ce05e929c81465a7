//! The data that other sections of the dashboard pass to the Lab.

use crate::bridge::{EncodedInput, REQUEST, Request};
use crate::protocol::TimedOperation;
use crate::setup::Setup;
use serde::{Deserialize, Serialize};
use std::rc::Rc;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LabInput {
    /// A cluster to simulate.
    Cluster(Rc<Handoff>),
    /// The URL query that encodes a saved simulation, as read from its scenario file.
    Run(String),
}

impl LabInput {
    /// Navigates to the Lab, which opens this input.
    pub fn open(&self) {
        let bytes = postcard::to_vec(self).expect("serialising to memory cannot fail");
        REQUEST.set(&Request::OpenInLab(bytes));
    }
}

/// An input with a number that distinguishes it from an equal, earlier input.
#[derive(Clone, Debug, PartialEq)]
pub struct NumberedInput {
    pub sequence: u32,
    pub input: LabInput,
}

impl NumberedInput {
    pub fn decode(encoded: &EncodedInput) -> Option<Self> {
        Some(Self { sequence: encoded.sequence, input: postcard::from_bytes(&encoded.bytes).ok()? })
    }
}

/// A cluster for the Lab to simulate, which it loads like a preset.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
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
    /// If this is a run of an experiment, the measure and the value that it gave.
    pub result: Option<String>,
}
