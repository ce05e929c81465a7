//! Connections to other nodes: addresses, name resolution, seed discovery and gossip links.

pub mod address;
pub(crate) mod resolver;
pub(crate) mod discovery;
pub mod link;
pub mod faults;
