//! The state machine that connects the engine with the features of a node.

mod state;
mod output;
mod drive;
mod leaves;
mod holds;
mod reads;
mod readiness;
mod changes;

pub use drive::{CheckReport, UncommittedChanges};
pub use output::Output;
pub use readiness::NotComplete;
pub use state::{Agent, AgentConfig};
