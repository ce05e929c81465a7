//! Connections to other nodes: addresses, name resolution, seed discovery and gossip links.

pub mod address;
pub mod resolver;
pub(crate) mod discovery;
pub mod link;
pub mod faults;
