//! Places the routes of a race on one logarithmic time axis, and states its result.

use crate::format::span;
use crate::live::model::sources::gossip::GossipState;
use crate::live::model::sources::propagation::span_with_error;
use crate::live::model::sources::write_route::{Measurement, Stop};
use rumormill_api::demo::gossip::STRATEGIES;
use rumormill_core::{NodeId, Strategy};

/// The times at both ends of the axis, in microseconds. The write itself is drawn at the start.
const START_US: f64 = 100.0;
const END_US: f64 = 20_000_000.0;

/// The labelled times on the axis, in microseconds.
pub const TICKS: [(u64, &str); 6] = [
    (0, "write"),
    (1_000, "1 ms"),
    (10_000, "10 ms"),
    (100_000, "100 ms"),
    (1_000_000, "1 s"),
    (10_000_000, "10 s"),
];

/// One write is a single measurement, so a strategy counts as slower only if it took this many times as long.
const RATIO_MIN: u64 = 2;

#[derive(Debug, Clone, PartialEq)]
pub struct Race {
    pub headline: String,
    pub is_running: bool,
    /// One lane for each strategy, in a fixed order.
    pub lanes: Vec<Lane>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Lane {
    pub strategy: Strategy,
    /// The duration, or the state of the measurement.
    pub result: String,
    /// Says how many nodes the write has missed. It may be empty.
    pub remark: String,
    /// Each mark follows its parent.
    pub marks: Vec<Mark>,
}

/// The arrival of the write on one node. Its coordinates are fractions of the lane.
#[derive(Debug, Clone, PartialEq)]
pub struct Mark {
    pub node: NodeId,
    pub parent: Option<usize>,
    pub description: String,
    pub x: f64,
    pub y: f64,
}

impl Race {
    pub fn new(state: &GossipState) -> Self {
        let route = |strategy| state.race.iter().find(|route| route.announced_strategy == Some(strategy));
        let is_experiment_running = state.experiment().is_some_and(|experiment| experiment.is_running);
        let is_running = is_experiment_running || state.race.iter().any(|route| !route.has_ended);
        let lanes = STRATEGIES.map(|strategy| lane(strategy, route(strategy), is_running));
        let headline = if is_running {
            "One write with each strategy".to_owned()
        } else {
            verdict(route(Strategy::Random), route(Strategy::Tree))
        };
        Self { headline, is_running, lanes: lanes.into() }
    }
}

/// Returns the position of a time on the axis, from 0 to 1.
pub fn position(us: u64) -> f64 {
    ((us as f64).clamp(START_US, END_US) / START_US).ln() / (END_US / START_US).ln()
}

fn lane(strategy: Strategy, route: Option<&Measurement>, is_running: bool) -> Lane {
    let Some(route) = route else {
        let result = if is_running { "waiting…" } else { "no result" };
        return Lane { strategy, result: result.to_owned(), remark: String::new(), marks: Vec::new() };
    };
    let result = match route.duration_us() {
        _ if route.has_outlasted_strategy() => "no result".to_owned(),
        _ if !route.has_ended => "spreading…".to_owned(),
        Some(duration_us) if route.stops.len() > 1 => span_with_error(duration_us, route.error_us()),
        _ => "no result".to_owned(),
    };
    let missed = route.lacking_count();
    let remark = if route.has_ended && missed > 0 { format!("missed {missed}") } else { String::new() };
    let heights = heights(&route.stops);
    let mark = |(stop, y): (&Stop, f64)| Mark {
        node: stop.node.clone(),
        parent: stop.parent,
        description: route.propagation.describe(&stop.node),
        x: position(stop.delay_us),
        y,
    };
    Lane { strategy, result, remark, marks: route.stops.iter().zip(heights).map(mark).collect() }
}

/// Gives each stop without children its own row, and centres every other stop on its descendants.
fn heights(stops: &[Stop]) -> Vec<f64> {
    let mut row_counts = vec![0_usize; stops.len()];
    for (index, stop) in stops.iter().enumerate().rev() {
        row_counts[index] = row_counts[index].max(1);
        if let Some(parent) = stop.parent {
            row_counts[parent] += row_counts[index];
        }
    }
    let mut next_free_rows = vec![0; stops.len()];
    let mut heights = Vec::new();
    for (index, stop) in stops.iter().enumerate() {
        let mut first_row = 0;
        if let Some(parent) = stop.parent {
            first_row = next_free_rows[parent];
            next_free_rows[parent] += row_counts[index];
        }
        next_free_rows[index] = first_row;
        heights.push((first_row as f64 + row_counts[index] as f64 / 2.0) / row_counts[0] as f64);
    }
    heights
}

fn verdict(random: Option<&Measurement>, tree: Option<&Measurement>) -> String {
    let complete_us = |route: &Measurement| {
        let has_missed_nodes =
            route.stops.len() < 2 || route.lacking_count() > 0 || route.has_outlasted_strategy();
        if has_missed_nodes { None } else { route.duration_us() }
    };
    let (Some(random), Some(tree)) = (random, tree) else { return "The race was interrupted".to_owned() };
    let (Some(random_us), Some(tree_us)) = (complete_us(random), complete_us(tree)) else {
        return "No result: a write missed some nodes".to_owned();
    };
    let margin_us = random.error_us() + tree.error_us();
    if random_us.max(tree_us) <= random_us.min(tree_us) * RATIO_MIN + margin_us {
        return "Too close to rank".to_owned();
    }
    format!("Random gossip took {}, the tree {}", span(random_us), span(tree_us))
}
