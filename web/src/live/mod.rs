//! Live, the section of the dashboard that shows a running cluster through one of its nodes (the connected
//! node).
//!
//! `dial` decides how to connect, `model` holds the known state, and `session` joins the two. `component` owns
//! the session and builds a `screen` for each render, from which `layout`, `tabs`, `shop`, `gossip`, `panel` and `graph` render
//! the page. `member` runs the tab itself as a member.

pub mod dial;
mod gossip;
mod graph;
pub mod member;
pub mod model;
mod panel;
mod shop;
mod tabs;

mod actions;
mod simulated;
mod api;
mod component;
mod csv;
mod failover;
mod layout;
mod msg;
mod screen;
mod session;
mod sharing;

pub use component::{Live, LiveProps};
pub use model::link::Link;

#[cfg(test)]
mod fixtures;
pub use simulated::demo_address;
