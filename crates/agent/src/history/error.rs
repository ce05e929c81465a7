//! The errors of history and rollback calls.

use crate::keys::write::ChangeError;
use rumormill_api::shell::shell_word;
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use rumormill_core::store::{InvalidKey, Kind};
use std::fmt;
use time::OffsetDateTime;

/// The reason that a history or rollback call failed. Unless stated otherwise, nothing was written.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum HistoryError {
    /// The node records no history.
    #[error(
        "this node records no history, because it is a leaf or `history_bytes_max` is 0; use another node"
    )]
    Disabled,
    /// The node does not have the requested version.
    #[error("{}", describe_missing_version(.key, .version.as_deref()))]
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
         `rumormill history` with the field `version`"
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
        "this node's history does not reach back to that time, usually because of the node's first start, an \
         upgrade, a power failure or `history_retention_ms`; {usable}"
    )]
    #[non_exhaustive]
    TooOld {
        /// The earliest usable time, in microseconds since the Unix epoch.
        since_us: u64,
        /// The nearest times that the node accepts.
        usable: UsableTimes,
    },
    /// The node was not running or not synced at the requested time, or its clock skipped that time.
    #[error(
        "this node has no record of that time, because it was down or starting, or its clock jumped; {usable}"
    )]
    #[non_exhaustive]
    Unrecorded {
        /// The nearest times that the node accepts.
        usable: UsableTimes,
    },
    /// The node's clock was set back, and has shown the requested time more than once.
    #[error("this node's clock was set back, so it has shown that time more than once; {usable}")]
    #[non_exhaustive]
    AmbiguousTime {
        /// The nearest times that the node accepts.
        usable: UsableTimes,
    },
    /// The version that a key had at the requested time has been evicted.
    #[error("this node has evicted the history of '{key}' for that time (see `history_bytes_max`); {usable}")]
    #[non_exhaustive]
    Gap {
        /// Such a key, or the common prefix of several.
        key: String,
        /// The nearest times that the node accepts.
        usable: UsableTimes,
    },
    /// At the requested time, the node was or may have been missing a write that was more than 5 s old.
    /// [`PrefixRollback::force`](rumormill_api::history::PrefixRollback::force) overrides this.
    #[error(
        "this node was behind at that time: it had not received a write from node '{writer}' that was more than 5 s \
         old or of unknown age (or the nodes' clocks differ by that much); {usable}; or pass the field `force` to restore what \
         this node returned at that time"
    )]
    #[non_exhaustive]
    Behind {
        /// The node that made the write.
        writer: NodeId,
        /// The nearest times that the node accepts.
        usable: UsableTimes,
    },
    /// No key can start with the prefix, or the prefix of a purge is empty.
    #[error("{reason}")]
    #[non_exhaustive]
    InvalidPrefix {
        /// The description of the problem.
        reason: String,
    },
    /// The purge is in effect and is being replicated, but it is not on this node's disk.
    #[error(
        "the purge was applied and will be replicated, but is not on this node's disk yet ({reason}); repeat it"
    )]
    #[non_exhaustive]
    PurgeNotSaved {
        /// The error of the disk.
        reason: String,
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
    /// The key is invalid, a write was rejected, or the node is not running. A rollback aborts rollouts before its
    /// first write, so they stay aborted.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// The rollback has no target, and the key's latest change is a repair that was committed in the last hour.
    #[error(
        "nothing was changed: the previous value of '{key}' was broken, and a rollout has repaired it; {}",
        describe_older_version(.key, .older_version.as_deref())
    )]
    #[non_exhaustive]
    Repaired {
        /// The key.
        key: String,
        /// The ID of the version that the repair replaced, if this node has it.
        older_version: Option<String>,
    },
    /// The rollback has no target, and the key's latest change is a rollout that ended without a commit in the last hour.
    #[error(
        "nothing was changed: the latest rollout of '{key}' ended without a commit, so the key still has its stable \
         value; {}",
        describe_older_version(.key, .older_version.as_deref())
    )]
    #[non_exhaustive]
    RolloutStopped {
        /// The key.
        key: String,
        /// ID of the version before the stable value, if this node knows it.
        older_version: Option<String>,
    },
    /// The key has or had a bundle, and all of its earlier bundles have the same files or were withdrawn by a rollback.
    #[error(
        "'{key}' has no earlier revision whose files differ and were not withdrawn; list the revisions with \
         `rumormill deploy history`"
    )]
    #[non_exhaustive]
    NoEarlierRevision {
        /// The key.
        key: String,
    },
    /// The key has or had a bundle, and this node may have missed a deployment or a rollback of it.
    #[error(
        "this node cannot know the previous revision of '{key}', because {reason}; use another node, or select a \
         revision from `rumormill deploy history` and pass it to `rumormill deploy rollback --to`"
    )]
    #[non_exhaustive]
    RevisionUnknown {
        /// The key.
        key: String,
        /// The description of the cause.
        reason: &'static str,
    },
    /// The previous bundle of the key was halted or stalled, so a rollback to it would not reach all machines.
    #[error(
        "nothing was changed: the preceding deployment was halted or stalled, so its revision {revision} \
         of '{key}' would not reach all machines; select a revision from `rumormill deploy history` and pass it \
         to `rumormill deploy rollback --to`"
    )]
    #[non_exhaustive]
    TargetStopped {
        /// The key.
        key: String,
        /// The revision of the previous bundle.
        revision: String,
    },
}

