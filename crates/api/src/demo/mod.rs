//! The parts of the demos that native and simulated nodes share. This module and its routes are internal, and can change
//! in any version.

mod views;
mod actions;
mod messages;
pub mod gossip;
pub mod shop;
pub mod stage;

pub use actions::Action;
pub use messages::{DOMAIN, FIRST_HOST, PageMessage, ServerEvent};
pub use views::{ActionView, DemoKind, DemoView, Endpoints, TAG};
