//! Configures and starts a node.

mod error;
mod settings;
mod network;
mod storage;
mod assemble;
mod start;
#[cfg(feature = "testing")]
pub(crate) mod simulated;
#[cfg(test)]
mod discovery_tests;

pub use crate::observability::log::LogControl;
pub use error::StartError;
pub use rumormill_replica::start::{DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG};
pub use settings::{
    HISTORY_BYTES_MAX, HISTORY_RETENTION, Node, NodeBuilder, RATE_LIMIT_USERS_MAX, STORE_BYTES_MAX,
};
