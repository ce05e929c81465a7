//! The parts of the log that only a whole node has.

use rumormill_agent::cluster::misconfiguration::Misconfiguration;
use rumormill_core::NodeId;
use rumormill_replica::log::warn_once;
use std::fmt;

/// Controls the process's log filter at runtime, for
/// [`NodeHandle::set_log_filter`](crate::NodeHandle::set_log_filter) and `PATCH /api/v1/config`.
pub trait LogControl: fmt::Debug + Send + Sync {
    /// Returns the current filter.
    fn filter(&self) -> String;

    /// Returns the number of lines that were dropped because the log's reader was too slow or the write
    /// failed.
    fn dropped(&self) -> u64;

    /// Replaces the filter.
    ///
    /// # Errors
    /// Returns a description of the valid syntax if `filter` is invalid. The current filter is then kept.
    fn set_filter(&self, filter: &str) -> Result<(), String>;
}

pub(crate) fn misconfigured(node: &NodeId, misconfiguration: &Misconfiguration) {
    warn_once!("misconfigured", format_args!("{node} {misconfiguration}"), %node, "{misconfiguration}");
}
