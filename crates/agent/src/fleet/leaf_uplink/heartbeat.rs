//! Selects the interval between the messages of an idle leaf, so that it stays below the idle timeouts of proxies and routers.

use crate::fleet::leaf_hub::protocol::HEARTBEAT_INTERVAL;
use rumormill_core::{Duration, Instant};

/// A hub throttles a leaf that reports much more often.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// How long a shortened interval applies. A wrong diagnosis must not increase the traffic on a metered link permanently.
const SHORTENED_FOR: Duration = Duration::from_secs(24 * 3_600);

#[derive(Debug)]
pub(crate) struct Heartbeat {
    configured: Duration,
    pub(super) interval: Duration,
    shortened_until: Instant,
    received_at: Instant,
    /// The silence after which the previous connection ended, unless the present one has survived a longer one.
    suspected_timeout: Option<Duration>,
}

impl Heartbeat {
    /// Uses the default if `interval` is zero.
    pub(crate) fn new(interval: Duration) -> Self {
        let interval = if interval.is_zero() { HEARTBEAT_INTERVAL } else { interval.max(INTERVAL_MIN) };
        Self {
            configured: interval,
            interval,
            shortened_until: Instant::ZERO,
            received_at: Instant::ZERO,
            suspected_timeout: None,
        }
    }

    pub(super) fn on_connected(&mut self, now: Instant) {
        self.received_at = now;
    }

    pub(super) fn on_received(&mut self, now: Instant) {
        let silence = now.since(self.received_at);
        self.suspected_timeout.take_if(|timeout| silence > *timeout);
        self.received_at = now;
        if now >= self.shortened_until {
            self.interval = self.configured;
        }
    }

    /// Handles the loss of a working connection. Returns `true` if that has shortened the interval.
    pub(super) fn on_lost(&mut self, now: Instant) -> bool {
        // If a router drops a connection silently, the leaf notices that only after its next heartbeat.
        let silence = now.since(self.received_at).min(self.interval);
        let Some(previous) = self.suspected_timeout.replace(silence) else { return false };
        // A timeout recurs after the same silence, unlike the restart of a hub.
        let timeout = silence.min(previous);
        let is_recurring = silence.max(previous) <= timeout * 5 / 4;
        if !is_recurring || timeout / 2 < INTERVAL_MIN {
            return false;
        }
        self.interval = timeout / 2;
        self.shortened_until = now + SHORTENED_FOR;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each connection has a list of silences in seconds, and ends after the last one.
    fn after(connections: &[&[u64]]) -> Heartbeat {
        let mut heartbeat = Heartbeat::new(Duration::ZERO);
        let mut now = Instant::ZERO;
        for silences in connections {
            heartbeat.on_connected(now);
            for seconds in *silences {
                heartbeat.on_received(now);
                now = now + Duration::from_secs(*seconds);
            }
            heartbeat.on_lost(now);
        }
        heartbeat
    }

    #[test]
    fn only_recurring_idle_closures_shorten_the_interval() {
        let check = |connections: &[&[u64]], seconds| {
            assert_eq!(after(connections).interval, Duration::from_secs(seconds), "{connections:?}");
        };
        check(&[&[30]], 50);
        check(&[&[30], &[10, 31]], 15);
        check(&[&[80], &[80]], 25);
        check(&[&[30], &[10]], 50);
        check(&[&[30], &[50, 30]], 50);
        check(&[&[0], &[0]], 50);
    }

    #[test]
    fn shortened_interval_expires() {
        let mut heartbeat = after(&[&[30], &[30]]);
        heartbeat.on_received(Instant::ZERO + SHORTENED_FOR);
        assert_eq!(heartbeat.interval, Duration::from_secs(15));
        heartbeat.on_received(heartbeat.shortened_until);
        assert_eq!(heartbeat.interval, HEARTBEAT_INTERVAL);
    }
}
