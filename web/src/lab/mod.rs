//! The Lab: a cluster simulated in the browser tab. It is a source of the viewer, to which it adds settings,
//! faults, branches and links.

pub mod link;
pub mod scenario_file;
mod config_file;
pub mod model;
pub mod panel;

mod render;
pub mod component;
mod pointer;
mod reload;
pub mod share_state;
mod sharing;

pub use component::{Lab, LabProps};
