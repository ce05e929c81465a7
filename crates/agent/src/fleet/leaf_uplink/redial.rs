//! Selects the next hub, and the time at which to dial it.

use rumormill_core::engine::redials_without_backoff;
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Instant};

const WINDOW_MIN: Duration = Duration::from_secs(1);

const WINDOW_MAX: Duration = Duration::from_secs(60);

/// How long a connection that the hub refuses must have lasted to end the backoff. Two machines with the same file would
/// otherwise displace each other every second.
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
    /// When the latest working connection ended, unless a hub has refused the leaf since.
    lost_at: Option<Instant>,
}

impl Redial {
    /// Starts with a random hub, which distributes the leaves.
    pub fn new(hub_count: usize, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let hub = rng.below(hub_count as u64) as usize;
        Self {
            rng,
            hub_count,
            hub,
            window: WINDOW_MIN,
            spread: Duration::ZERO,
            failure_count: 0,
            lost_at: None,
        }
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

    /// Records that a working connection has ended without a refusal.
    pub(super) fn on_lost(&mut self, now: Instant) {
        self.lost_at = Some(now);
    }

    pub(super) fn on_refused(&mut self) {
        self.lost_at = None;
    }

    /// Returns `true` if a failure at this time starts no backoff.
    pub(super) fn has_just_lost_hub(&self, now: Instant) -> bool {
        redials_without_backoff(false, self.lost_at.map(|at| now.since(at)))
    }

    /// Moves to the next hub, and returns the time of its dial. `lasted` is the duration of the failed connection.
    pub fn on_failure(&mut self, lasted: Duration, now: Instant) -> Instant {
        if lasted >= STABLE_TIME || self.has_just_lost_hub(now) {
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the longest delay after many short connections, at whose ends `on_end` is called.
    fn longest_delay(on_end: fn(&mut Redial, Instant)) -> Duration {
        let mut redial = Redial::new(1, 1);
        let mut now = Instant::ZERO;
        let mut longest = Duration::ZERO;
        let lasted = Duration::from_secs(3);
        redial.on_lost(now);
        for _ in 0..30 {
            let ended_at = now + lasted;
            on_end(&mut redial, ended_at);
            now = redial.on_failure(lasted, ended_at);
            longest = longest.max(now.since(ended_at));
        }
        longest
    }

    #[test]
    fn only_refusals_and_failed_dials_start_a_backoff() {
        assert!(longest_delay(Redial::on_lost) <= WINDOW_MIN);
        assert!(longest_delay(|redial, _| redial.on_refused()) > WINDOW_MAX / 2);
        assert!(longest_delay(|_, _| {}) > WINDOW_MAX / 2);
    }
}
