//! The clocks of a node.
//!
//! The monotonic clock drives all timers. It starts at the Unix time of the node's start and advances during
//! system suspend. The wall clock, which can be adjusted, provides the timestamps of writes. This module is
//! the engine's only source of time. It also records the clock offsets of peers, which show whose clock is
//! wrong.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_core::{Generation, Instant};
use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The header of a link's handshake response that carries the server's wall clock, in microseconds since the
/// Unix epoch.
const CLOCK: HeaderName = HeaderName::from_static("rumormill-clock");

/// Number of peer clock offsets to keep. It is enough for a median that tolerates a few wrong clocks.
const PEERS_MAX: usize = 15;

#[derive(Debug, Clone, Copy)]
pub struct Clock {
    start_unix_us: u64,
    start_since_boot: Duration,
    /// The start on tokio's clock, if that replaces both of the system's clocks.
    simulated_start: Option<tokio::time::Instant>,
}

impl Clock {
    pub fn start() -> Self {
        Self { start_unix_us: unix_now().as_micros(), start_since_boot: since_boot(), simulated_start: None }
    }

    /// Starts a clock that shows `unix` now, and that stands still while tokio's clock is paused.
    #[cfg(feature = "testing")]
    pub fn simulated(unix: Instant) -> Self {
        let simulated_start = Some(tokio::time::Instant::now());
        Self { start_unix_us: unix.as_micros(), start_since_boot: since_boot(), simulated_start }
    }

    /// Returns the wall-clock time.
    pub fn unix_now(&self) -> Instant {
        if self.simulated_start.is_some() { self.now() } else { unix_now() }
    }

    /// Returns the monotonic time that the engine uses.
    pub fn now(&self) -> Instant {
        Instant::from_micros(self.start_unix_us.saturating_add(micros(self.uptime())))
    }

    /// Returns the start time in milliseconds since the Unix epoch. A node uses it as its generation.
    pub fn start_unix_ms(&self) -> u64 {
        self.start_unix_us / 1_000
    }

    /// Returns the engine's time minus the time [since the boot](since_boot), in microseconds.
    pub fn ahead_of_boot_us(&self) -> i64 {
        self.start_unix_us.wrapping_sub(micros(self.start_since_boot)).cast_signed()
    }

    pub fn uptime(&self) -> Duration {
        match self.simulated_start {
            Some(start) => start.elapsed(),
            None => since_boot().saturating_sub(self.start_since_boot),
        }
    }

    /// Estimates how far a peer's clock is ahead of this one, in microseconds. The peer read its clock
    /// between `requested_at` and now, so the error is at most half of that interval. Returns `None` if the response
    /// has no valid clock header.
    pub(crate) fn estimate_peer_ahead_us(&self, answer: &HeaderMap, requested_at: Instant) -> Option<i64> {
        let peer_time_us: i64 = answer.get(CLOCK)?.to_str().ok()?.parse().ok()?;
        let requested_at = requested_at.as_micros();
        let now = self.now().as_micros();
        Some(peer_time_us.saturating_sub(requested_at.midpoint(now).cast_signed()))
    }

    /// Converts an engine instant to a tokio instant.
    pub(crate) fn to_tokio_instant(self, at: Instant) -> tokio::time::Instant {
        tokio::time::Instant::now() + Duration::from_micros(at.since(self.now()).as_micros())
    }
}

pub use crate::os::clock::since_boot;

/// Maximum delay of an expired timer after the machine resumes from suspend.
const POLL_INTERVAL: Duration = Duration::from_secs(30);

/// Sleeps until `end`, measured from boot. It wakes periodically because tokio's clock stops during suspend.
pub async fn sleep_until(end: Duration) {
    while since_boot() < end {
        tokio::time::sleep(end.saturating_sub(since_boot()).min(POLL_INTERVAL)).await;
    }
}

/// Returns the wall-clock time.
pub fn unix_now() -> Instant {
    unix_at(SystemTime::now())
}

/// Converts a system time to Unix time.
pub fn unix_at(at: SystemTime) -> Instant {
    Instant::from_micros(micros(at.duration_since(UNIX_EPOCH).unwrap_or_default()))
}

/// Adds the wall-clock time to the headers of a link's handshake response.
pub(crate) fn add_clock_header(answer: &mut HeaderMap) {
    answer.insert(CLOCK, HeaderValue::from(unix_now().as_micros()));
}

/// The difference between a peer's clock and this node's.
#[derive(Debug, Clone, Copy)]
pub struct ClockOffset {
    pub remote: SocketAddr,
    /// The offset in microseconds, which is positive if the peer is ahead.
    pub peer_ahead_us: i64,
}

/// How far each peer's clock was ahead of this node's [`Clock`] when it was last dialled, in microseconds.
#[derive(Debug, Default)]
pub struct PeerClocks(VecDeque<(SocketAddr, i64)>);

impl PeerClocks {
    /// Records the clock offset of the peer at `address`.
    pub(crate) fn record_offset(&mut self, address: SocketAddr, ahead_us: i64) {
        self.0.retain(|(known, _)| *known != address);
        self.0.truncate(PEERS_MAX - 1);
        self.0.push_front((address, ahead_us));
    }

    /// Returns the median offset, or `None` if there are no samples. For an even count, it returns the middle
    /// value that is closer to zero, because one of two peers may be wrong.
    pub(crate) fn median_offset_us(&self) -> Option<i64> {
        let mut ahead: Vec<i64> = self.0.iter().map(|(_, ahead_us)| *ahead_us).collect();
        ahead.sort_unstable();
        let middle = ahead.get(ahead.len().saturating_sub(1) / 2..=ahead.len() / 2)?;
        middle.iter().copied().min_by_key(|ahead_us| ahead_us.unsigned_abs())
    }
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// Returns the node's initial writer number: its start time with random low bits. The start time alone is not
/// unique, because two generations can start in the same millisecond.
pub fn initial_writer_number(clock: &Clock) -> Generation {
    let drawn = match clock.simulated_start {
        // A test must repeat exactly, and its starts of one node are at least a millisecond apart.
        Some(_) => 0,
        None => RandomState::new().hash_one(clock.start_unix_ms()) & ((1 << WRITER_RANDOM_BITS) - 1),
    };
    Generation((clock.start_unix_ms() << WRITER_RANDOM_BITS) | drawn)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_offset_ignores_one_wrong_clock() {
        let mut clocks = PeerClocks::default();
        assert_eq!(clocks.median_offset_us(), None);
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        clocks.record_offset(at(1), 3_600_000_000);
        assert_eq!(clocks.median_offset_us(), Some(3_600_000_000), "there is no other");
        clocks.record_offset(at(2), 20);
        assert_eq!(clocks.median_offset_us(), Some(20), "one of the two is wrong");
        clocks.record_offset(at(3), 10);
        assert_eq!(clocks.median_offset_us(), Some(20));
        clocks.record_offset(at(1), 0);
        assert_eq!(clocks.median_offset_us(), Some(10), "the clock was corrected");
        (10..110).for_each(|port| clocks.record_offset(at(port), 5));
        assert_eq!((clocks.0.len(), clocks.median_offset_us()), (PEERS_MAX, Some(5)));
    }
}
