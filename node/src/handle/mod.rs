//! The handle to a running node. It forwards each call to the driver task.

mod key_locks;
mod node_handle;
mod session;
mod startup;
mod reads;
mod writes;
pub(crate) mod acks;
mod history;
mod rollouts;
pub(crate) mod consumers;
mod services;
mod revocation;
mod membership;
pub(crate) mod leaves;
mod settings;
mod lifecycle;
#[cfg(test)]
mod tests;

pub use membership::JoinError;
pub use node_handle::NodeHandle;
pub use reads::ReadError;
pub use rumormill_agent::ForgetNodeError;
pub use rumormill_api::stopped::Stopped;
pub use settings::{LogError, TuneError};
pub use startup::ClusterKeyError;

pub(crate) use lifecycle::{LeaveOutcome, ShutdownGuard};
pub(crate) use membership::MemberRequestError;
pub(crate) use node_handle::{DemoKnowledge, NodeShared};
pub(crate) use rumormill_agent::request::ENTRIES_PER_CALL;
