//! The settings that an experiment can vary, and their values as text. The command and the page's links use the same text.

use super::conditions::{Conditions, Fault};
use crate::latency::{LATENCY_MAX, Variation};
use crate::scenario::{NODES_MAX, PPM};
use rumormill_core::config::{ARITY_MAX, FANOUT_MAX, INTERVAL_MAX, INTERVAL_MIN};
use rumormill_core::{Duration, LimiterConfig};
use std::ops::RangeInclusive;

/// Maximum number of warm-up writes, and maximum k. Both are far beyond the values that still change a result.
const COUNT_MAX: u32 = 100;

/// The median latencies. The shortest is that of the dashboard's simulator.
const LATENCIES: RangeInclusive<Duration> = Duration::from_micros(10)..=LATENCY_MAX;

/// The lengths of a rate limiter's fixed window.
const WINDOWS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_secs(86_400);

/// A field of [`Conditions`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "`help` describes each setting")]
pub enum Setting {
    Nodes,
    Strategy,
    Mode,
    Fanout,
    Arity,
    Interval,
    Loss,
    Latency,
    Failed,
    Interest,
    WarmUp,
    Fault,
    Variation,
    Limiter,
}

/// The error for a value that a setting does not accept.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} must be {}, not '{text}'", setting.name(), setting.allowed())]
pub struct InvalidValue {
    /// The setting.
    pub setting: Setting,
    /// The rejected text.
    pub text: String,
}

impl Setting {
    /// All settings, in display order.
    pub const ALL: [Self; 14] = [
        Self::Nodes,
        Self::Strategy,
        Self::Mode,
        Self::Fanout,
        Self::Arity,
        Self::Interval,
        Self::Loss,
        Self::Latency,
        Self::Failed,
        Self::Interest,
        Self::WarmUp,
        Self::Fault,
        Self::Variation,
        Self::Limiter,
    ];

