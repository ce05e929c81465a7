//! Computes the connected node's traffic rates from its cumulative counters. There is one sample per second of
//! the node's clock. Seconds that were not observed are gaps, and are not interpolated.

use rumormill_api::Totals;
use std::collections::VecDeque;

/// Number of one-second samples that are kept (five minutes).
pub const SECONDS_MAX: usize = 300;

const SECOND_US: u64 = 1_000_000;

/// Counter readings that are more than this many microseconds apart leave a gap. A node sends at least one
/// update per second, so updates were missed between them.
const GAP_MIN_US: u64 = 3 * SECOND_US;

/// If the node's clock jumps back by more than this many seconds, the series restarts, because new samples
/// would overlap old ones.
const CLOCK_BACK_MAX_S: u64 = 2;

/// Minimum part of a second that must have been observed for its rates to be shown, in microseconds.
const OBSERVED_MIN_US: u64 = SECOND_US / 4;

/// The traffic rates during one second.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Rates {
    /// Messages sent per second.
    pub sent_messages: f64,
    /// Messages received per second.
    pub received_messages: f64,
    /// Bytes sent per second.
    pub sent_bytes: f64,
    /// Bytes received per second.
    pub received_bytes: f64,
    /// Sends deferred by the rate limiter, per second.
    pub throttled: f64,
    /// Rate-limiter tokens left at the end of the second, or `None` if there is no rate limit.
    pub tokens: Option<f64>,
}

/// The bucket for one second of the node's clock: the counter increases, and how much of the second
/// they cover.
#[derive(Debug, Clone, Copy, Default)]
struct Second {
    observed_us: u64,
    sums: Rates,
}

/// The traffic rates of the last [`SECONDS_MAX`] seconds.
#[derive(Debug, Clone, Default)]
pub struct RateSeries {
    last: Option<TotalsSample>,
    /// Time of the newest bucket, in seconds since the Unix epoch.
    newest: u64,
    seconds: VecDeque<Second>,
}

/// The node's counters at one time.
#[derive(Clone, Debug, PartialEq)]
struct TotalsSample {
    at_us: u64,
    totals: Totals,
}

impl RateSeries {
    /// Adds a reading of the node's counters, taken at `at_us` on the node's clock.
    pub fn count(&mut self, totals: &Totals, at_us: u64) {
        if at_us / SECOND_US + CLOCK_BACK_MAX_S < self.newest {
            *self = Self::default();
        }
        let last = self.last.replace(TotalsSample { at_us, totals: totals.clone() });
        self.advance(at_us / SECOND_US);
        let Some(TotalsSample { at_us: from_us, totals: before }) = last else { return };
        let span_us = at_us.saturating_sub(from_us);
        let has_restarted = totals.sent_messages < before.sent_messages || totals.rounds < before.rounds;
        if span_us == 0 || span_us > GAP_MIN_US || has_restarted {
            return;
        }
        let grown = |of: fn(&Totals) -> u64| of(totals).saturating_sub(of(&before)) as f64;
        let whole = Rates {
            sent_messages: grown(|t| t.sent_messages),
            received_messages: grown(|t| t.received_messages),
            sent_bytes: grown(|t| t.sent_bytes),
            received_bytes: grown(|t| t.received_bytes),
            throttled: grown(|t| t.throttled),
            tokens: totals.tokens.map(f64::from),
        };
        self.spread(&whole, from_us, at_us);
    }

    /// Records a lost connection, so that the time until the next reading becomes a gap.
    pub fn interrupt(&mut self) {
        self.last = None;
    }

    /// Returns the rates of up to [`SECONDS_MAX`] seconds, oldest first. A second that was not observed
    /// yields `None`.
    pub fn seconds(&self) -> impl ExactSizeIterator<Item = Option<Rates>> + '_ {
        self.seconds.iter().map(|second| second.rates())
    }

    /// Returns the time of the last item of [`RateSeries::seconds`], in seconds since the Unix epoch.
    pub fn newest(&self) -> u64 {
        self.newest
    }

    /// Returns the rates of the newest second if at least half of it has been observed. Otherwise prefers the
    /// second before it.
    pub fn current(&self) -> Option<Rates> {
        let mut newest_first = self.seconds.iter().rev();
        let running = newest_first.next()?;
        if running.observed_us * 2 >= SECOND_US {
            return running.rates();
        }
        newest_first.next().and_then(Second::rates).or_else(|| running.rates())
    }

    /// Appends empty buckets up to and including `second`.
    fn advance(&mut self, second: u64) {
        if self.seconds.is_empty() {
            self.newest = second;
            self.seconds.push_back(Second::default());
        }
        let ahead = second.saturating_sub(self.newest);
        if ahead == 0 {
            return;
        }
        let added = usize::try_from(ahead).map_or(SECONDS_MAX, |ahead| ahead.min(SECONDS_MAX));
        for _ in 0..added {
            if self.seconds.len() == SECONDS_MAX {
                self.seconds.pop_front();
            }
            self.seconds.push_back(Second::default());
        }
        self.newest = second;
    }

    /// Distributes the counter increases between two readings over the seconds that they span, in proportion
    /// to time.
    fn spread(&mut self, whole: &Rates, from_us: u64, to_us: u64) {
        let span_us = to_us - from_us;
        for second in from_us / SECOND_US..=to_us / SECOND_US {
            let start_us = from_us.max(second * SECOND_US);
            let end_us = to_us.min((second + 1) * SECOND_US);
            let back = self.newest.saturating_sub(second) as usize;
            let Some(at) = self.seconds.len().checked_sub(back + 1) else { continue };
            if end_us > start_us {
                let part = (end_us - start_us) as f64 / span_us as f64;
                self.seconds[at].add(whole, part, end_us - start_us);
            }
        }
    }
}

