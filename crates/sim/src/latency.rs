//! Latency distributions. Sampling uses only integer arithmetic, so that it gives the same results on every
//! target.

use rumormill_core::Duration;
use rumormill_core::rng::Rng;
use serde::{Deserialize, Serialize};

/// Minimum latency. It is above zero so that an effect always has a later time than its cause.
pub const LATENCY_MIN: Duration = Duration::from_micros(1);

/// Maximum latency that can be configured.
pub const LATENCY_MAX: Duration = Duration::from_secs(60);

/// A distribution of one-way frame latencies. Durations are serialized in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Latency {
    /// A constant latency.
    Fixed(Duration),
    /// A uniform distribution.
    Uniform {
        /// Minimum latency, inclusive.
        min_us: Duration,
        /// Maximum latency, inclusive.
        max_us: Duration,
    },
    /// A long-tailed distribution that approximates a log-normal one, as observed on real networks. A few
    /// frames take much longer than `p99_us`.
    LongTail {
        /// Median latency.
        median_us: Duration,
        /// 99th percentile of the latency.
        p99_us: Duration,
    },
}

impl Default for Latency {
    /// Returns a uniform latency of 5 to 15 ms, which models machines in one region.
    fn default() -> Self {
        Self::Uniform { min_us: Duration::from_millis(5), max_us: Duration::from_millis(15) }
    }
}

/// The shape of a latency distribution. Append new variants, because the dashboard's links encode the variant index.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Variation {
    /// The latency is constant.
    Fixed,
    /// The latency is uniformly distributed within ±50% of the median.
    Even,
    /// The latency has a long tail: 1% of the messages take more than four times the median.
    LongTail,
}

impl Variation {
    /// Returns the distribution with this shape and the given median.
    pub fn around(self, median_us: Duration) -> Latency {
        let us = median_us.as_micros();
        match self {
            Self::Fixed => Latency::Fixed(median_us),
            Self::Even => Latency::Uniform {
                min_us: Duration::from_micros(us / 2),
                max_us: Duration::from_micros(us * 3 / 2),
            },
            Self::LongTail => Latency::LongTail { median_us, p99_us: (median_us * 4).min(LATENCY_MAX) },
        }
    }

    /// Returns the name of the shape.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Fixed => "fixed",
            Self::Even => "even",
            Self::LongTail => "long-tail",
        }
    }

    /// Returns the shape with this name.
    pub fn named(name: &str) -> Option<Self> {
        [Self::Fixed, Self::Even, Self::LongTail].into_iter().find(|variation| variation.as_str() == name)
    }
}

/// Number of equally likely steps into which the quantile tables `BELOW_MEDIAN` and `ABOVE_MEDIAN` divide the
/// probability range. The highest latency has a probability of one in `STEPS`.
const STEPS: u64 = 100_000;

/// The lower half of a log-normal distribution whose 99th percentile is four times its median. Each pair is a
/// quantile out of `STEPS` and the latency in thousandths of the median.
const BELOW_MEDIAN: [(u64, u64); 6] =
    [(0, 109), (1_000, 250), (5_000, 375), (10_000, 466), (25_000, 669), (50_000, 1_000)];

/// The upper half of the log-normal latency distribution. Each pair is a quantile out of `STEPS` and the
/// excess over the median, in thousandths of the distance from the median to the 99th percentile.
const ABOVE_MEDIAN: [(u64, u64); 7] = [
    (50_000, 0),
    (75_000, 165),
    (90_000, 382),
    (95_000, 555),
    (99_000, 1_000),
    (99_900, 1_769),
    (STEPS, 2_725),
];

