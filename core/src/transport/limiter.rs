//! The rate limiter for all messages that a node sends, which keeps gossip from starving the application.
//!
//! The limiter only counts tokens. The engine keeps a throttled message queued and sends it later.
//!
//! Anti-entropy may use all tokens, but eager broadcasts may use only those above the reserve, so a high
//! write rate cannot stop anti-entropy. Handshakes, probe responses and status requests need no token, so a
//! throttled node is slow but is not marked as down.

use crate::config::LimiterConfig;
use crate::time::{Duration, Instant};
use serde::{Deserialize, Serialize};

/// The purpose of a message, which determines whether it may use the reserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// Immediate forwarding of new writes. Cannot use the reserve.
    Eager,
    /// Anti-entropy and membership. May use the reserve.
    Repair,
}

/// One token in microtokens. This unit makes refilling by the microsecond exact in integer arithmetic.
const TOKEN: u64 = 1_000_000;

/// A node's rate limiter.
///
/// # Examples
///
/// ```
/// use rumormill_core::transport::limiter::Purpose;
/// use rumormill_core::{Instant, Limiter, LimiterConfig};
///
/// let now = Instant::ZERO;
/// let mut limiter = Limiter::new(LimiterConfig::Bucket { capacity: 2, refill_per_s: 10, reserve: 1 }, now);
/// assert!(limiter.take(Purpose::Eager, now));
/// // The last token is reserved for anti-entropy.
/// assert!(!limiter.take(Purpose::Eager, now));
/// assert!(limiter.take(Purpose::Repair, now));
/// ```
#[derive(Debug, Clone)]
pub struct Limiter {
    config: LimiterConfig,
    microtokens: u64,
    /// For a bucket, the time of the last refill. For a window, the start of the current window.
    refilled_at: Instant,
}

impl Limiter {
    /// Creates a limiter with all tokens available.
    pub fn new(config: LimiterConfig, now: Instant) -> Self {
        let microtokens = match config {
            LimiterConfig::Unlimited => 0,
            LimiterConfig::Bucket { capacity, .. } => u64::from(capacity) * TOKEN,
            LimiterConfig::Window { tokens, .. } => u64::from(tokens) * TOKEN,
        };
        Self { config, microtokens, refilled_at: now }
    }

    /// Takes a token. Returns `false` if none is available for this purpose.
    pub fn take(&mut self, purpose: Purpose, now: Instant) -> bool {
        self.refill(now);
        if matches!(self.config, LimiterConfig::Unlimited) {
            return true;
        }
        let granted = self.microtokens >= self.required_microtokens(purpose);
        if granted {
            self.microtokens -= TOKEN;
        }
        granted
    }

    /// Returns the number of whole tokens left, including the reserve, or `None` if there is no limit.
    pub fn tokens(&self, now: Instant) -> Option<u32> {
        let mut copy = self.clone();
        copy.refill(now);
        match self.config {
            LimiterConfig::Unlimited => None,
            _ => Some((copy.microtokens / TOKEN) as u32),
        }
    }

    /// Returns the earliest time at which a token is available for this purpose, which may be in the past.
    /// Returns `None` if none will ever be.
    pub fn ready_at(&self, purpose: Purpose) -> Option<Instant> {
        let missing = self.required_microtokens(purpose).saturating_sub(self.microtokens);
        match self.config {
            LimiterConfig::Unlimited => Some(self.refilled_at),
            _ if missing == 0 => Some(self.refilled_at),
            LimiterConfig::Bucket { capacity: 0, .. } | LimiterConfig::Bucket { refill_per_s: 0, .. } => None,
            LimiterConfig::Bucket { refill_per_s, .. } => {
                Some(self.refilled_at + Duration::from_micros(missing.div_ceil(u64::from(refill_per_s))))
            }
            LimiterConfig::Window { tokens: 0, .. } => None,
            LimiterConfig::Window { period_us, .. } => Some(self.refilled_at + period_us),
        }
    }

    /// Returns the limiter's configuration.
    pub fn config(&self) -> LimiterConfig {
        self.config
    }

    fn required_microtokens(&self, purpose: Purpose) -> u64 {
        let reserve = match self.config {
            LimiterConfig::Unlimited => 0,
            LimiterConfig::Bucket { reserve, .. } | LimiterConfig::Window { reserve, .. } => reserve,
        };
        match purpose {
            Purpose::Eager => (u64::from(reserve) + 1) * TOKEN,
            Purpose::Repair => TOKEN,
        }
    }