impl Second {
    fn add(&mut self, whole: &Rates, part: f64, observed_us: u64) {
        self.observed_us += observed_us;
        self.sums.sent_messages += whole.sent_messages * part;
        self.sums.received_messages += whole.received_messages * part;
        self.sums.sent_bytes += whole.sent_bytes * part;
        self.sums.received_bytes += whole.received_bytes * part;
        self.sums.throttled += whole.throttled * part;
        self.sums.tokens = whole.tokens;
    }

    fn rates(&self) -> Option<Rates> {
        if self.observed_us < OBSERVED_MIN_US {
            return None;
        }
        let per_second = SECOND_US as f64 / self.observed_us.min(SECOND_US) as f64;
        let sums = &self.sums;
        Some(Rates {
            sent_messages: sums.sent_messages * per_second,
            received_messages: sums.received_messages * per_second,
            sent_bytes: sums.sent_bytes * per_second,
            received_bytes: sums.received_bytes * per_second,
            throttled: sums.throttled * per_second,
            tokens: sums.tokens,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(messages: u64) -> Totals {
        let mut totals = Totals::default();
        totals.sent_messages = messages;
        totals.sent_bytes = messages * 100;
        totals.tokens = Some(7);
        totals
    }

    fn shown(series: &RateSeries) -> Vec<Option<u64>> {
        series.seconds().map(|rates| rates.map(|rates| rates.sent_messages.round() as u64)).collect()
    }

    #[test]
    fn constant_traffic_gives_a_constant_rate_at_any_update_interval() {
        let mut series = RateSeries::default();
        for tenth in 0..=30 {
            series.count(&sent(tenth * 4), 5_000_000 + tenth * 100_000);
        }
        assert_eq!(
            shown(&series),
            [Some(40), Some(40), Some(40), None],
            "the fourth second has only just begun"
        );
        let mut series = RateSeries::default();
        for second in 0..=3 {
            series.count(&sent(second * 41), 5_500_000 + second * 1_025_000);
        }
        assert_eq!(shown(&series), [Some(40), Some(40), Some(40), Some(40)]);
        let rates = series.current().expect("a whole second should have passed");
        assert_eq!((rates.sent_bytes.round(), rates.tokens), (4_000.0, Some(7.0)));
    }

    #[test]
    fn disconnect_leaves_a_gap() {
        let mut series = RateSeries::default();
        series.count(&sent(0), 1_000_000);
        series.count(&sent(10), 2_000_000);
        series.interrupt();
        series.count(&sent(900), 5_000_000);
        series.count(&sent(910), 6_000_000);
        assert_eq!(shown(&series), [Some(10), None, None, None, Some(10), None]);
    }

    #[test]
    fn long_pause_between_updates_leaves_a_gap() {
        let mut series = RateSeries::default();
        series.count(&sent(0), 1_000_000);
        series.count(&sent(100), 9_000_000);
        assert!(shown(&series).iter().all(Option::is_none));
    }

    #[test]
    fn counter_reset_leaves_a_gap_instead_of_a_negative_rate() {
        let mut series = RateSeries::default();
        series.count(&sent(1_000), 1_000_000);
        series.count(&sent(5), 2_000_000);
        series.count(&sent(15), 3_000_000);
        assert_eq!(shown(&series), [None, Some(10), None]);
    }

    #[test]
    fn clock_jumps_keep_the_series_bounded_and_valid() {
        let mut series = RateSeries::default();
        series.count(&sent(1), 1_000_000);
        series.count(&sent(2), u64::MAX / 2);
        assert_eq!(series.seconds().len(), SECONDS_MAX);
        series.count(&sent(3), 1_000_000);
        series.count(&sent(4), 2_000_000);
        assert_eq!(shown(&series), [Some(1), None], "a backward jump restarts the series");
    }
}
