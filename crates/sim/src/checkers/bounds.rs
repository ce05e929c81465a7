//! Deadlines for liveness properties, shared by all checkers. They are derived from the gossip settings and
//! the network conditions, not from measurements.

use crate::scenario::Network;
use rumormill_core::{Duration, LimiterConfig, Tuning};

/// Deadlines by which the cluster must have converged, measured from the last fault, write or other
/// disturbance.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// Time allowed until every node considers exactly the running members alive.
    pub members: Duration,
    /// Time allowed until all stores are equal. It is never less than `members`, because a node cannot
    /// replicate to members that it does not know.
    pub equal: Duration,
}

/// Longest time that an engine waits between two attempts to join a cluster, including jitter. The wait
/// doubles after each failed attempt, so it also never exceeds the time already spent retrying.
const JOIN_BACKOFF_MAX: Duration = Duration::from_secs(36);

/// Time added to the convergence deadlines so that network timeouts can detect broken links.
const TIMEOUTS: Duration = Duration::from_secs(5);

/// Number of gossip rounds within which a member without links is assumed to be probed. Nodes choose some
/// gossip partners from the whole member list, so such a member is probed once in ten rounds on average. The
/// probability of no probe in 70 rounds is below 0.1%.
const UNPROBED_ROUNDS_MAX: u64 = 70;

impl Bounds {
    /// Computes the deadlines for a cluster of `nodes` nodes that was disturbed for at most `disturbed`.
    ///
    /// Returns `None` if convergence is not guaranteed: repair is disabled, the rate limiter grants no
    /// tokens, the network loses more than half of all frames, or the longest latency exceeds a quarter of
    /// the probe timeout.
    pub fn of(tuning: &Tuning, network: &Network, nodes: u32, disturbed: Duration) -> Option<Self> {
        if !tuning.strategy.repairs() || tuning.fanout == 0 || network.loss_ppm > 500_000 {
            return None;
        }
        if network.latency.longest() * 4 > tuning.probe_us {
            return None;
        }
        // Push gossip completes in about log2 n + ln n rounds (Pittel 1987). Allow the same number for the
        // pull direction, and allow for each step having to wait for the next round.
        let log = u64::from(nodes.max(2).ilog2()) + 1;
        let round = tuning.interval_us * (100 + u64::from(tuning.jitter_percent));
        let round = Duration::from_micros(round.as_micros() / 100) + network.latency.longest() * 4;
        let rounds = round
            * (8 + 4 * log)
            * Self::rate_limit_slowdown_factor(tuning, nodes)?
            * Self::loss_slowdown_factor(network);
        let members = JOIN_BACKOFF_MAX.min(disturbed * 2)
            + TIMEOUTS
            + failure_detection_time_max(tuning, nodes)
            + rounds * 2;
        Some(Self { members, equal: members + rounds })
    }

    /// Returns the factor by which the rate limiter slows down gossip rounds, or `None` if it blocks all
    /// messages.
    fn rate_limit_slowdown_factor(tuning: &Tuning, nodes: u32) -> Option<u64> {
        let (tokens, period_us) = match tuning.limiter {
            LimiterConfig::Unlimited => return Some(1),
            LimiterConfig::Bucket { capacity: 0, .. } | LimiterConfig::Window { tokens: 0, .. } => {
                return None;
            }
            LimiterConfig::Bucket { refill_per_s, .. } => (refill_per_s, Duration::from_secs(1)),
            LimiterConfig::Window { tokens, period_us, .. } => (tokens, period_us),
        };
        if tokens == 0 {
            return None;
        }
        // Estimate the messages that a node sends per round. An exchange with a peer takes six: a request, a
        // response, two deltas and two member lists. Double that to cover exchanges that peers start, and add
        // eight for probes.
        let wanted = u64::from(tuning.fanout.min(nodes)) * 12 + 8;
        let per_round = u64::from(tokens) * tuning.interval_us.as_micros() / period_us.as_micros().max(1);
        let per_window = period_us.as_micros() / tuning.interval_us.as_micros().max(1);
        Some(1 + wanted / per_round.max(1) + per_window)
    }

    fn loss_slowdown_factor(network: &Network) -> u64 {
        1 + u64::from(network.loss_ppm) / 100_000
    }
}

/// Returns an upper bound on the suspicion timeout. The minimum timeout is the probe timeout times
/// `suspicion_mult` times log10 of the cluster size (at least 1), and the maximum is `suspicion_max_mult`
/// times that.
pub(crate) fn suspicion_timeout_max(tuning: &Tuning, nodes: u32) -> Duration {
    let log = u64::from(nodes.max(10).ilog10()) + u64::from(nodes > 10);
    tuning.probe_us * log * u64::from(tuning.suspicion_mult) * u64::from(tuning.suspicion_max_mult)
}

/// Returns an upper bound on the time to mark an unresponsive member as down. It is the sum of the wait until
/// the member is probed, two probe timeouts at their maximum length (worst Lifeguard local health), and the
/// suspicion timeout.
fn failure_detection_time_max(tuning: &Tuning, nodes: u32) -> Duration {
    let patience = tuning.probe_us * (u64::from(tuning.local_health_max) + 1);
    tuning.interval_us * UNPROBED_ROUNDS_MAX + patience * 2 + suspicion_timeout_max(tuning, nodes)
}
