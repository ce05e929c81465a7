//! Draws network partitions and blocked or slow paths. They are known only in simulations and in recordings
//! of simulations.

use crate::draw::layout::{Layout, Point, Segment, Shape};
use crate::draw::shapes::{Color, Ink, Layer, Shapes, arrowhead, layer, trimmed};
use crate::protocol::Frame;
use crate::protocol::paths::{Path, PathState};

pub fn layers(layout: &Layout, frame: &Frame) -> Vec<Layer> {
    let mut layers = cut_marks(layout, &frame.groups);
    layers.extend(paths(layout, &frame.paths));
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

/// Draws blocked and slow network paths as dashed lines, with an arrowhead at each end that cannot receive.
fn paths(layout: &Layout, paths: &[Path]) -> Vec<Layer> {
    let mut cut = Vec::new();
    let mut heads = Vec::new();
    let mut slow = Vec::new();
    for path in paths {
        let Some(line) = layout.line(path.from.into(), path.to.into()) else { continue };
        let line = trimmed(line, layout.node_radius + 4.0);
        let Segment { from, to } = line;
        match path.state {
            PathState::Slow => slow.push(line),
            PathState::Cut | PathState::CutOneWay => cut.push(line),
        }
        match path.state {
            PathState::Slow => {}
            PathState::CutOneWay => heads.extend(arrowhead(from, to, 8.0)),
            PathState::Cut => {
                heads.extend(arrowhead(from, to, 8.0).into_iter().chain(arrowhead(to, from, 8.0)))
            }
        }
    }
    vec![
        layer(Color::Suspect, 0.9, Ink::Dashed(1.5), Shapes::Lines(slow)),
        layer(Color::Down, 0.9, Ink::Dashed(1.75), Shapes::Lines(cut)),
        layer(Color::Down, 1.0, Ink::Stroke(2.0), Shapes::Lines(heads)),
    ]
}

/// Circles each node that a network partition has separated from the first group of nodes. This is used in
/// layouts that do not draw the nodes of a group next to each other.
fn partition_layers(layout: &Layout, groups: &[u8]) -> Vec<Layer> {
    let places = |part: u8| {
        let of_part = layout.nodes.iter().zip(groups).filter(|(_, group)| **group == part);
        of_part.map(|(place, _)| *place).collect::<Vec<Point>>()
    };
    let parts = groups.iter().max().copied().unwrap_or(0);
    let rim = |part: u8| layout.node_radius + 2.0 + 2.0 * f32::from(part.min(4));
    (1..=parts)
        .map(|part| layer(Color::Down, 0.9, Ink::Dashed(1.5), Shapes::Circles(rim(part), places(part))))
        .collect()
}

/// Draws a line between the groups of nodes that a network partition has formed.
fn cut_marks(layout: &Layout, groups: &[u8]) -> Vec<Layer> {
    if layout.shape != Shape::Ring {
        return partition_layers(layout, groups);
    }
    let arcs = layout.arcs(groups);
    if arcs.len() < 2 {
        return Vec::new();
    }
    // End each line before the node labels.
    let length = layout.radius + layout.node_radius + 6.0;
    let borders = arcs
        .iter()
        .map(|(start, ..)| Segment::new(layout.center, layout.center.offset_by_angle(*start, length)));
    vec![layer(Color::Down, 1.0, Ink::Stroke(3.0), Shapes::Lines(borders.collect()))]
}
