//! The Lab: a cluster simulated in the browser tab. Its layers, lowest first, are the worker protocol, the
//! simulation, the UI model, the drawing code and the panels. The components in this module connect them.

pub mod link;
pub mod scenario_file;
mod csv;
pub mod model;
pub mod picture;
pub mod panel;

mod render;
pub mod component;
mod pointer;
pub mod share_state;
mod sharing;
mod frame_loop;

pub use component::{Lab, LabInput, LabProps};
