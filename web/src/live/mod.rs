//! Live, the section of the dashboard that shows a running cluster through one of its nodes (the
//! observed node).
//!
//! The directories are layered, and each uses only those before it: `dial` (connecting to a node), `model`
//! (the known state), `picture` (the cluster diagram) and `panel`. `session` combines the first two, and
//! supplies the diagram and the panels with data. The remaining files connect all these parts.

pub mod dial;
pub mod model;
mod picture;
pub(crate) mod panel;

mod course;
mod layout;
pub mod member;
mod msg;
mod observed;
mod component;
mod component_actions;
mod session;
mod sharing;
mod time_bar;

pub use component::{Live, LiveProps};
pub use dial::pass;
pub use model::link::Link;

#[cfg(test)]
mod fixtures;
