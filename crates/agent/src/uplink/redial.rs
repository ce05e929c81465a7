//! Selects the next hub, and the time at which to dial it.

use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Instant};

const WINDOW_MIN: Duration = Duration::from_secs(1);

const WINDOW_MAX: Duration = Duration::from_secs(60);

/// How long a connection must last to end the backoff. Two machines with the same file would otherwise displace each other
/// every second.
const STABLE_TIME: Duration = Duration::from_secs(60);

/// Each delay is a random part of a window, which doubles after each round of failures.
#[derive(Debug)]
pub struct Redial {
    rng: Rng,
    hub_count: usize,
    hub: usize,
    window: Duration,
    /// The window that the latest hub has requested for the first dial after its failure.
    spread: Duration,
    failure_count: usize,
}

impl Redial {
    /// Starts with a random hub, which distributes the leaves.
    pub fn new(hub_count: usize, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let hub = rng.below(hub_count as u64) as usize;
        Self { rng, hub_count, hub, window: WINDOW_MIN, spread: Duration::ZERO, failure_count: 0 }
    }

    /// Returns the position of the hub that is in use, or that is dialled next.
    pub fn hub(&self) -> usize {
        self.hub
    }

    pub(super) fn hub_count(&self) -> usize {
        self.hub_count
    }

    pub fn set_spread(&mut self, seconds: u32) {
        self.spread = Duration::from_secs(seconds.into()).min(WINDOW_MAX);
    }

    /// Moves to the next hub, and returns the time of its dial. `lasted` is the duration of the failed connection.
    pub fn on_failure(&mut self, lasted: Duration, now: Instant) -> Instant {
        if lasted >= STABLE_TIME {
            self.window = WINDOW_MIN;
            self.failure_count = 0;
        }
        self.hub = (self.hub + 1) % self.hub_count;
        self.failure_count += 1;
        let is_round_over = self.failure_count.is_multiple_of(self.hub_count);
        // A dead hub in the list must not add a long delay to every round.
        let window = if is_round_over { self.window } else { WINDOW_MIN };
        if is_round_over {
            self.window = (self.window * 2).min(WINDOW_MAX);
        }
        let window = window.max(std::mem::take(&mut self.spread));
        now + Duration::from_micros(self.rng.below(window.as_micros()))
    }
}
