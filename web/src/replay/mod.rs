//! Replay: a recording as the source of the viewer.

mod state;
mod keys;
mod panel;
pub mod component;
mod render;

pub use component::{Replay, ReplayProps};
