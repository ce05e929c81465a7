//! The errors of history and rollback calls.

use crate::handle::Stopped;
use crate::write::ChangeError;
use rumormill_core::store::{InvalidKey, Kind};

/// The reason that a history or rollback call failed. Unless stated otherwise, nothing was written.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum HistoryError {
    /// The node records no history.
    #[error("this node records no history, because `history_bytes_max` is 0; use another node")]
    Disabled,
    /// The node does not have the requested version.
    #[error("{}", describe_missing(.key, .version.as_deref()))]
    #[non_exhaustive]
    NoSuchVersion {
        /// The key.
        key: String,
        /// The requested version, or `None` for the previous one.
        version: Option<String>,
    },
    /// The version directly before the current one may be missing.
    #[error(
        "this node may have missed the previous version of '{key}'; select a version from `rumormill history`, or use \
         another node"
    )]
    #[non_exhaustive]
    PreviousUnknown {
        /// The key.
        key: String,
    },
    /// The value before the current one had a TTL, so it was not recorded.
    #[error(
        "the previous value of '{key}' had a TTL and was not recorded; select an earlier version from \
         `rumormill history` with --to"
    )]
    #[non_exhaustive]
    PreviousHadTtl {
        /// The key.
        key: String,
    },
    /// The key is a counter, a set or a multi-value register.
    #[error("cannot roll back '{key}': it is a {kind}, and a {kind} has no history")]
    #[non_exhaustive]
    NotRegister {
        /// The key.
        key: String,
        /// The key's kind.
        kind: Kind,
    },
    /// The history does not reach back to the requested time.
    #[error(
        "this node's history is incomplete before {since_us} (Unix time in microseconds), usually because of the \
         node's first start, a crash or eviction; choose a later time, or roll back single keys"
    )]
    #[non_exhaustive]
    TooOld {
        /// The earliest possible time, in microseconds since the Unix epoch.
        since_us: u64,
    },
    /// The version that a key had at the requested time may be missing.
    #[error(
        "this node's history of '{key}' has a gap at that time, because the node missed writes or evicted versions \
         (see `history_bytes_max`); choose another time or a narrower prefix, or try the node that made the writes"
    )]
    #[non_exhaustive]
    Gap {
        /// The first such key.
        key: String,
    },
    /// The node is known to be missing data.
    #[error("this node is missing data, so it cannot know which keys existed; use another node")]
    NotSynced,
    /// The rollback would make other changes than its dry run reported.
    #[error("keys have changed since the dry run; review the changes again")]
    PlanChanged,
    /// A write failed after others had succeeded. Repeating the rollback makes the remaining changes.
    #[error("the rollback stopped after {written} of {total} changes: {source}")]
    #[non_exhaustive]
    Interrupted {
        /// Number of changes that were made.
        written: usize,
        /// Number of planned changes.
        total: usize,
        /// The error of the next write.
        source: ChangeError,
    },
    /// The key is invalid, a write was rejected, or the node is not running.
    #[error(transparent)]
    Change(#[from] ChangeError),
}

fn describe_missing(key: &str, version: Option<&str>) -> String {
    match version {
        None => {
            format!(
                "this node has no earlier value of '{key}': there was none, or it was missed, evicted or has expired; \
                 list the versions with `rumormill history`"
            )
        }
        Some(id) => format!(
            "this node has no version {id} of '{key}'; use a VERSION from `rumormill history`, which differs from \
             the `version` that `rumormill get --json` shows"
        ),
    }
}

impl From<Stopped> for HistoryError {
    fn from(error: Stopped) -> Self {
        Self::Change(error.into())
    }
}

impl From<InvalidKey> for HistoryError {
    fn from(error: InvalidKey) -> Self {
        Self::Change(error.into())
    }
}
