//! The outlines that distinguish hubs and outbound-only nodes.

use super::layout::{Layout, Point};
use super::shapes::{Color, Ink, Layer, Shapes, layer};
use super::symbols::{LegendEntry, Symbol};
use serde::{Deserialize, Serialize};

const HUB_INK: Ink = Ink::Stroke(1.25);
const OUTBOUND_ONLY_INK: Ink = Ink::Dashed(1.25);

/// The indices of the nodes that have an outline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uplinks {
    pub hubs: Vec<u32>,
    pub outbound_only: Vec<u32>,
}

impl Uplinks {
    /// Adds an outbound-only node, and those of its hubs that are new.
    pub fn add(&mut self, node: u32, hubs: impl Iterator<Item = u32>) {
        self.outbound_only.push(node);
        for hub in hubs {
            if !self.hubs.contains(&hub) {
                self.hubs.push(hub);
            }
        }
    }

    pub fn legend(&self) -> [LegendEntry; 2] {
        [
            (!self.hubs.is_empty(), Symbol::Square(Color::Alive, HUB_INK), "hub"),
            (
                !self.outbound_only.is_empty(),
                Symbol::Circle(Color::Alive, OUTBOUND_ONLY_INK),
                "outbound-only",
            ),
        ]
    }

    pub(super) fn layers(&self, layout: &Layout) -> [Layer; 2] {
        let half = layout.node_radius + (layout.node_radius / 2.0).min(4.5);
        let square = |at: Point| (Point::new(at.x - half, at.y - half), Point::new(at.x + half, at.y + half));
        let squares = self.hubs.iter().filter_map(|node| layout.place(*node)).map(square);
        let circles = self.outbound_only.iter().filter_map(|node| layout.place(*node));
        [
            layer(Color::Alive, 1.0, HUB_INK, Shapes::Boxes(squares.collect())),
            layer(Color::Alive, 1.0, OUTBOUND_ONLY_INK, Shapes::Circles(half, circles.collect())),
        ]
    }
}
