//! The HTTP server on a node's port, without its routes: connections, authentication, and the WebSockets of peers and dashboards.

pub mod problem;
pub mod headers;
pub mod quota;
pub mod remote;
pub mod auth;
pub mod server;
pub mod upgrade;
pub mod gossip;
#[cfg(feature = "observers")]
mod content_type;
#[cfg(feature = "observers")]
pub mod fragments;
#[cfg(feature = "observers")]
pub mod page;
#[cfg(feature = "observers")]
pub mod observer;
