//! Configures and starts a node.

mod error;
mod name;
mod settings;
mod network;
mod storage;
mod process_key;
mod assemble;
mod start;
#[cfg(feature = "testing")]
pub(crate) mod simulated;

#[cfg(feature = "testing")]
pub(crate) use assemble::Environment;

pub use crate::observability::log::LogControl;
pub use error::StartError;
pub use settings::{
    DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG, HISTORY_BYTES_MAX, HISTORY_RETENTION, Node,
    NodeBuilder, RATE_LIMIT_USERS_MAX, STORE_BYTES_MAX,
};
