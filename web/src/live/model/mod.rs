//! The dashboard's model of a live cluster, and the data derived from it. These modules perform no I/O:
//! callers pass in the node's messages and the current time.

pub mod sources;
pub mod keys_tab;
pub mod nodes_tab;
pub mod overview_tab;
pub mod gossip_tab;
pub mod bundle;
pub mod labels;
pub mod link;
pub mod search;
pub mod services;
pub mod shortcuts;
pub mod state;
pub mod values;

#[cfg(test)]
mod demo_tests;
