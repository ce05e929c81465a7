//! The handle to a running node, with the methods for reading, membership, settings and lifecycle.
//!
//! The handle forwards each call to the driver task. The methods that write to the store are in `write`.

mod node_handle;
mod reads;
mod membership;
mod settings;
mod lifecycle;
#[cfg(test)]
mod tests;

pub use crate::runtime::stopped::Stopped;
pub use membership::{ForgetNodeError, JoinError};
pub use node_handle::NodeHandle;
pub use reads::ReadError;
pub use settings::{LogError, TuneError};

pub(crate) use node_handle::{ENTRIES_PER_CALL, NodeShared};
