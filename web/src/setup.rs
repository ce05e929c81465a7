//! The values of the form that configures the simulated cluster, and their conversion to a scenario. Invalid
//! values produce an error that states the allowed range, and unusual ones produce a note.

use crate::format::group;
use rumormill_core::config::{ARITY_MAX, FANOUT_MAX, FirstRound, INTERVAL_MAX, INTERVAL_MIN};
use rumormill_core::ordered::Map;
use rumormill_core::{Duration, LimiterConfig, Mode, NodeId, Strategy, Tuning};
use rumormill_sim::experiment::{fixed_window, token_bucket};
use rumormill_sim::latency::Variation;
use rumormill_sim::{Latency, Network, Scenario};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Maximum cluster size that the Lab can simulate and draw interactively.
pub const NODES_MAX: u32 = 10_000;

/// Maximum size of a cluster that is cheap to simulate. A larger one starts only after a confirmation, keeps no snapshots
/// besides its start, and is never simulated a second time unasked.
pub const ORDINARY_NODES_MAX: u32 = 1_000;

/// Returns `true` if a cluster has more than [`ORDINARY_NODES_MAX`] nodes.
pub fn is_large(nodes: u32) -> bool {
    nodes > ORDINARY_NODES_MAX
}

/// A numeric field of the setup form. Append new variants, because shared Lab URLs encode the variant index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Field {
    Nodes,
    Fanout,
    Arity,
    Interval,
    Tokens,
    /// The rate limiter's refill: tokens per second for a token bucket, or the window length for a fixed
    /// window.
    Refill,
    Loss,
    Latency,
    Seed,
    /// See [`Scenario::interest`]. This and the following fields can be empty.
    Interest,
    /// The variation of the gossip interval. Without any, all nodes start their rounds at the same time.
    RoundJitter,
    /// The probe timeout. By default it follows the interval and the latency.
    Probe,
}

/// The labels and valid range of a numeric field in the settings form.
#[derive(Debug)]
pub struct Spec {
    pub id: &'static str,
    pub label: &'static str,
    /// The unit shown next to the field, such as "ms"; empty for a plain count.
    pub unit: &'static str,
    /// The word that follows the allowed range in an error message, as in "1 to 10,000 nodes".
    noun: &'static str,
    /// The factor that converts the entered number to the stored integer. If it exceeds 1, the user can enter
    /// fractions.
    scale: u32,
    values: RangeInclusive<u64>,
}

impl Field {
    pub fn is_optional(self) -> bool {
        matches!(self, Self::Interest | Self::RoundJitter | Self::Probe)
    }

    pub fn spec(self, limiter: LimiterKind) -> Spec {
        let is_window = limiter == LimiterKind::Window;
        let most = u32::MAX.into();
        let (id, label, unit, noun, scale, values) = match self {
            Self::Nodes => ("nodes", "Nodes", "", "nodes", 1, 1..=NODES_MAX.into()),
            Self::Fanout => ("fanout", "Fanout", "", "members", 1, 0..=FANOUT_MAX.into()),
            Self::Arity => ("arity", "Arity", "", "children", 1, 0..=ARITY_MAX.into()),
            Self::Interval => ("interval", "Interval", "ms", "ms", 1, 10..=3_600_000),
            Self::Tokens if is_window => ("tokens", "Tokens", "", "tokens", 1, 0..=most),
            Self::Tokens => ("tokens", "Bucket size", "", "tokens", 1, 0..=most),
            Self::Refill if is_window => ("refill", "Window length", "s", "seconds", 1_000, 1..=86_400_000),
            Self::Refill => ("refill", "Refill", "/ s", "tokens per second", 1, 0..=most),
            Self::Loss => ("loss", "Message loss", "%", "%", 10_000, 0..=1_000_000),
            Self::Latency => ("latency", "Latency", "ms", "ms", 1_000, 10..=30_000_000),
            Self::Seed => ("seed", "Seed", "", "", 1, 0..=u64::MAX),
            Self::Interest => ("interest", "Lose interest after", "", "contacts", 1, 0..=100),
            Self::RoundJitter => ("round-jitter", "Round jitter", "%", "%", 1, 0..=100),
            Self::Probe => ("probe", "Probe timeout", "ms", "ms", 1, 10..=3_600_000),
        };
        Spec { id, label, unit, noun, scale, values }
    }
}

