//! A shutdown that reports whether the node's data reached the disk.

use crate::handle::NodeHandle;
use crate::runtime::disk::{CommitHandle, FlushError};

impl NodeHandle {
    /// Stops the node like [`NodeHandle::shutdown`], and reports whether its latest changes were saved. Always succeeds
    /// for a node without a data directory.
    ///
    /// # Errors
    /// Returns [`FlushError::Refused`] if the last write to disk failed, and [`FlushError::Stopped`] if the node stopped
    /// before it could write. The node is stopped in either case.
    pub async fn shutdown_checked(&self) -> Result<(), FlushError> {
        self.shutdown().await;
        self.0.disk.as_ref().map_or(Ok(()), CommitHandle::final_commit_result)
    }
}
