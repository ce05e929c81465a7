//! Turns a scene into shapes. Later layers cover earlier ones.

use super::ring::Ring;
use super::scene::{Arrangement, Device, Dot, Scene, StageNode, Tokens, Trail};
use crate::draw::layout::{Point, Segment};
use crate::draw::looks::Look;
use crate::draw::shapes::{Color, Ink, Label, Layer, Shapes, arrowhead, layer};
use std::f32::consts::{FRAC_PI_2, TAU};

/// How far a path bends towards the centre of the ring, from 0 to 1.
const BEND: f32 = 0.45;

/// The number of straight pieces in a curve.
const PIECES: u32 = 20;

/// The length of a message's tail, as a fraction of its path.
const TAIL: f32 = 0.2;

/// Maximum number of tokens around a node. In a larger bucket, each represents an equal share.
const TOKENS_MAX: u32 = 4;

/// Maximum number of writes that are drawn in a queue.
const QUEUE_MAX: u32 = 9;

/// The radius below which a node has no space for a label, in pixels.
const LABELLED_RADIUS_MIN: f32 = 7.0;

pub(super) fn layers(scene: &Scene, ring: &Ring, selected: Option<usize>) -> Vec<Layer> {
    let tail_length = if scene.is_at_rest { 0.0 } else { TAIL };
    let mut layers = Vec::new();
    layers.extend(scene.split_before.map(|first| partition(scene, ring, first)));
    layers.push(connections(scene, ring));
    for dot in scene.dots.iter().filter(|dot| dot.color.is_none()) {
        layers.extend(message(ring, dot, tail_length));
    }
    layers.extend(scene.trails.iter().flat_map(|trail| line(ring, trail)));
    for dot in scene.dots.iter().filter(|dot| dot.color.is_some()) {
        layers.extend(message(ring, dot, tail_length));
    }
    for (index, node) in scene.nodes.iter().enumerate() {
        draw_node(&mut layers, ring, index, node);
    }
    if let Some(index) = selected {
        layers.push(circle(
            Color::Focus,
            1.0,
            Ink::Stroke(2.0),
            ring.places[index],
            ring.radius_of(index) + 4.0,
        ));
    }
    layers
}

fn draw_node(layers: &mut Vec<Layer>, ring: &Ring, index: usize, node: &StageNode) {
    let at = ring.places[index];
    let radius = ring.radius_of(index);
    if let (Some(progress), Look::Filled(color) | Look::Outlined(color)) = (node.ripple, node.look) {
        layers.push(circle(
            color,
            0.7 * (1.0 - progress),
            Ink::Stroke(2.0),
            at,
            radius * (1.1 + 0.3 * progress),
        ));
    }
    match node.device {
        Device::Server => layers.extend(node.look.layers(vec![at], radius)),
        Device::Phone { .. } => layers.push(phone(node.look, at, radius)),
    }
    if !node.label.is_empty() && radius >= LABELLED_RADIUS_MIN {
        let height = radius * (2.4 / node.label.chars().count() as f32).min(0.85);
        let color = match node.look {
            Look::Filled(_) => Color::Ground,
            Look::Outlined(color) => color,
            _ => Color::Focus,
        };
        let label = Label::new(Point::new(at.x, at.y + 1.0), node.label.clone());
        layers.push(layer(color, 1.0, Ink::Fill, Shapes::Text(height, label)));
        if ring.arrangement != Arrangement::NamedRing && !node.remark.is_empty() {
            let remark = Label::new(Point::new(at.x, at.y + radius * 0.45), node.remark.to_owned());
            layers.push(layer(color, 1.0, Ink::Fill, Shapes::Text(radius * 0.3, remark)));
        }
    }
    if let Some(tokens) = node.tokens {
        layers.extend(token_arcs(tokens, at, radius));
    }
    let cell = (radius * 0.6).max(4.0);
    let inwards = ring.angle(index as f32) + TAU / 2.0;
    for place in 0..node.waiting_count.min(QUEUE_MAX) {
        let center = at.offset_by_angle(inwards, radius * 1.3 + cell * (place as f32 + 1.0));
        layers.push(circle(Color::Fresh, 1.0, Ink::Fill, center, cell * 0.36));
    }
    let Some(name) = &ring.names[index] else { return };
    if ring.is_crowded() && node.look == Look::Unknown {
        return;
    }
    let text = |height, at, text: &str| {
        let labels = vec![Label::new(at, text.to_owned())];
        let color = if node.device == Device::Server { Color::Muted } else { Color::Focus };
        layer(color, 1.0, Ink::Fill, Shapes::SizedLabels(height, name.anchor, labels))
    };
    layers.push(text(ring.font, name.at, &name.text));
    if !node.remark.is_empty() {
        layers.push(text(ring.font - 2.0, Point::new(name.at.x, name.at.y + ring.font * 1.15), node.remark));
    }
}