/// A change that the user makes in the setup form.
#[derive(Clone, Debug, PartialEq)]
pub enum Edit {
    Type(Field, String),
    Strategy(Strategy),
    Mode(Mode),
    Limiter(LimiterKind),
    Variation(Variation),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LimiterKind {
    /// A token bucket that refills continuously.
    Bucket,
    /// A fixed window whose tokens are reset periodically.
    Window,
    Unlimited,
}

/// The values of the form in which the user configures the simulated cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    pub strategy: Strategy,
    /// Whether a gossip exchange pushes, pulls or does both.
    pub mode: Mode,
    pub limiter: LimiterKind,
    pub variation: Variation,
    /// The unparsed text that the user entered in each numeric field.
    pub typed: BTreeMap<Field, String>,
    /// Custom node names. They are used only while the list has exactly one name for each node.
    pub names: Vec<NodeId>,
}

impl Default for Setup {
    /// Returns a setup of fifty nodes, with a latency high enough for the user to see messages move.
    fn default() -> Self {
        let typed = [
            (Field::Nodes, "50"),
            (Field::Fanout, "1"),
            (Field::Arity, "2"),
            (Field::Interval, "1000"),
            (Field::Tokens, "256"),
            (Field::Refill, "128"),
            (Field::Loss, "0"),
            (Field::Latency, "100"),
            (Field::Seed, "42"),
        ];
        Self {
            strategy: Strategy::Hybrid,
            mode: Mode::PushPull,
            limiter: LimiterKind::Bucket,
            variation: Variation::Even,
            typed: typed.map(|(field, text)| (field, text.to_owned())).into(),
            names: Vec::new(),
        }
    }
}

/// The error message for each invalid field of the settings form.
pub type Errors = Map<Field, String>;

impl Setup {
    /// Returns the form values that give `scenario`, apart from its actions, or `None` if there are none.
    pub fn of(scenario: &Scenario) -> Option<Self> {
        let Scenario { nodes, seed, tuning, network, interest, .. } = *scenario;
        let mut setup =
            Self::default().with(Field::Nodes, nodes.to_string()).with(Field::Seed, seed.to_string());
        setup = setup.with_value(Field::Probe, tuning.probe_us.as_millis());
        setup = setup.with_value(Field::RoundJitter, tuning.jitter_percent.into());
        if interest > 0 {
            setup = setup.with_value(Field::Interest, interest.into());
        }
        setup.with_settings(tuning, network)
    }

    /// Returns `true` if the nodes push at random, so that they can lose interest.
    pub fn can_lose_interest(&self) -> bool {
        self.strategy == Strategy::Random && self.mode == Mode::Push
    }

    /// Returns the optional fields that the form shows: those that apply, and those that a link has set.
    pub fn optional_fields(&self) -> Vec<Field> {
        let is_shown = |field: &Field| match field {
            Field::Interest => self.can_lose_interest(),
            field => self.typed.contains_key(field),
        };
        [Field::Interest, Field::RoundJitter, Field::Probe].into_iter().filter(is_shown).collect()
    }

    fn is_empty(&self, field: Field) -> bool {
        self.text(field).trim().is_empty()
    }

    pub fn text(&self, field: Field) -> &str {
        self.typed.get(&field).map_or("", String::as_str)
    }

    /// Sets a field's text.
    #[must_use]
    pub fn with(mut self, field: Field, text: impl Into<String>) -> Self {
        self.typed.insert(field, text.into());
        self
    }

    /// Sets the rate limiter kind, and resets the token count and refill to that kind's defaults. A token
    /// bucket uses the engine's defaults, and a fixed window uses those of Riak Core.
    #[must_use]
    pub fn with_limiter(self, limiter: LimiterKind) -> Self {
        if self.limiter == limiter {
            return self;
        }
        let (tokens, refill) = match limiter {
            LimiterKind::Window => ("45", "10"),
            LimiterKind::Bucket | LimiterKind::Unlimited => ("256", "128"),
        };
        Self { limiter, ..self }.with(Field::Tokens, tokens).with(Field::Refill, refill)
    }

    #[must_use]
    pub fn edited(self, edit: Edit) -> Self {
        match edit {
            Edit::Type(field, text) => self.with(field, text),
            Edit::Strategy(strategy) => Self { strategy, ..self },
            Edit::Mode(mode) => Self { mode, ..self },
            Edit::Limiter(limiter) => self.with_limiter(limiter),
            Edit::Variation(variation) => Self { variation, ..self },
        }
    }

