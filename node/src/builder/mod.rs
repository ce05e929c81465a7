//! Configures and starts a node.

mod error;
mod name;
mod settings;
mod network;
mod storage;
mod start;

pub use crate::observability::log::LogControl;
pub use error::StartError;
pub use settings::{
    DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG, HISTORY_BYTES_MAX, HISTORY_RETENTION, Node,
    NodeBuilder, STORE_BYTES_MAX,
};