/// Returns a rectangle with rounded corners, whose height is twice `radius`.
fn phone(look: Look, at: Point, radius: f32) -> Layer {
    let rounding = radius * 0.25;
    let mut outline = Vec::new();
    for (quarter, (across, down)) in
        [(1.0, 1.0), (-1.0, 1.0), (-1.0, -1.0), (1.0, -1.0)].into_iter().enumerate()
    {
        let corner = Point::new(at.x + across * (radius * 0.6 - rounding), at.y + down * (radius - rounding));
        outline.extend((0..=4).map(|piece| {
            corner.offset_by_angle((quarter as f32 + piece as f32 / 4.0) * FRAC_PI_2, rounding)
        }));
    }
    outline.push(outline[0]);
    match look {
        Look::Filled(color) => layer(color, 1.0, Ink::Fill, Shapes::Area(outline)),
        Look::Outlined(color) => layer(color, 1.0, Ink::Stroke(1.75), Shapes::Path(outline)),
        _ => layer(Color::Left, 1.0, Ink::Stroke(1.75), Shapes::Path(outline)),
    }
}

/// Returns the lines between the phones and their hosts.
fn connections(scene: &Scene, ring: &Ring) -> Layer {
    let mut lines = Vec::new();
    for (index, node) in scene.nodes.iter().enumerate() {
        if let Device::Phone { host } = node.device {
            let curve = Curve::new(ring, index, host);
            lines.push(Segment::new(curve.start, curve.end));
        }
    }
    layer(Color::Line, 1.0, Ink::Stroke(1.0), Shapes::Lines(lines))
}

/// Returns one arc for each place in the bucket, clockwise from the top.
fn token_arcs(tokens: Tokens, at: Point, node_radius: f32) -> impl Iterator<Item = Layer> {
    let count = tokens.capacity.clamp(1, TOKENS_MAX);
    let filled = (u64::from(tokens.left) * u64::from(count)).div_ceil(tokens.capacity.max(1).into());
    let width = (node_radius * 0.16).clamp(1.5, 4.0);
    (0..count).map(move |slot| {
        let point = |piece: u32| {
            let part = slot as f32 + 0.08 + 0.84 * piece as f32 / 8.0;
            at.offset_by_angle(TAU * part / count as f32 - FRAC_PI_2, node_radius + width * 1.3)
        };
        let color = if u64::from(slot) < filled { Color::Token } else { Color::Line };
        layer(color, 1.0, Ink::Stroke(width), Shapes::Path((0..=8).map(point).collect()))
    })
}

/// Returns a line through both gaps between the sides.
fn partition(scene: &Scene, ring: &Ring, first: usize) -> Layer {
    let server_count = scene.nodes.iter().filter(|node| node.device == Device::Server).count();
    let end = |index: usize| {
        let position = (index as f32 - 0.5) * scene.nodes.len() as f32 / server_count as f32;
        ring.center.offset_by_angle(ring.angle(position), ring.radius + ring.node_radius + 8.0)
    };
    // A straight line would cross the inner ring of a room.
    let corners = if ring.arrangement == Arrangement::Room {
        vec![end(0), ring.center, end(first)]
    } else {
        vec![end(0), end(first)]
    };
    layer(Color::Down, 0.9, Ink::Dashed(2.0), Shapes::Path(corners))
}

