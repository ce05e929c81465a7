//! The reasons why the simulator rejects an action.

use crate::scenario::ScenarioError;
use rumormill_core::InvalidMetadata;
use rumormill_core::store::WriteError;

/// The error returned when an action cannot be applied. The action has no effect.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ActError {
    /// The action is invalid for this cluster.
    #[error(transparent)]
    Invalid(#[from] ScenarioError),
    /// The node is not running.
    #[error("node {0} is not running; restart it first")]
    NotUp(u32),
    /// The node is already running.
    #[error("node {0} is already running; crash it first")]
    Up(u32),
    /// The node is already leaving.
    #[error("node {0} is already leaving")]
    Leaving(u32),
    /// The node's process is paused.
    #[error("node {0} is paused: resume it first")]
    Paused(u32),
    /// The node's process is not paused.
    #[error("node {0} is not paused: there is nothing to resume")]
    NotPaused(u32),
    /// A power cut requires simulated disks, which this run does not have.
    #[error("disks are not simulated in this run: start from a scenario that contains a power cut")]
    NoDisks,
    /// The frame to drop is not in flight, or is already lost.
    #[error("cannot drop message {0}: it has already arrived or been lost")]
    #[doc(alias = "NotInFlight")]
    NotUnderWay(u64),
    /// The frame to drop is a handshake, which cannot be lost.
    #[error("cannot drop message {0}: handshakes are never lost")]
    #[doc(alias = "handshake")]
    Greeting(u64),
    /// The service cannot be published, because the node has reached its limit for services.
    #[error(transparent)]
    Service(#[from] InvalidMetadata),
    /// The service to withdraw does not exist.
    #[error("node {1} has no service '{0}': publish it first")]
    NoSuchService(String, u32),
    /// The rollout step is not possible in the current state.
    #[error("{0}")]
    Rollout(&'static str),
    /// The store rejected the write.
    #[error(transparent)]
    Write(#[from] WriteError),
}
