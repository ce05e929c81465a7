//! A node for an application's own state.

mod error;
mod snapshot;
#[cfg(feature = "dashboard")]
mod recorder;
mod logic;
mod members;
mod handle;
pub(crate) mod endpoint;
#[cfg(feature = "dashboard")]
mod dashboard;
mod builder;
mod start;

pub use builder::ReplicaBuilder;
pub use error::{LeaveError, StartError, SyncError, WriteError};
pub use handle::{Changes, Replica};
pub use logic::SendState;
pub use members::MemberEvents;
pub use snapshot::InvalidSnapshot;
