//! Predicts the fraction of nodes that have a write over time for each gossip strategy, and states the
//! formula and assumptions. The formulas come from the simulator's `theory` module. The points of the curve
//! are expected values under the same models.

use crate::browser::math::pow;
use crate::draw::chart::DataPoint;
use crate::format::{counted, group};
use rumormill_core::broadcast::senders;
use rumormill_core::{Mode, Strategy, Tuning};
use rumormill_sim::{Network, theory};

/// The predicted propagation of a write.
#[derive(Clone, Debug, PartialEq)]
pub struct TheoryLine {
    /// Microseconds since the write, and the fraction of nodes that have it.
    pub points: Vec<DataPoint>,
    /// A short summary of the prediction.
    pub summary: String,
    /// A sentence for the user that gives the prediction's formula and its source.
    pub formula: &'static str,
    /// The assumptions of the prediction that the simulated cluster may not meet.
    pub assumptions: &'static str,
}

/// Maximum number of gossip rounds in a predicted curve. Longer curves are truncated.
const STEPS_MAX: u32 = 400;

/// Predicts how a write spreads among `nodes` nodes without faults. Returns `None` if no formula covers the gossip
/// and network settings.
pub fn line(nodes: u32, tuning: &Tuning, network: &Network) -> Option<TheoryLine> {
    if nodes < 2 || network.loss_ppm > 0 {
        return None;
    }
    match tuning.strategy {
        Strategy::Hybrid => Some(ranges(nodes, tuning, network)),
        Strategy::Tree => tree(nodes, tuning, network),
        Strategy::Random => random(nodes, tuning),
        // Plumtree builds its broadcast tree from the order in which messages happen to arrive, so no formula
        // gives the tree's depth.
        Strategy::Plumtree => None,
    }
}

/// Predicts range-based broadcast, in which each member receives the write once, from the parent given by
/// [`senders`].
fn ranges(nodes: u32, tuning: &Tuning, network: &Network) -> TheoryLine {
    let mut hops = vec![0_u32; nodes as usize];
    for (distance, sender) in senders(nodes, tuning.links_max).into_iter().enumerate().skip(1) {
        hops[distance] = hops[sender as usize] + 1;
    }
    let most = hops.iter().copied().max().unwrap_or(0);
    let reached = |hop: u32| hops.iter().filter(|hops| **hops <= hop).count() as f32 / nodes as f32;
    let latency_us = network.latency.median().as_micros();
    TheoryLine {
        points: (0..=most).map(|hop| DataPoint::new(u64::from(hop) * latency_us, reached(hop))).collect(),
        summary: format!(
            "Hybrid: {}, {} payload messages",
            counted(most as usize, "hop", "hops"),
            group(u64::from(nodes) - 1)
        ),
        formula: "Each message assigns its receiver a range of nodes to forward to. Each of n nodes receives \
            the write once, in about log₁₀ n hops.",
        assumptions: OF_EACH_HOP,
    }
}

/// The assumptions of a prediction that multiplies a hop count by the latency.
const OF_EACH_HOP: &str = "Assumes the median latency on every hop, and established links.";

/// The assumptions of a prediction that counts rounds.
const OF_EACH_ROUND: &str = "Omits a constant. Assumes that all nodes gossip in step, and pass a write on only in the next round; the engine can do so sooner.";

fn tree(nodes: u32, tuning: &Tuning, network: &Network) -> Option<TheoryLine> {
    let hops = theory::tree_hops(nodes, tuning.arity)?;
    let latency_us = network.latency.median().as_micros();
    let mut points = vec![DataPoint::new(0, 1.0 / nodes as f32)];
    let mut reached = 1u64;
    let mut row = 1u64;
    for hop in 1..=hops {
        row = row.saturating_mul(u64::from(tuning.arity));
        reached = reached.saturating_add(row).min(u64::from(nodes));
        points.push(DataPoint::new(u64::from(hop) * latency_us, reached as f32 / nodes as f32));
    }
    Some(TheoryLine {
        points,
        summary: format!(
            "Tree: ≤ {}, ≤ {} payload messages",
            counted(hops as usize, "hop", "hops"),
            group(theory::tree_messages(nodes, tuning.arity))
        ),
        formula: "Each node forwards to its k children, so a write reaches n nodes within ⌈log n / log k⌉ hops.",
        assumptions: OF_EACH_HOP,
    })
}

