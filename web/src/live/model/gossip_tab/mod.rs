//! The content of the Gossip tab.

pub mod gossip_focus;
#[cfg(test)]
mod gossip_tests;
pub mod sampled_nodes;