    /// Copies the gossip and limiter settings from `tuning`.
    #[must_use]
    pub fn with_tuning(self, tuning: &Tuning) -> Self {
        let setup = Self { strategy: tuning.strategy, mode: tuning.mode, ..self }
            .with_value(Field::Fanout, tuning.fanout.into())
            .with_value(Field::Arity, tuning.arity.into())
            .with_value(Field::Interval, tuning.interval_us.as_micros() / 1_000);
        let (limiter, tokens, refill) = match tuning.limiter {
            LimiterConfig::Unlimited => return Self { limiter: LimiterKind::Unlimited, ..setup },
            LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
                (LimiterKind::Bucket, capacity, refill_per_s.into())
            }
            LimiterConfig::Window { tokens, period_us, .. } => {
                (LimiterKind::Window, tokens, period_us.as_micros().div_ceil(1_000))
            }
        };
        Self { limiter, ..setup }.with_value(Field::Tokens, tokens.into()).with_value(Field::Refill, refill)
    }

    fn with_value(self, field: Field, value: u64) -> Self {
        let scale = field.spec(self.limiter).scale;
        self.with(field, (value as f64 / f64::from(scale)).to_string())
    }

    /// Returns a copy of these form values with the given gossip and network settings, or `None` if the form
    /// cannot represent those settings.
    pub(crate) fn with_settings(&self, tuning: Tuning, network: Network) -> Option<Self> {
        let (variation, median_us) = match network.latency {
            Latency::Fixed(us) => (Variation::Fixed, us.as_micros()),
            Latency::Uniform { min_us, max_us } => {
                (Variation::Even, min_us.as_micros().saturating_add(max_us.as_micros()).div_ceil(2))
            }
            Latency::LongTail { median_us, .. } => (Variation::LongTail, median_us.as_micros()),
        };
        let setup = Self { variation, ..self.clone() }
            .with_tuning(&tuning)
            .with_value(Field::Loss, network.loss_ppm.into())
            .with_value(Field::Latency, median_us);
        let means = setup.scenario().ok().map(|scenario| (scenario.tuning, scenario.network));
        (means == Some((tuning, network))).then_some(setup)
    }

    /// Converts the form values to a simulator scenario, or returns the validation errors.
    pub fn scenario(&self) -> Result<Scenario, Errors> {
        let mut errors = Errors::new();
        let mut value = |field| self.value(field).map_err(|why| errors.insert(field, why)).unwrap_or(0);
        let [nodes, fanout, arity, tokens, loss_ppm] =
            [Field::Nodes, Field::Fanout, Field::Arity, Field::Tokens, Field::Loss]
                .map(|field| value(field) as u32);
        let [interval, latency_us, seed] = [Field::Interval, Field::Latency, Field::Seed].map(&mut value);
        let refill = if self.limiter == LimiterKind::Unlimited { 0 } else { value(Field::Refill) };
        let interest = if self.can_lose_interest() { value(Field::Interest) as u32 } else { 0 };
        let [jitter, probe_ms] =
            [Field::RoundJitter, Field::Probe].map(|field| (!self.is_empty(field)).then(|| value(field)));
        if !errors.is_empty() {
            return Err(errors);
        }
        let interval_us = Duration::from_millis(interval);
        let defaults = Tuning::default();
        // Probe once per gossip round. On a slow network, probe less often, so that a response has ample time to arrive.
        let usual_probe_us = interval_us.max(Duration::from_micros(latency_us.saturating_mul(8)));
        let tuning = Tuning {
            strategy: self.strategy,
            mode: self.mode,
            fanout,
            arity,
            interval_us,
            jitter_percent: jitter.map_or(defaults.jitter_percent, |percent| percent as u8),
            probe_us: probe_ms
                .map_or(usual_probe_us.clamp(INTERVAL_MIN, INTERVAL_MAX), Duration::from_millis),
            link_idle_us: (interval_us * 10).max(defaults.link_idle_us),
            limiter: limiter(self.limiter, tokens, refill),
            ..defaults
        };
        let latency = self.variation.around(Duration::from_micros(latency_us));
        let network = Network { latency, loss_ppm, ..Network::default() };
        let name = "lab".to_owned();
        let names = self.names.clone();
        let mut scenario = Scenario::new(nodes)
            .with_name(name)
            .with_seed(seed)
            .with_names(names)
            .with_tuning(tuning)
            .with_interest(interest)
            .with_network(network);
        if jitter == Some(0) {
            scenario.first_round = FirstRound::After(interval_us);
        }
        if !scenario.has_all_names() {
            scenario.names.clear();
        }
        Ok(scenario)
    }

    /// Parses a field as a number: `12`, `0.5`, `.5`, `-3`, `1e3`.
    pub fn number(&self, field: Field) -> Option<f64> {
        number(self.text(field).trim())
    }

    /// Returns a note for the user if the value in `field` is valid but unusual, such as a fanout of 0.
    pub fn note(&self, field: Field) -> Option<&'static str> {
        if field == Field::Interest {
            return Some(
                "The number of contacts that deliver nothing new (k). If it is empty, nodes never lose interest.",
            );
        }
        let value = self.number(field)?;
        match field {
            Field::Nodes if value == 1.0 => Some("A single node has no peers to gossip with."),

            Field::Fanout if value == 0.0 => {
                Some("No peers are contacted, which disables anti-entropy and failure detection.")
            }
            Field::Arity if value == 0.0 => Some("The tree has no edges, so writes are not forwarded."),
            Field::Arity if value == 1.0 => Some("The tree is a chain, with one hop per node."),
            Field::Loss if value == 100.0 => Some(
                "All messages except handshakes are lost. Writes do not propagate, and members mark \
                 each other down.",
            ),
            Field::Loss if value > 0.0 => Some(
                "Drops whole messages, except handshakes. TCP would resend them, and so turn loss into delay.",
            ),
            Field::RoundJitter if value == 0.0 => {
                Some("All nodes start their rounds at the same time, as the theory assumes.")
            }
            Field::Tokens if value == 0.0 => Some("Without tokens, nodes send only handshakes."),
            _ => None,
        }
    }

    /// Parses a field and converts it to its stored unit, or returns an error that states the allowed range.
    pub fn value(&self, field: Field) -> Result<u64, String> {
        if field.is_optional() && self.is_empty(field) {
            return Ok(0);
        }
        let Spec { noun, scale, values, .. } = field.spec(self.limiter);
        let text = self.text(field).trim();
        let ends = [*values.start(), *values.end()];
        let (value, [low, high]) = if scale == 1 {
            (whole_number(text).map(|value| values.contains(&value).then_some(value)), ends.map(group))
        } else {
            let scale = f64::from(scale);
            let [low, high] = ends.map(|end| end as f64 / scale);
            let scaled = |typed: f64| (low..=high).contains(&typed).then(|| (typed * scale).round() as u64);
            (number(text).map(scaled), [low.to_string(), high.to_string()])
        };
        let wrong = match value {
            Some(Some(value)) => return Ok(value),
            Some(None) => format!("{text} is out of range"),
            None if text.is_empty() => "Enter a number".to_owned(),
            None => format!("“{text}” is not a valid number"),
        };
        Err(format!("{wrong}: {low} to {high} {noun}").trim_end().to_owned() + ".")
    }

    /// Returns the rate limiter configuration that the form specifies, or an error message if its fields are
    /// invalid.
    pub fn limiter_config(&self) -> Result<LimiterConfig, String> {
        Ok(limiter(self.limiter, self.value(Field::Tokens)? as u32, self.value(Field::Refill)?))
    }
}

