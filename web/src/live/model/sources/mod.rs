//! The data that Live collects from the nodes, and the schedules of its requests. All tabs read it through `state`.

pub mod events;
pub mod flash;
pub mod gossip;
pub mod incident_log;
pub mod incidents;
pub mod inventory;
pub mod key_history;
pub mod lost_writes;
pub mod propagation;
pub mod queries;
pub mod rates;
pub mod reading;
pub mod replay;
pub mod replicas;
pub mod requests;
pub mod rollouts;
pub mod write_route;