    /// Returns the name of the command's option and of the link's parameter.
    pub fn name(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Strategy => "strategy",
            Self::Mode => "mode",
            Self::Fanout => "fanout",
            Self::Arity => "arity",
            Self::Interval => "interval",
            Self::Loss => "loss",
            Self::Latency => "latency",
            Self::Failed => "failed",
            Self::Interest => "interest",
            Self::WarmUp => "warm-up",
            Self::Fault => "fault",
            Self::Variation => "variation",
            Self::Limiter => "limiter",
        }
    }

    /// Returns the setting with this [name](Self::name).
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|setting| setting.name() == name)
    }

    /// Returns the name of the column in CSV and JSON.
    pub fn column(self) -> &'static str {
        match self {
            Self::Interval => "interval_ms",
            Self::Latency => "latency_ms",
            Self::WarmUp => "warm_up",
            _ => self.name(),
        }
    }

    /// Describes the setting.
    pub fn help(self) -> &'static str {
        match self {
            Self::Nodes => "Number of nodes",
            Self::Strategy => "Dissemination strategy: random, tree, hybrid or plumtree",
            Self::Mode => "Direction of an exchange with the random strategy: push, pull or push-pull",
            Self::Fanout => "Number of members contacted per round",
            Self::Arity => "Number of children per node in the broadcast tree",
            Self::Interval => "Interval between gossip rounds",
            Self::Loss => "Share of the messages that are lost, such as 0.01 or 1%",
            Self::Latency => "One-way message latency",
            Self::Failed => {
                "Share of the nodes that fail silently at the time of the write, such as 0.1 or 10%"
            }
            Self::Interest => {
                "Number of useless contacts after which a node stops pushing at random (k); 0 is never"
            }
            Self::WarmUp => "Number of writes before the measured one",
            Self::Fault => "A typical fault: none, loss:SHARE, crashes (of a tenth) or partition (for 4 s)",
            Self::Variation => "Variation of the latency: fixed, even (by half) or long-tail",
            Self::Limiter => "Rate limiter: bucket:SIZE:PER_SECOND, window:TOKENS:TIME or unlimited",
        }
    }

    /// Sets this setting from `text`.
    pub fn set(self, conditions: &mut Conditions, text: &str) -> Result<(), InvalidValue> {
        self.try_set(conditions, text.trim())
            .ok_or_else(|| InvalidValue { setting: self, text: text.trim().to_owned() })
    }

    /// Returns the setting's value, as [`set`](Self::set) accepts it.
    pub fn text(self, conditions: &Conditions) -> String {
        match self {
            Self::Nodes => conditions.nodes.to_string(),
            Self::Strategy => conditions.strategy.to_string(),
            Self::Mode => conditions.mode.to_string(),
            Self::Fanout => conditions.fanout.to_string(),
            Self::Arity => conditions.arity.to_string(),
            Self::Interval => format_time(conditions.interval_us),
            Self::Loss => format_share(conditions.loss_ppm),
            Self::Latency => format_time(conditions.latency_us),
            Self::Failed => format_share(conditions.failed_ppm),
            Self::Interest => conditions.interest.to_string(),
            Self::WarmUp => conditions.warm_up.to_string(),
            Self::Fault => format_fault(conditions.fault),
            Self::Variation => conditions.variation.as_str().to_owned(),
            Self::Limiter => format_limiter(conditions.limiter),
        }
    }

    /// Returns the setting's value if it is a quantity: a count, milliseconds, or a fraction from 0 to 1.
    pub fn number(self, conditions: &Conditions) -> Option<f64> {
        Some(match self {
            Self::Nodes => conditions.nodes.into(),
            Self::Fanout => conditions.fanout.into(),
            Self::Arity => conditions.arity.into(),
            Self::Interest => conditions.interest.into(),
            Self::WarmUp => conditions.warm_up.into(),
            Self::Interval => conditions.interval_us.as_micros() as f64 / 1e3,
            Self::Latency => conditions.latency_us.as_micros() as f64 / 1e3,
            Self::Loss => f64::from(conditions.loss_ppm) / f64::from(PPM),
            Self::Failed => f64::from(conditions.failed_ppm) / f64::from(PPM),
            Self::Strategy | Self::Mode | Self::Fault | Self::Variation | Self::Limiter => return None,
        })
    }

    fn try_set(self, conditions: &mut Conditions, text: &str) -> Option<()> {
        match self {
            Self::Nodes => conditions.nodes = parse_count(text, 1..=NODES_MAX)?,
            Self::Strategy => conditions.strategy = text.parse().ok()?,
            Self::Mode => conditions.mode = text.parse().ok()?,
            Self::Fanout => conditions.fanout = parse_count(text, 0..=FANOUT_MAX)?,
            Self::Arity => conditions.arity = parse_count(text, 0..=ARITY_MAX)?,
            Self::Interval => conditions.interval_us = parse_whole_time(text, INTERVAL_MIN..=INTERVAL_MAX)?,
            Self::Loss => conditions.loss_ppm = parse_share(text)?,
            Self::Latency => conditions.latency_us = parse_time(text, LATENCIES)?,
            Self::Failed => conditions.failed_ppm = parse_share(text)?,
            Self::Interest => conditions.interest = parse_count(text, 0..=COUNT_MAX)?,
            Self::WarmUp => conditions.warm_up = parse_count(text, 0..=COUNT_MAX)?,
            Self::Fault => conditions.fault = parse_fault(text)?,
            Self::Variation => conditions.variation = Variation::named(text)?,
            Self::Limiter => conditions.limiter = parse_limiter(text)?,
        }
        Some(())
    }

    fn allowed(self) -> String {
        match self {
            Self::Nodes => format!("1 to {NODES_MAX}"),
            Self::Strategy => "random, tree, hybrid or plumtree".into(),
            Self::Mode => "push, pull or push-pull".into(),
            Self::Fanout => format!("0 to {FANOUT_MAX}"),
            Self::Arity => format!("0 to {ARITY_MAX}"),
            Self::Interval => format!("whole milliseconds from {INTERVAL_MIN} to {INTERVAL_MAX}"),
            Self::Latency => "0.01ms to 60s".into(),
            Self::Loss | Self::Failed => "0 to 1, or 0% to 100%".into(),
            Self::Interest | Self::WarmUp => format!("0 to {COUNT_MAX}"),
            Self::Fault => "none, crashes, partition, or a loss such as loss:10%".into(),
            Self::Variation => "fixed, even or long-tail".into(),
            Self::Limiter => "unlimited, or like bucket:256:128 or window:45:10s".into(),
        }
    }
}