fn limiter(kind: LimiterKind, tokens: u32, refill: u64) -> LimiterConfig {
    match kind {
        LimiterKind::Unlimited => LimiterConfig::Unlimited,
        LimiterKind::Bucket => token_bucket(tokens, refill as u32),
        LimiterKind::Window => fixed_window(tokens, Duration::from_millis(refill)),
    }
}

impl LimiterKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Bucket => "bucket",
            Self::Window => "window",
            Self::Unlimited => "unlimited",
        }
    }

    pub fn parse(word: &str) -> Self {
        match word {
            "window" => Self::Window,
            "unlimited" => Self::Unlimited,
            _ => Self::Bucket,
        }
    }
}

/// Parses a whole number, also with the separators that the dashboard writes: `1,000`.
fn whole_number(text: &str) -> Option<u64> {
    let number = text.replace(',', "").parse().ok()?;
    (!text.contains(',') || group(number) == text).then_some(number)
}

/// Parses a number with a decimal point or comma. Ambiguous input such as `1,000` is rejected.
fn number(text: &str) -> Option<f64> {
    let (whole, fraction) = text.split_once(',').unwrap_or((text, ""));
    let is_grouped = fraction.len() == 3 && !whole.trim_start_matches(['-', '0']).is_empty();
    let text = if fraction.is_empty() || is_grouped { text } else { &[whole, ".", fraction].concat() };
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(field: Field, text: &str, expected: Result<(), &str>) {
        let outcome = Setup::default().with(field, text).scenario();
        match (outcome, expected) {
            (Ok(scenario), Ok(())) => assert_eq!(scenario.check(), Ok(()), "{field:?} {text}"),
            (Err(errors), Err(part)) => {
                let error = &errors[&field];
                assert!(error.contains(part), "{field:?} {text}: {error}");
                assert_eq!(errors.len(), 1);
            }
            (outcome, _) => panic!("{field:?} {text}: {outcome:?}"),
        }
    }

    #[test]
    fn field_values_yield_scenario_or_error() {
        for text in ["0", "10001", "-1", "", "many", "1.5", "99999999999999999999"] {
            check(Field::Nodes, text, Err("1 to 10,000 nodes"));
        }
        check(Field::Nodes, " 7 ", Ok(()));
        check(Field::Nodes, "1,000", Ok(()));
        check(Field::Nodes, "1,5", Err("not a valid number"));
        check(Field::Fanout, "0", Ok(()));
        check(Field::Fanout, "65", Err("0 to 64"));
        check(Field::Arity, "0", Ok(()));
        check(Field::Interval, "9", Err("10 to 3,600,000 ms"));
        check(Field::Tokens, "0", Ok(()));
        check(Field::Tokens, "1", Ok(()));
        check(Field::Refill, "0", Ok(()));
        check(Field::Loss, "100", Ok(()));
        check(Field::Loss, "100.1", Err("0 to 100 %"));
        check(Field::Loss, "NaN", Err("not a valid number"));
        check(Field::Loss, "inf", Err("not a valid number"));
        check(Field::Latency, "0", Err("0.01 to 30000 ms"));
        check(Field::Latency, "0.01", Ok(()));
        check(Field::Latency, "30000", Ok(()));
        check(Field::Seed, "18446744073709551615", Ok(()));
        check(Field::Seed, "x", Err("not a valid number"));
    }

    #[test]
    fn range_limits_produce_valid_scenarios() {
        for limiter in [LimiterKind::Bucket, LimiterKind::Window, LimiterKind::Unlimited] {
            for variation in [Variation::Fixed, Variation::Even, Variation::LongTail] {
                for (tokens, latency) in [("0", "0.01"), ("1", "30000"), ("9", "1")] {
                    let setup = Setup { limiter, variation, ..Setup::default() }
                        .with(Field::Tokens, tokens)
                        .with(Field::Latency, latency);
                    let scenario = setup.scenario().expect("within the ranges");
                    assert_eq!(scenario.check(), Ok(()), "{setup:?}");
                }
                assert_eq!(LimiterKind::parse(limiter.as_str()), limiter);
                assert_eq!(Variation::named(variation.as_str()), Some(variation));
            }
        }
    }

    #[test]
    fn values_are_scaled_by_unit() {
        let setup = Setup::default().with(Field::Loss, "12.5").with(Field::Latency, "2.5");
        let scenario = setup.scenario().expect("valid");
        assert_eq!(scenario.network.loss_ppm, 125_000);
        assert_eq!(scenario.network.latency.median(), Duration::from_micros(2_500));
        assert_eq!(scenario.tuning.interval_us, Duration::from_secs(1));
    }

    #[test]
    fn unusual_values_have_notes() {
        for (field, text) in
            [(Field::Nodes, "1"), (Field::Loss, "100"), (Field::Tokens, "0"), (Field::Arity, "0")]
        {
            assert!(Setup::default().with(field, text).note(field).is_some(), "{field:?}");
        }
        assert_eq!(Setup::default().note(Field::Nodes), None);
    }

    #[test]
    fn tuning_is_represented_exactly_or_rejected() {
        let start = Setup::default().with(Field::Nodes, "7");
        for setup in [
            start.clone().with(Field::Latency, "0.01").with(Field::Loss, "0.0001"),
            start.clone().with(Field::Latency, "29999.999").with(Field::Interval, "10"),
            start.clone().with_limiter(LimiterKind::Window).with(Field::Fanout, "3"),
            Setup { variation: Variation::LongTail, strategy: Strategy::Tree, ..start.clone() },
            Setup { variation: Variation::Fixed, mode: Mode::Push, ..start.clone() },
        ] {
            let scenario = setup.scenario().expect("a valid setup");
            assert_eq!(start.with_settings(scenario.tuning, scenario.network), Some(setup));
        }
        let scenario = start.scenario().expect("a valid setup");
        let odd = Tuning { suspicion_mult: 9, ..scenario.tuning };
        assert_eq!(start.with_settings(odd, scenario.network), None);
    }

    #[test]
    fn decimal_comma_is_accepted() {
        let check = |text: &str, expected| assert_eq!(number(text), expected, "{text}");
        check("0,5", Some(0.5));
        check("12,25", Some(12.25));
        check("0,125", Some(0.125));
        check(".5", Some(0.5));
        check("1e3", Some(1_000.0));
        check("1,000", None);
        check("1,2,3", None);
        check("inf", None);
        check("", None);
    }
}
