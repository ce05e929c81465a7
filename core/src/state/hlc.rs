//! The hybrid logical clock that orders concurrent writes to registers (Kulkarni et al., "Logical Physical
//! Clocks", 2014).
//!
//! A timestamp stays close to the wall clock, and is later than the timestamps that the writing node had
//! already accepted from its peers. The caller supplies the current time.

use crate::time::{Duration, Instant};
use core::fmt;
use serde::{Deserialize, Serialize};

/// Maximum amount by which a received timestamp may be ahead of the wall clock and still advance the local
/// hybrid logical clock.
///
/// One minute separates normal skew from misconfiguration: synchronised clocks agree to within a second,
/// whereas misconfigured clocks are often wrong by minutes or hours.
pub const AHEAD_MAX: Duration = Duration::from_secs(60);

/// A hybrid logical clock timestamp, in microseconds since the Unix epoch.
///
/// If the wall clock has not advanced past the previous timestamp, the next timestamp is one microsecond
/// later. There is no separate logical counter, so a timestamp is a single number that fits in the 53 bits of
/// a JSON number until the year 2255.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Hlc(pub u64);

impl fmt::Debug for Hlc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "hlc {}", self.0)
    }
}

impl Hlc {
    /// Advances the clock and returns the timestamp for a local write at `now`.
    ///
    /// If this clock is more than [`AHEAD_MAX`] ahead of `now`, the wall clock must have been set back, and
    /// this clock restarts at `now`. A state must therefore use timestamps only to order concurrent writes, as
    /// [`Text`](crate::Text) does. A write must supersede the writes that its node has seen, even those with later timestamps.
    pub fn tick(&mut self, now: Instant) -> Self {
        let is_believable = self.0 <= (now + AHEAD_MAX).as_micros();
        self.0 = if is_believable { now.as_micros().max(self.0.saturating_add(1)) } else { now.as_micros() };
        *self
    }

    /// Advances the clock to the received timestamp `seen`, so that the next local timestamp is later.
    ///
    /// Returns `false` and does nothing if `seen` is more than [`AHEAD_MAX`] ahead of `now`. This keeps one
    /// wrong clock from affecting all other nodes.
    #[must_use]
    pub fn observe(&mut self, seen: Self, now: Instant) -> bool {
        let believable = seen.0 <= (now + AHEAD_MAX).as_micros();
        if believable {
            self.0 = self.0.max(seen.0);
        }
        believable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_increase_when_time_stalls_or_a_peer_is_ahead() {
        let mut clock = Hlc::default();
        let now = Instant::from_micros(100);
        assert_eq!(clock.tick(now), Hlc(100));
        assert_eq!(clock.tick(now), Hlc(101));
        assert!(clock.observe(Hlc(500), now));
        assert_eq!(clock.tick(now), Hlc(501));
        assert_eq!(clock.tick(Instant::from_micros(9_000)), Hlc(9_000));
        let far = Hlc((now + AHEAD_MAX).as_micros() + 1);
        assert!(!clock.observe(far, now));
        assert_eq!(clock.tick(Instant::from_micros(9_100)), Hlc(9_100));
        let later = Instant::from_micros(9_100) + AHEAD_MAX * 2;
        clock.tick(later);
        assert_eq!(clock.tick(Instant::from_micros(9_200)), Hlc(9_200), "the wall clock was set back");
    }
}
