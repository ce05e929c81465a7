//! The delay before a failed step is repeated.

use rumormill_api::inventory::MachineCause;
use rumormill_core::{Duration, Instant};
use rumormill_rollout::consumer::{RETRY_DELAY_MAX, RETRY_DELAY_MIN};

#[derive(Debug, Clone, Default)]
pub(super) struct Backoff {
    /// `None` unless the latest run has failed.
    pub(super) cause: Option<MachineCause>,
    delay: Duration,
    retry_at: Instant,
}

impl Backoff {
    /// Records the result of a run.
    pub(super) fn record(&mut self, failure: Option<MachineCause>, now: Instant) {
        self.cause = failure;
        self.delay = match failure {
            Some(_) => (self.delay * 2).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX),
            None => Duration::ZERO,
        };
        self.retry_at = now + self.delay;
    }

    pub(super) fn skip(&mut self) {
        self.retry_at = Instant::ZERO;
    }

    pub(super) fn is_over(&self, now: Instant) -> bool {
        now >= self.retry_at
    }
}
