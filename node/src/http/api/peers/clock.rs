//! Compares a member's clock with this node's.

use crate::client::{Client, ClientError};
use crate::handle::NodeHandle;
use rumormill_agent::observe::ClockOffsetEstimate;
use rumormill_api::StatusView;
use rumormill_api::stopped::Stopped;
use std::time::Duration;
use tokio::time::Instant;

/// Number of samples per clock comparison. As in NTP, the one with the shortest round trip is used.
const CLOCK_READINGS: usize = 3;

/// Maximum plausible clock offset (100 years). A larger one would give meaningless results or overflow.
const APART_MAX_US: u64 = 100 * 366 * 24 * 3_600 * 1_000_000;

/// The reason that two clocks were not compared.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClockError {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(
        "cannot compare clocks: the member reports {remote_us} µs since 1970 and this node {own_us}; correct the \
         clock that is wrong"
    )]
    Implausible { remote_us: u64, own_us: u64 },
}

/// A clock sample, taken at some point between a request and its response.
#[derive(Debug, Clone, Copy)]
struct ClockSample {
    at_us: u64,
    requested_at: Instant,
    round_trip: Duration,
}

impl ClockSample {
    fn new(at_us: u64, requested_at: Instant) -> Self {
        Self { at_us, requested_at, round_trip: requested_at.elapsed() }
    }

    /// Returns the estimated time of the sample. The error is at most half of the round trip.
    fn midpoint(&self) -> Instant {
        self.requested_at + self.round_trip / 2
    }
}

/// Estimates the offset of a member's clock. Reading this node's own clock also goes through the driver and
/// can be slow under load, so both samples contribute to the error bound.
pub(super) async fn estimate_clock_offset(
    node: &NodeHandle,
    client: &Client,
) -> Result<ClockOffsetEstimate, ClockError> {
    let mut best = ClockOffsetEstimate { peer_ahead_us: None, error_bound_us: u64::MAX };
    for _ in 0..CLOCK_READINGS {
        let requested_at = Instant::now();
        let own = node.status().await?;
        let own = ClockSample::new(own.at_us, requested_at);
        let requested_at = Instant::now();
        let remote: StatusView = client.get("status").await?;
        let remote = ClockSample::new(remote.at_us, requested_at);
        let read = offset_between(own, remote)?;
        if read.error_bound_us < best.error_bound_us {
            best = read;
        }
    }
    Ok(best)
}

/// Computes how far the member's clock is ahead of this node's. The error bound is half of the sum of both
/// round trips.
fn offset_between(own: ClockSample, remote: ClockSample) -> Result<ClockOffsetEstimate, ClockError> {
    let within_us = micros((own.round_trip + remote.round_trip) / 2).max(1);
    let here = own.at_us.saturating_add(micros(remote.midpoint().saturating_duration_since(own.midpoint())));
    if remote.at_us.abs_diff(here) > APART_MAX_US {
        return Err(ClockError::Implausible { remote_us: remote.at_us, own_us: here });
    }
    Ok(ClockOffsetEstimate {
        peer_ahead_us: Some(remote.at_us.wrapping_sub(here).cast_signed()),
        error_bound_us: within_us,
    })
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a sample that starts `begun_us` after `first` and takes `took_us`.
    fn reading(first: Instant, at_us: u64, begun_us: u64, took_us: u64) -> ClockSample {
        let [begun, round_trip] = [begun_us, took_us].map(Duration::from_micros);
        ClockSample { at_us, requested_at: first + begun, round_trip }
    }

    #[test]
    fn clock_offset_uses_the_midpoints_of_both_samples() {
        let first = Instant::now();
        let ahead = |own_took, told_at| {
            let own = reading(first, 1_000_000, 0, own_took);
            offset_between(own, reading(first, told_at, own_took, 200))
                .map(|read| (read.peer_ahead_us, read.error_bound_us))
                .ok()
        };
        assert_eq!(ahead(0, 1_000_100), Some((Some(0), 100)));
        assert_eq!(ahead(0, 1_005_100), Some((Some(5_000), 100)));
        assert_eq!(ahead(0, 995_100), Some((Some(-5_000), 100)));
        // The clocks agree, but reading the local one took 40 ms. A sample in the middle gives a zero offset,
        // and a sample anywhere else in that interval stays within the error bound.
        assert_eq!(ahead(40_000, 1_020_100), Some((Some(0), 20_100)));
        for early_or_late in [1_000_100, 1_040_100] {
            let (ahead_us, within_us) = ahead(40_000, early_or_late).unwrap();
            assert!(ahead_us.unwrap().unsigned_abs() <= within_us, "{ahead_us:?} within {within_us}");
        }
    }

    #[test]
    fn implausible_clock_offset_is_rejected() {
        let first = Instant::now();
        let remote = |own_at, at| offset_between(reading(first, own_at, 0, 10), reading(first, at, 10, 10));
        for (own_at, at) in [(5, u64::MAX), (u64::MAX, 5), (u64::MAX / 2, 1), (0, 1 << 63)] {
            let refused = remote(own_at, at).unwrap_err().to_string();
            assert!(refused.contains("correct the clock that is wrong"), "{refused}");
        }
        assert_eq!(remote(u64::MAX, u64::MAX).unwrap().peer_ahead_us, Some(0));
    }
}
