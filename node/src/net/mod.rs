//! Connections to other nodes: addresses, name resolution and gossip links.

pub mod address;
pub mod resolver;
pub mod link;
pub mod faults;
