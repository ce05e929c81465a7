//! Describes how the latest write has spread: the nodes that have it, and the way by which it reached each.

use super::run::{LATENCY, Run};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Scene, Trail};
use crate::format::span;
use rumormill_core::Duration;
use rumormill_sim::Act;

/// A set of running nodes that have the latest write.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Reach {
    pub node_count: usize,
    /// The time from the write until the last of them received it.
    pub elapsed: Duration,
}

impl Reach {
    /// Counts the running nodes that have the latest write and satisfy `includes`.
    pub(super) fn of(run: &Run, includes: impl Fn(u32) -> bool) -> Self {
        let mut reach = Self::default();
        let Some(write) = run.sim.latest() else { return reach };
        for learned in
            run.running_nodes().filter(|node| includes(*node)).filter_map(|node| write.delivery(node))
        {
            reach.node_count += 1;
            reach.elapsed = reach.elapsed.max(learned.at.since(write.at));
        }
        reach
    }

    pub(super) fn time(self) -> String {
        time(self.elapsed)
    }
}

/// Formats a duration so that no line ends before its unit.
pub(super) fn time(duration: Duration) -> String {
    span(duration.as_micros()).replace(' ', "\u{a0}")
}

pub(crate) fn write(node: u32) -> Act {
    Act::Set { node, key: "key".into(), value: node.into() }
}

/// Fills the nodes that have the write, adds its trails, and counts those nodes in the headline.
pub(crate) fn describe(run: &Run, scene: &mut Scene) {
    for node in run.running_nodes() {
        let stage_node = &mut scene.nodes[node as usize];
        let Some(learned) = run.sim.latest().and_then(|write| write.delivery(node)) else {
            stage_node.description = "lacks the write".to_owned();
            continue;
        };
        stage_node.look = Look::Filled(Color::Fresh);
        stage_node.description = "has the write".to_owned();
        let age = run.sim.now().since(learned.at);
        if age < LATENCY && !run.is_at_rest() {
            stage_node.ripple = Some(age.as_micros() as f32 / LATENCY.as_micros() as f32);
        }
        if learned.from != node {
            scene.trails.push(trail(learned.from, node, Color::Fresh, false));
        }
    }
    let reach = Reach::of(run, |_| true);
    scene.headline = format!("{} of {}", reach.node_count, run.running_nodes().count());
    scene.detail = "running nodes have the write".to_owned();
    if run.is_at_rest() {
        let holder_count = (0..run.sim.nodes()).filter(|node| run.sim.has_latest(*node)).count();
        scene.detail += &match reach.node_count {
            0 if holder_count == 1 => ". Its writer crashed before another node had it.".to_owned(),
            0 if holder_count > 1 => format!(". All {holder_count} nodes that had it have crashed."),
            0 | 1 => ".".to_owned(),
            _ => format!(" after {}.", reach.time()),
        };
    }
    scene.legend = vec![
        LegendItem::new(Look::Filled(Color::Fresh), "has the write"),
        LegendItem::new(Look::Hollow, "lacks it"),
        LegendItem::new(Look::Down, "crashed"),
    ];
}

pub(super) fn trail(from: u32, to: u32, color: Color, is_dashed: bool) -> Trail {
    Trail { from: from as usize, to: to as usize, color, is_dashed, progress: 1.0 }
}