/// Returns a trail, and its arrowhead once it is complete.
fn line(ring: &Ring, trail: &Trail) -> [Layer; 2] {
    let curve = Curve::new(ring, trail.from, trail.to);
    let ink = if trail.is_dashed { Ink::Dashed(1.6) } else { Ink::Stroke(1.6) };
    let mut head = Vec::new();
    // The arrowheads of a full room would hide its phones.
    if trail.progress >= 1.0 && ring.arrangement != Arrangement::Room {
        head.extend(arrowhead(curve.point(0.95), curve.end, (ring.node_radius * 0.35).clamp(3.0, 8.0)));
    }
    [
        layer(trail.color, 0.6, ink, Shapes::Path(curve.points(0.0, trail.progress, PIECES))),
        layer(trail.color, 0.8, Ink::Stroke(1.6), Shapes::Lines(head)),
    ]
}

fn message(ring: &Ring, dot: &Dot, tail_length: f32) -> [Layer; 2] {
    let curve = Curve::new(ring, dot.from, dot.to);
    let (color, radius, opacity) = match dot.color {
        // Dots at rest form a row, and must not touch across a gap.
        Some(color) if tail_length == 0.0 => (color, 4.0, 1.0),
        Some(color) => (color, (ring.node_radius * 0.28).clamp(3.0, 6.5), 1.0),
        None => (Color::ControlMessage, 2.2, 0.7),
    };
    let tail = tapered(&curve.points((dot.progress - tail_length).max(0.0), dot.progress, 4), radius * 0.6);
    [
        layer(color, opacity * 0.35, Ink::Fill, Shapes::Area(tail)),
        circle(color, opacity, Ink::Fill, curve.point(dot.progress), radius),
    ]
}

/// Returns the outline of a line that widens from nothing at its first point to twice `half_width` at its last.
fn tapered(points: &[Point], half_width: f32) -> Vec<Point> {
    let first = points[0];
    let last = points[points.len() - 1];
    let across = (last.y - first.y).atan2(last.x - first.x) + FRAC_PI_2;
    let edge = |(index, point): (usize, &Point), side: f32| {
        point.offset_by_angle(across, side * half_width * index as f32 / (points.len() - 1) as f32)
    };
    let left = points.iter().enumerate().map(|point| edge(point, 1.0));
    let right = points.iter().enumerate().rev().map(|point| edge(point, -1.0));
    left.chain(right).collect()
}

fn circle(color: Color, alpha: f32, ink: Ink, at: Point, radius: f32) -> Layer {
    layer(color, alpha, ink, Shapes::Circles(radius, vec![at]))
}

/// A quadratic curve from the edge of one node to the edge of another.
struct Curve {
    start: Point,
    control: Point,
    end: Point,
}

impl Curve {
    fn new(ring: &Ring, from: usize, to: usize) -> Self {
        let from_radius = ring.radius_of(from);
        let to_radius = ring.radius_of(to);
        let from = ring.places[from];
        let to = ring.places[to];
        let middle = from.toward(to, 0.5);
        // Between neighbours, the full bend would be much longer than the gap.
        let bend = BEND.min(from.distance(to) * 0.8 / middle.distance(ring.center).max(1.0));
        let control = match ring.arrangement {
            // A straight line between two leaves would cross the leaves between them.
            Arrangement::Tree if from.y == to.y => Point::new(middle.x, middle.y + ring.node_radius * 3.0),
            Arrangement::Tree | Arrangement::Room => middle,
            Arrangement::NamedRing | Arrangement::Ring => middle.toward(ring.center, bend),
        };
        let edge = |node: Point, radius: f32| {
            node.toward(control, ((radius + 3.0) / node.distance(control).max(1.0)).min(1.0))
        };
        Self { start: edge(from, from_radius), control, end: edge(to, to_radius) }
    }

    fn point(&self, part: f32) -> Point {
        self.start.toward(self.control, part).toward(self.control.toward(self.end, part), part)
    }

    fn points(&self, first: f32, last: f32, pieces: u32) -> Vec<Point> {
        (0..=pieces).map(|piece| self.point(first + (last - first) * piece as f32 / pieces as f32)).collect()
    }
}
