//! The times on which the start of a trial depends, and its turn.

use super::journal::Change;
use super::verdict::RECOVERY_TIME;
use crate::fleet::deploy::roles::Pool;
use rumormill_core::{Duration, Instant};

#[derive(Debug)]
pub(super) struct Schedule {
    /// The start of the spread: when the bundle arrived, or lost its limit on failures.
    pub(super) target_since: Instant,
    /// When the data first differed from that of the good release. Further changes do not postpone its trial.
    pub(super) data_since: Instant,
    /// When the latest trial failed, or the process started.
    pub(super) failed_at: Instant,
    pub(super) turn: Option<Turn>,
}

#[derive(Debug, Clone)]
pub(super) struct Turn {
    pub(super) change: Change,
    /// Whether the trial has started. Until then, the consumer waits for the turn or for the node's tests.
    pub(super) is_in_use: bool,
    /// The pool in which the machine claims a place, if it needs one. It stays the same if the service's health changes meanwhile.
    pub(super) pool: Pool,
    /// Whether the trial must end with a new connection to a seed or hub, even if none works before it.
    pub(super) needs_uplink: bool,
    /// Whether the tests of connections allow the trial. Only then does a retry ask for its admission.
    pub(super) is_tested: bool,
}

impl Schedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { target_since: now, data_since: now, failed_at: now, turn: None }
    }
}

impl Turn {
    pub(super) fn limit(&self) -> Duration {
        self.change.bundle.trial_limit() + RECOVERY_TIME
    }

    /// Returns `true` if the trial waits for a test of the node, and can be halted.
    pub(super) fn needs_catch_up(&self) -> bool {
        !self.is_in_use && self.change.data.is_none() && self.change.bundle.options.max_failures.is_some()
    }
}