impl HistoryError {
    /// Returns the nearest times that the node accepts, if it has refused the time of a prefix rollback.
    pub fn usable_times(&self) -> Option<UsableTimes> {
        match self {
            Self::TooOld { usable, .. }
            | Self::Unrecorded { usable }
            | Self::AmbiguousTime { usable }
            | Self::Gap { usable, .. }
            | Self::Behind { usable, .. } => Some(*usable),
            _ => None,
        }
    }
}

/// The times nearest to a refused one at which the same rollback is accepted, in microseconds since the Unix epoch.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UsableTimes {
    /// The latest such time before the refused one.
    pub earlier_us: Option<u64>,
    /// The earliest such time after the refused one.
    pub later_us: Option<u64>,
}

impl fmt::Display for UsableTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.earlier_us.map(format_time), self.later_us.map(format_time)) {
            (Some(earlier), Some(later)) => {
                write!(
                    f,
                    "try another node, or the nearest usable time: the field `to_us` naming {earlier} or \
                     the field `to_us` naming {later}"
                )
            }
            (Some(time), None) | (None, Some(time)) => {
                write!(f, "try another node, or the nearest usable time: the field `to_us` naming {time}")
            }
            (None, None) => f.write_str("try another node"),
        }
    }
}

/// Formats a Unix time in RFC 3339 with a fixed width, so that timestamps sort as text.
#[doc(hidden)]
pub fn format_time(at_us: u64) -> String {
    let Ok(at) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(at_us) * 1_000) else {
        return at_us.to_string();
    };
    format!("{}T{:02}:{:02}:{:02}.{:06}Z", at.date(), at.hour(), at.minute(), at.second(), at.microsecond())
}

fn describe_missing_version(key: &str, version: Option<&str>) -> String {
    match version {
        None => {
            format!(
                "this node has no earlier value of '{key}': there was none, or it was missed, purged, evicted or has \
                 expired; list the versions with `rumormill history`"
            )
        }
        Some(id) => format!(
            "this node has no version {id} of '{key}'; use a VERSION from `rumormill history`, which differs from \
             the `version` that `rumormill get --json` shows"
        ),
    }
}

fn describe_older_version(key: &str, version: Option<&str>) -> String {
    let Some(version) = version else { return "this node does not know the previous value".to_owned() };
    format!(
        "to restore the previous value anyway, run `rumormill rollback {}`",
        command_arguments(key, version)
    )
}

/// Returns the arguments of a rollback of `key` to `version`, quoted for a shell.
pub(crate) fn command_arguments(key: &str, version: &str) -> String {
    let word = shell_word(key);
    if key.starts_with('-') { format!("--to {version} -- {word}") } else { format!("{word} --to {version}") }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_command_passes_the_key_as_one_argument() {
        for (key, arguments) in
            [("a/b", "a/b --to 1"), ("it's $x", r"'it'\''s $x' --to 1"), ("--all", "--to 1 -- --all")]
        {
            let text = describe_older_version(key, Some("1"));
            assert!(text.ends_with(&format!("`rumormill rollback {arguments}`")), "{text}");
        }
    }
}
