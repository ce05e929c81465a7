//! The state machine that connects the engine with the features of a node.

mod loss_marker;
mod recovery;
mod state;
mod output;
mod drive;
mod holds;
mod reads;
mod readiness;
mod changes;
pub(crate) mod fleet;

pub use drive::{CheckReport, UncommittedChanges};
pub use loss_marker::LossMarker;
pub use output::Output;
pub use readiness::NotComplete;
pub use recovery::{Recovered, Savers};
pub use state::{Agent, AgentConfig};
