//! The interface through which the director controls the nodes of a demo.

use crate::keys::write::ChangeError;
use crate::request::Session;
use rumormill_api::demo::gossip::DemoStatus;
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use std::error::Error;

/// The nodes of a demo, by index, and the network between them. The driver implements it.
pub trait Machines {
    /// Returns the names of all nodes, including those that have stopped.
    fn names(&self) -> Vec<NodeId>;

    /// Returns the access to a node. A stopped node has none, or one whose calls fail.
    fn session(&self, index: usize) -> Option<impl Session + use<Self>>;

    /// Stops a node without a leave.
    fn crash(&mut self, index: usize) -> impl Future<Output = ()>;

    /// Starts a stopped node without data. It can reach the running node `seed`.
    fn restart(&mut self, index: usize, seed: usize) -> impl Future<Output = Result<(), DemoError>>;

    /// Splits the network after the [larger side](rumormill_api::demo::gossip::larger_side), or heals it.
    fn set_split(&mut self, is_split: bool);

    fn is_split(&self) -> bool;

    /// Passes the status to the nodes, which add it to their samples.
    fn publish(&mut self, status: DemoStatus);
}

/// The reason that an action failed.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("this needs two running nodes; restart a node, or start the demo with more nodes")]
    TooFewNodes,
    #[error("one side of the split has no running node; restart a node there")]
    EmptySide,
    #[error("{0} is not a node of this demo")]
    UnknownNode(NodeId),
    #[error("{0} is not running")]
    NotRunning(NodeId),
    #[error("{0} serves the dashboard, so it cannot crash; connect to another node first")]
    ConnectedNode(NodeId),
    #[error("failed to restart the node")]
    Restart(#[source] Box<dyn Error + Send + Sync>),
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Write(#[from] ChangeError),
}
