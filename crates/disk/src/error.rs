//! The errors of opening a node's data and of committing to it.

use crate::file::{Failure, Owner};
use std::io;

/// The reason that a node's data could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the data open.
    #[error(
        "the data directory is in use by another process; stop that process, or choose another directory"
    )]
    InUse,
    /// The file has an unsupported format version.
    #[error(
        "the data was written by another version (format {0}); run that version, or move the data away so that \
         the node fetches its state from its peers"
    )]
    Format(u32),
    /// The data belongs to another node or cluster. [`Disk::adopt`](crate::Disk::adopt) opens it nevertheless.
    #[error(
        "the data belongs to node '{node}' of cluster '{cluster}'; start with these names, or choose another \
         data directory"
    )]
    Foreign {
        /// The cluster name stored in the file.
        cluster: String,
        /// The node name stored in the file.
        node: String,
    },
    /// An I/O operation failed.
    #[error("failed to access the data: {0}")]
    Refused(String),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{AlreadyExists, NotADirectory, PermissionDenied, ReadOnlyFilesystem};
        let advice = match error.kind() {
            AlreadyExists | NotADirectory => "; the path is not a directory, so choose another one",
            PermissionDenied | ReadOnlyFilesystem => {
                "; give this user write permission, or choose another directory"
            }
            _ => "",
        };
        Self::Refused(format!("{error}{advice}"))
    }
}

impl From<Failure> for OpenError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Damaged(why) | Failure::Refused(why) => Self::Refused(why),
            Failure::InUse => Self::InUse,
            Failure::Format(format) => Self::Format(format),
            Failure::Foreign(Owner { cluster, node }) => Self::Foreign { cluster, node },
        }
    }
}

/// The reason that a commit failed.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// An I/O operation failed. The changes are kept and become part of the next commit.
    #[error("{0}")]
    Refused(String),
    /// The file was damaged or removed. The next commit must contain the whole store; see
    /// [`Store::forget_saved`](rumormill_core::Store::forget_saved).
    #[error("the state file was lost and will be rewritten: {0}")]
    Lost(QuarantinedFile),
    /// A sync of the state file has failed, so the disk may lack any part of it that was being written. As after [`Lost`](Self::Lost),
    /// the next commit must contain the whole store. It writes a new file, and the old one remains until that is synced.
    #[error("a sync of the state file has failed, so a new file will replace it")]
    Unsynced,
}

/// A damaged file that was quarantined: renamed, so that the node can start a new file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}; quarantined as {name}")]
pub struct QuarantinedFile {
    /// The file's new name.
    pub name: String,
    /// A description of the damage.
    pub why: String,
}