    fn refill(&mut self, now: Instant) {
        match self.config {
            LimiterConfig::Unlimited => {}
            LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
                let earned = now.since(self.refilled_at).as_micros().saturating_mul(u64::from(refill_per_s));
                self.microtokens = self.microtokens.saturating_add(earned).min(u64::from(capacity) * TOKEN);
                self.refilled_at = self.refilled_at.max(now);
            }
            LimiterConfig::Window { tokens, period_us, .. } => {
                let windows = now.since(self.refilled_at).as_micros() / period_us.as_micros().max(1);
                if windows > 0 {
                    self.microtokens = u64::from(tokens) * TOKEN;
                    self.refilled_at = self.refilled_at + period_us * windows;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::from_micros(ms * 1_000)
    }

    #[test]
    fn bucket_allows_a_burst_and_refills_evenly() {
        let config = LimiterConfig::Bucket { capacity: 3, refill_per_s: 2, reserve: 0 };
        let mut limiter = Limiter::new(config, at(0));
        for _ in 0..3 {
            assert!(limiter.take(Purpose::Eager, at(0)));
        }
        assert!(!limiter.take(Purpose::Repair, at(0)));
        assert_eq!(limiter.ready_at(Purpose::Eager), Some(at(500)));
        assert!(!limiter.take(Purpose::Eager, at(499)));
        assert!(limiter.take(Purpose::Eager, at(500)));
        assert_eq!(limiter.tokens(at(60_000)), Some(3), "never above its capacity");
    }

    fn count_granted(limiter: &mut Limiter, attempts: u32, purpose: Purpose, now: Instant) -> u32 {
        let mut granted = 0;
        for _ in 0..attempts {
            if limiter.take(purpose, now) {
                granted += 1;
            }
        }
        granted
    }

    #[test]
    fn window_resets_like_riak_core() {
        let mut limiter = Limiter::new(LimiterConfig::RIAK, at(0));
        let granted = count_granted(&mut limiter, 100, Purpose::Eager, at(9_999));
        assert_eq!(granted, 45);
        assert_eq!(limiter.ready_at(Purpose::Eager), Some(at(10_000)));
        assert!(limiter.take(Purpose::Eager, at(10_000)));
        assert_eq!(limiter.tokens(at(10_000)), Some(44));
    }

    #[test]
    fn only_repair_may_use_the_reserve() {
        let config = LimiterConfig::Bucket { capacity: 4, refill_per_s: 1, reserve: 2 };
        let mut limiter = Limiter::new(config, at(0));
        let eager = count_granted(&mut limiter, 9, Purpose::Eager, at(0));
        let repair = count_granted(&mut limiter, 9, Purpose::Repair, at(0));
        assert_eq!((eager, repair), (2, 2));
        assert_eq!(limiter.ready_at(Purpose::Repair), Some(at(1_000)));
        assert_eq!(limiter.ready_at(Purpose::Eager), Some(at(3_000)));
    }

    #[test]
    fn zero_capacity_denies_all_and_unlimited_grants_all() {
        let none = LimiterConfig::Bucket { capacity: 0, refill_per_s: 9, reserve: 0 };
        let mut limiter = Limiter::new(none, at(0));
        assert!(!limiter.take(Purpose::Repair, at(1_000_000)));
        assert_eq!(limiter.ready_at(Purpose::Repair), None);
        let mut free = Limiter::new(LimiterConfig::Unlimited, at(0));
        assert!((0..10_000).all(|_| free.take(Purpose::Eager, at(0))));
        assert_eq!(free.tokens(at(0)), None);
    }

    #[test]
    fn earlier_timestamp_adds_no_tokens() {
        let config = LimiterConfig::Bucket { capacity: 1, refill_per_s: 1, reserve: 0 };
        let mut limiter = Limiter::new(config, at(5_000));
        assert!(limiter.take(Purpose::Eager, at(5_000)));
        assert!(!limiter.take(Purpose::Eager, at(0)));
        assert!(!limiter.take(Purpose::Eager, at(5_500)));
        assert!(limiter.take(Purpose::Eager, at(6_000)));
    }
}
