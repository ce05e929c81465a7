//! The errors of requests that concern no single feature.

use rumormill_api::SyncView;
use rumormill_api::stopped::Stopped;
use rumormill_core::ForgetError;

/// An operation needs a complete store, and the node has not received its missing data within a few seconds.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error(
    "this operation needs {}, but the node is {}",
    if sync.refused { "a member of the cluster" } else { "a complete store" },
    sync.condition().statement()
)]
pub struct NotReady {
    /// The state and progress of the sync.
    pub sync: Box<SyncView>,
}

/// The reason that a write is not known to be on disk. The write has still been applied and is replicated.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FlushError {
    /// The node has no data directory.
    #[error("this node has no data directory; configure one to use durable writes")]
    NoDisk,
    /// Writing to disk failed for the given reason. A running node keeps retrying.
    #[error(
        "the write was applied and will be replicated, but is not on disk yet ({0}); the node keeps retrying"
    )]
    Refused(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from removing a member. The member list is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForgetNodeError {
    /// The member is unknown or is not down.
    #[error(transparent)]
    Refused(#[from] ForgetError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// A file in the data directory could not be replaced.
#[derive(Debug, thiserror::Error)]
#[error("failed to write {name}: {cause}")]
pub struct WriteFileError {
    pub(crate) name: String,
    pub(crate) cause: std::io::Error,
}
