//! The Live place: a window on a real cluster, through one of its nodes. Each room uses only those above it: how the page comes
//! to a node, what it knows, the pictures, the panels. Pictures and panels see the session, which joins the first two; the other
//! files here join them all.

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