/// Returns a token bucket that reserves an eighth of its tokens for anti-entropy, as the engine's default does.
pub fn token_bucket(capacity: u32, refill_per_s: u32) -> LimiterConfig {
    LimiterConfig::Bucket { capacity, refill_per_s, reserve: capacity / 8 }
}

/// Returns a fixed window with the same reserve as [`token_bucket`].
pub fn fixed_window(tokens: u32, period_us: Duration) -> LimiterConfig {
    LimiterConfig::Window { tokens, period_us, reserve: tokens / 8 }
}

fn parse_count(text: &str, allowed: RangeInclusive<u32>) -> Option<u32> {
    text.parse().ok().filter(|count| allowed.contains(count))
}

/// Parses `0.1` or `10%` as parts per million.
fn parse_share(text: &str) -> Option<u32> {
    let fraction = match text.strip_suffix('%') {
        Some(percent) => percent.trim_end().parse::<f64>().ok()? / 100.0,
        None => text.parse().ok()?,
    };
    (0.0..=1.0).contains(&fraction).then(|| (fraction * f64::from(PPM)).round() as u32)
}

fn format_share(ppm: u32) -> String {
    format!("{}%", f64::from(ppm) / 1e4)
}

/// Parses `1.5s`, `20ms`, or a bare number of milliseconds.
fn parse_time(text: &str, allowed: RangeInclusive<Duration>) -> Option<Duration> {
    let (number, unit_us) = match text.strip_suffix("ms") {
        Some(number) => (number, 1e3),
        None => text.strip_suffix('s').map_or((text, 1e3), |number| (number, 1e6)),
    };
    let time = Duration::from_micros((number.trim_end().parse::<f64>().ok()? * unit_us).round() as u64);
    allowed.contains(&time).then_some(time)
}

fn parse_whole_time(text: &str, allowed: RangeInclusive<Duration>) -> Option<Duration> {
    parse_time(text, allowed).filter(|time| time.as_micros().is_multiple_of(1_000))
}

fn format_time(time: Duration) -> String {
    match time.as_micros() {
        us if us.is_multiple_of(1_000_000) => format!("{}s", us / 1_000_000),
        us => format!("{}ms", us as f64 / 1e3),
    }
}

fn parse_fault(text: &str) -> Option<Fault> {
    match text {
        "none" => Some(Fault::None),
        "crashes" => Some(Fault::Crashes),
        "partition" => Some(Fault::Partition),
        _ => parse_share(text.strip_prefix("loss:")?).map(Fault::Loss),
    }
}

fn format_fault(fault: Fault) -> String {
    match fault {
        Fault::None => "none".into(),
        Fault::Loss(ppm) => format!("loss:{}", format_share(ppm)),
        Fault::Crashes => "crashes".into(),
        Fault::Partition => "partition".into(),
    }
}

fn parse_limiter(text: &str) -> Option<LimiterConfig> {
    match text.split(':').collect::<Vec<_>>()[..] {
        ["unlimited"] => Some(LimiterConfig::Unlimited),
        ["bucket", capacity, refill] => Some(token_bucket(capacity.parse().ok()?, refill.parse().ok()?)),
        ["window", tokens, period] => {
            Some(fixed_window(tokens.parse().ok()?, parse_whole_time(period, WINDOWS)?))
        }
        _ => None,
    }
}

fn format_limiter(limiter: LimiterConfig) -> String {
    match limiter {
        LimiterConfig::Unlimited => "unlimited".into(),
        LimiterConfig::Bucket { capacity, refill_per_s, .. } => format!("bucket:{capacity}:{refill_per_s}"),
        LimiterConfig::Window { tokens, period_us, .. } => {
            format!("window:{tokens}:{}", format_time(period_us))
        }
    }
}