impl Latency {
    /// Samples a latency. The number of values consumed from `rng` does not depend on the result, apart from
    /// the rare retries of rejection sampling.
    pub fn draw(self, rng: &mut Rng) -> Duration {
        let micros = match self {
            Self::Fixed(span) => span.as_micros(),
            Self::Uniform { min_us, max_us } => {
                let min = min_us.as_micros();
                let max = max_us.as_micros();
                min + rng.below(max.saturating_sub(min) + 1)
            }
            Self::LongTail { median_us, p99_us } => {
                let median = median_us.as_micros();
                let p99 = p99_us.as_micros();
                let draw = rng.below(STEPS);
                if draw < STEPS / 2 {
                    median * interpolate(&BELOW_MEDIAN, draw) / 1_000
                } else {
                    median + p99.saturating_sub(median) * interpolate(&ABOVE_MEDIAN, draw) / 1_000
                }
            }
        };
        Duration::from_micros(micros).max(LATENCY_MIN)
    }

    /// Returns the median latency.
    pub fn median(self) -> Duration {
        match self {
            Self::Fixed(span) => span,
            Self::Uniform { min_us, max_us } => {
                Duration::from_micros((min_us.as_micros() + max_us.as_micros()) / 2)
            }
            Self::LongTail { median_us, .. } => median_us,
        }
    }

    /// Returns an upper bound on the latency. For a long-tailed distribution this is three times the 99th
    /// percentile.
    pub fn longest(self) -> Duration {
        match self {
            Self::Fixed(span) => span,
            Self::Uniform { max_us, .. } => max_us,
            Self::LongTail { p99_us, .. } => p99_us * 3,
        }
    }

    /// Returns an error message if the parameters are invalid.
    pub(crate) fn validation_error(self) -> Option<&'static str> {
        let (low, high) = match self {
            Self::Fixed(span) => (span, span),
            Self::Uniform { min_us, max_us } => (min_us, max_us),
            Self::LongTail { median_us, p99_us } => (median_us, p99_us),
        };
        if low > high {
            return Some("the minimum or median latency must not be above the maximum or p99");
        }
        let within = (LATENCY_MIN..=LATENCY_MAX).contains(&low) && high <= LATENCY_MAX;
        (!within).then_some("a latency must be 1 microsecond to 60 seconds")
    }
}

/// Interpolates linearly between the two points that surround `draw`.
fn interpolate(points: &[(u64, u64)], draw: u64) -> u64 {
    let after = points.iter().position(|&(at, _)| at > draw).unwrap_or(points.len() - 1).max(1);
    let ((x0, y0), (x1, y1)) = (points[after - 1], points[after]);
    y0 + (y1 - y0) * (draw.min(x1) - x0) / (x1 - x0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted_draws(latency: Latency) -> Vec<u64> {
        let mut rng = Rng::new(3);
        let mut draws: Vec<u64> = (0..20_000).map(|_| latency.draw(&mut rng).as_micros()).collect();
        draws.sort_unstable();
        draws
    }

    #[test]
    fn long_tail_matches_the_configured_median_and_p99() {
        let median_us = Duration::from_millis(10);
        let p99_us = Duration::from_millis(80);
        let draws = sorted_draws(Latency::LongTail { median_us, p99_us });
        let median = draws[10_000];
        let p99 = draws[19_800];
        assert!((9_500..=10_500).contains(&median), "{median}");
        assert!((72_000..=90_000).contains(&p99), "{p99}");
        assert!(draws[0] >= 1_090, "{}", draws[0]);
        assert!(draws[19_999] > 120_000, "the tail must extend beyond p99: {}", draws[19_999]);
    }

    #[test]
    fn uniform_latency_covers_exactly_its_range() {
        let min_us = Duration::from_micros(10);
        let max_us = Duration::from_micros(19);
        let draws = sorted_draws(Latency::Uniform { min_us, max_us });
        assert_eq!((draws[0], draws[19_999]), (10, 19));
    }

    #[test]
    fn latency_is_never_zero() {
        let latency = Latency::LongTail { median_us: LATENCY_MIN, p99_us: LATENCY_MIN };
        assert_eq!(sorted_draws(latency)[0], 1);
    }
}