fn random(nodes: u32, tuning: &Tuning) -> Option<TheoryLine> {
    let rounds = theory::rounds(tuning.mode, nodes)?;
    if tuning.fanout != 1 {
        return None;
    }
    let n = f64::from(nodes);
    let mut informed = 1.0 / n;
    let mut points = vec![DataPoint::new(0, informed as f32)];
    for round in 1..=STEPS_MAX {
        // A node still lacks the write after this round only if no peer pushes the write to it. If pull is
        // enabled, the peer that the node contacts must also lack the write.
        let not_pushed = if tuning.mode == Mode::Pull { 1.0 } else { pow(1.0 - 1.0 / n, n * informed) };
        let not_pulled = if tuning.mode.pulls() { 1.0 - informed } else { 1.0 };
        informed = 1.0 - (1.0 - informed) * not_pushed * not_pulled;
        points.push(DataPoint::new(u64::from(round) * tuning.interval_us.as_micros(), informed as f32));
        if (1.0 - informed) * n < 0.5 {
            break;
        }
    }
    let formula = match tuning.mode {
        Mode::Push => {
            "Push: log₂ n + ln n rounds (Pittel 1987). The curve is the expected coverage after each round."
        }
        Mode::Pull => "Pull: log₂ n + log₂ ln n rounds. The curve is the expected coverage after each round.",
        Mode::PushPull => {
            "Push-pull: log₃ n + log₂ ln n rounds. The curve is the expected coverage after each round."
        }
    };
    Some(TheoryLine {
        points,
        summary: format!("{}: about {rounds:.1} rounds", title(tuning.mode)),
        formula,
        assumptions: OF_EACH_ROUND,
    })
}

fn title(mode: Mode) -> &'static str {
    match mode {
        Mode::Push => "Push",
        Mode::Pull => "Pull",
        Mode::PushPull => "Push-pull",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(nodes: u32, tuning: Tuning) -> Option<TheoryLine> {
        line(nodes, &tuning, &Network::default())
    }

    #[test]
    fn push_curve_matches_formula() {
        let tuning = Tuning { strategy: Strategy::Random, mode: Mode::Push, ..Tuning::default() };
        for nodes in [10, 100, 1_000] {
            let line = of(nodes, tuning).expect("there is a formula");
            let rounds = line.points.len() as f64 - 1.0;
            let formula = theory::push_rounds(nodes);
            assert!((rounds - formula).abs() < 3.0, "{nodes}: {rounds} rounds, {formula}");
            assert!(line.points.is_sorted_by(|a, b| a.at_us < b.at_us));
            assert!(line.points.is_sorted_by(|a, b| a.value < b.value));
        }
    }

    #[test]
    fn push_pull_is_faster_than_push() {
        let rounds = |mode| {
            let tuning = Tuning { strategy: Strategy::Random, mode, ..Tuning::default() };
            of(500, tuning).expect("there is a formula").points.len()
        };
        assert!(rounds(Mode::PushPull) < rounds(Mode::Pull));
        assert!(rounds(Mode::Pull) < rounds(Mode::Push));
    }

    #[test]
    fn tree_reaches_all_nodes_in_expected_hops() {
        let line = of(100, Tuning { strategy: Strategy::Tree, ..Tuning::default() }).expect("arity 2");
        assert_eq!(line.points.len(), 8);
        assert_eq!(line.points[7].value, 1.0);
        assert!(line.summary.contains("198"), "{}", line.summary);
    }

    #[test]
    fn no_curve_without_formula() {
        let random = Tuning { strategy: Strategy::Random, ..Tuning::default() };
        assert_eq!(of(1, random), None);
        assert_eq!(of(9, Tuning { fanout: 0, ..random }), None);
        assert_eq!(of(9, Tuning { strategy: Strategy::Tree, arity: 1, ..random }), None);
        let lossy = Network { loss_ppm: 1, ..Network::default() };
        assert_eq!(line(9, &random, &lossy), None);
        assert_eq!(of(9, Tuning { fanout: 3, ..random }), None);
    }
}
