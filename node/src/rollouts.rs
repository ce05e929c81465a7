//! Staged rollouts: a value reaches the nodes of a service in waves, and is written to its key only after all of them
//! have run it successfully.
//!
//! [`NodeHandle::start_rollout`](crate::NodeHandle::start_rollout) starts a rollout, which then needs neither the caller
//! nor this node. Reads return the stable value until the commit. Only *consumers*, such as
//! `rumormill render --staged`, receive the new value earlier.

pub use rumormill_agent::fleet::RolloutError;
pub use rumormill_api::rollouts::{
    AbortedRollouts, FailureView, Obstacle, ParticipantState, ParticipantView, RevokedRollouts, RolloutList,
    RolloutRequest, RolloutStart, RolloutState, RolloutView, RolloutWarning,
};
