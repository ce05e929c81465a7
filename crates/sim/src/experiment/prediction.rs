//! Decides which formula applies to a point, and which properties of the model a reader must know to interpret it.

use super::conditions::Conditions;
use super::measure::Measure;
use crate::theory;
use rumormill_core::{LimiterConfig, Mode, Strategy};

/// Number of latencies that a handshake and an exchange take, with a margin. The theory assumes that they fit into a round.
const LATENCIES_PER_ROUND: u64 = 12;

/// Number of rate-limiter tokens that a node may need for each of its contacts and those of its peers, with a margin.
const TOKENS_PER_CONTACT: u64 = 6;

/// Minimum number of nodes for Demers's equation, which describes the limit of large clusters.
const RESIDUE_NODES_MIN: u32 = 100;

/// A test repeats the measurement of these figures.
const ROUNDS_CAVEAT: &str = "The formulas omit a constant, and assume that a node passes a write on only in the next round. The engine can \
    do so sooner: with 100 nodes, its push takes 10.8 rounds, a model with that assumption takes 12.4, and the formula gives 11.2.";

/// The value that a formula gives.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Prediction {
    /// The formula, or its source.
    pub label: &'static str,
    /// The value, in the unit of its measure.
    pub value: f64,
}

/// Returns the theory for a measure, if `conditions` meet its assumptions.
pub fn prediction(measure: Measure, conditions: &Conditions) -> Option<Prediction> {
    let &Conditions { nodes, strategy, mode, fanout, arity, interest, .. } = conditions;
    if !is_ideal(conditions) {
        return None;
    }
    let (label, value) = match (measure, strategy) {
        (Measure::Hops, Strategy::Tree) => ("The tree's depth", theory::tree_hops(nodes, arity)?.into()),
        (_, Strategy::Random) if !has_separate_rounds(conditions) => return None,
        (Measure::Rounds, Strategy::Random) if interest == 0 => match (mode, fanout) {
            (Mode::Push, 1) => ("Pittel: log₂ n + ln n", theory::push_rounds(nodes)),
            (Mode::Push, 2..) => {
                ("ln n / ln (f + 1) + ln n / f", theory::push_rounds_with_fanout(nodes, fanout))
            }
            (Mode::PushPull, 1) => ("log₃ n + log₂ ln n", theory::push_pull_rounds(nodes)),
            (Mode::Pull, 1) => ("log₂ n + log₂ ln n", theory::pull_rounds(nodes)),
            _ => return None,
        },
        (Measure::Residue, Strategy::Random)
            if interest > 0 && nodes >= RESIDUE_NODES_MIN && conditions.warm_up == 0 =>
        {
            ("Demers's equation", theory::residue(interest))
        }
        _ => return None,
    };
    Some(Prediction { label, value })
}

/// Returns the sentences that must accompany `measures` under the conditions of `points`.
pub fn caveats(measures: &[Measure], points: &[Conditions]) -> Vec<&'static str> {
    let mut caveats = Vec::new();
    if points
        .iter()
        .any(|point| point.strategy == Strategy::Random && point.interest == 0 && point.has_faults())
    {
        caveats.push(
            "Faults can speed up random gossip: a broken link or an unanswered probe starts an extra exchange, which also \
             carries the write.",
        );
    }
    if measures.contains(&Measure::Rounds)
        && points.iter().any(|point| prediction(Measure::Rounds, point).is_some())
    {
        caveats.push(ROUNDS_CAVEAT);
    }
    if points.iter().any(|point| point.strategy == Strategy::Tree && point.has_faults()) {
        caveats.push("The tree repairs only when a link breaks, so a missed write arrives late or never.");
    }
    if points.iter().any(|point| point.effective_loss_ppm() > 0) {
        caveats.push("Message loss drops whole messages, whereas TCP resends a lost packet and so turns loss into delay.");
    }
    if measures.contains(&Measure::Bytes) {
        caveats.push("Bytes exclude the headers of TCP, TLS and WebSocket.");
    }
    caveats
}

/// Returns `true` if every message is sent and arrives, and all nodes are alike.
fn is_ideal(conditions: &Conditions) -> bool {
    let is_uniform = conditions.zones.is_none() && conditions.distances.is_none();
    let has_enough_tokens = match conditions.limiter {
        LimiterConfig::Unlimited => true,
        LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
            let refill = u64::from(refill_per_s) * conditions.interval_us.as_micros() / 1_000_000;
            refill.min(capacity.into())
                >= TOKENS_PER_CONTACT * u64::from(conditions.fanout.max(conditions.arity))
        }
        LimiterConfig::Window { .. } => false,
    };
    is_uniform && has_enough_tokens && !conditions.has_faults() && conditions.nodes > 1
}

fn has_separate_rounds(conditions: &Conditions) -> bool {
    let latency = conditions.variation.around(conditions.latency_us).longest();
    conditions.fanout > 0 && latency * LATENCIES_PER_ROUND <= conditions.interval_us
}
