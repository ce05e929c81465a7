//! The reasons that a typed value cannot be read or written.

use rumormill_agent::keys::write::ChangeError;
use rumormill_api::stopped::Stopped;
use rumormill_core::merge::MergeError;
use rumormill_core::store::{InvalidKey, Key};

/// An error from reading, watching or writing a typed value. The store is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum ValueError {
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] InvalidKey),
    /// The value cannot be serialised as JSON.
    #[error("failed to serialise the value for '{key}': {reason}")]
    #[non_exhaustive]
    Serialize {
        /// The key.
        key: Key,
        /// The serialiser's message.
        reason: String,
    },
    /// The stored value is not of the requested type.
    #[error("failed to deserialise the value of '{key}': {reason}; write a valid value, or delete the key")]
    #[non_exhaustive]
    Deserialize {
        /// The key.
        key: Key,
        /// The deserialiser's message.
        reason: String,
    },
    /// A [`Shared`](crate::Shared) value cannot be read or updated.
    #[error("failed to merge '{key}': {cause}")]
    #[non_exhaustive]
    Merge {
        /// The key.
        key: Key,
        /// The cause.
        cause: MergeError,
    },
    /// The type's deserialiser or merge function panicked in a watch. The panic message is on standard error.
    #[error("the application's code panicked while it read the value of '{key}'")]
    #[non_exhaustive]
    Panicked {
        /// The key.
        key: Key,
    },
    /// The node rejected the write, for example because the value is too large or the store is full.
    #[error(transparent)]
    Rejected(ChangeError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl From<ChangeError> for ValueError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Key(error) => Self::Key(error),
            ChangeError::Stopped(error) => Self::Stopped(error),
            error => Self::Rejected(error),
        }
    }
}
