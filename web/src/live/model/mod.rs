//! The dashboard's model of a live cluster, and the data derived from it. These modules perform no I/O:
//! callers pass in the node's messages and the current time.

pub mod bundle;
pub mod changes;
pub mod draft;
pub mod events;
pub mod flash;
pub mod fleet;
pub mod gossip;
pub mod gossip_focus;
pub mod incident_log;
pub mod incidents;
pub mod inventory;
pub mod key_tree;
pub mod lab_copy;
pub mod labels;
pub mod link;
pub mod lost_writes;
mod lost_write_warnings;
pub mod members;
pub mod propagation;
pub mod queries;
pub mod rates;
pub mod recorded_incidents;
pub mod remedy;
pub mod replay;
pub mod replicas;
mod replica_comparison;
pub mod requests;
pub mod rollout_form;
pub mod rollouts;
pub mod sampled_nodes;
pub mod search;
pub mod services;
pub mod shortcuts;
pub mod state;
pub mod summary;
pub mod text_format;
pub mod timeline;
pub mod values;
pub mod write_route;
pub mod zones;

#[cfg(test)]
mod demo_tests;
#[cfg(test)]
mod gossip_tests;
