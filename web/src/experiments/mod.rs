//! Experiments: runs an [experiment of the simulator](rumormill_sim::experiment) in the background, and charts the result.
//!
//! `model` turns a form or a link into a study, and its runs into figures and sentences. The other modules render them.

pub mod model;
mod chart;
mod grid;
mod table;
mod controls;
mod component;

pub use component::{Experiments, ExperimentsProps};
