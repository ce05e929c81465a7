//! The shapes from which cards compose their pictures.

use crate::browser::canvas::Size;
use crate::draw::layout::{Point, Segment};
use crate::draw::nodes::lost_messages;
use crate::draw::shapes::{Color, Ink, Label, Layer, Shapes, arrowhead, layer, trimmed};
use rumormill_core::Instant;
use rumormill_sim::InFlight;
use std::f32::consts::{FRAC_PI_2, TAU};

/// A rectangle of the picture.
#[derive(Clone, Copy, Debug)]
pub(super) struct Area {
    corner: Point,
    size: Size,
}

impl Area {
    /// Returns the point at these fractions of the width and the height.
    pub(super) fn at(self, x: f32, y: f32) -> Point {
        Point::new(self.corner.x + x * self.size.width, self.corner.y + y * self.size.height)
    }

    pub(super) fn width(self) -> f32 {
        self.size.width
    }

    /// Returns the length of the shorter side.
    pub(super) fn side(self) -> f32 {
        self.size.width.min(self.size.height)
    }

    /// Divides the area across its longer side. The first part gets the fraction `share`.
    pub(super) fn split(self, share: f32) -> [Self; 2] {
        let Size { width, height } = self.size;
        if width > height {
            let rest = Self { corner: self.at(share, 0.0), size: Size::new(width * (1.0 - share), height) };
            [Self { size: Size::new(width * share, height), ..self }, rest]
        } else {
            let rest = Self { corner: self.at(0.0, share), size: Size::new(width, height * (1.0 - share)) };
            [Self { size: Size::new(width, height * share), ..self }, rest]
        }
    }

    /// Returns the area without a strip of `height` at its top.
    pub(super) fn below(self, height: f32) -> Self {
        let corner = Point::new(self.corner.x, self.corner.y + height);
        Self { corner, size: Size::new(self.size.width, self.size.height - height) }
    }

    /// Returns `count` points on a circle, clockwise from the top. The circle is `margin` away from the nearest edge.
    pub(super) fn ring(self, count: u32, margin: f32) -> Vec<Point> {
        let angle = |index: u32| TAU * index as f32 / count as f32 - FRAC_PI_2;
        (0..count)
            .map(|index| self.at(0.5, 0.5).offset_by_angle(angle(index), self.side() / 2.0 - margin))
            .collect()
    }
}

/// A picture under construction. Later shapes cover earlier ones.
#[derive(Debug)]
pub(in crate::cards) struct Picture {
    pub(super) area: Area,
    /// The height of ordinary text, in pixels.
    pub(super) font: f32,
    /// If `false`, a message stays in the middle of a line between its nodes.
    pub(super) is_animated: bool,
    layers: Vec<Layer>,
}

impl Picture {
    pub(in crate::cards) fn new(size: Size, is_animated: bool) -> Self {
        let area = Area { corner: Point::default(), size };
        Self { area, font: (area.side() / 27.0).clamp(10.0, 17.0), is_animated, layers: Vec::new() }
    }

    pub(in crate::cards) fn into_layers(self) -> Vec<Layer> {
        self.layers
    }

    pub(super) fn add(&mut self, color: Color, ink: Ink, shapes: Shapes) {
        self.layers.push(layer(color, 1.0, ink, shapes));
    }

    pub(super) fn text(&mut self, text: &str, at: Point, height: f32, color: Color) {
        self.add(color, Ink::Fill, Shapes::Text(height, Label::new(at, text.to_owned())));
    }

    pub(super) fn caption(&mut self, text: &str, at: Point) {
        self.text(text, at, self.font, Color::Muted);
    }

    pub(super) fn line(&mut self, from: Point, to: Point, color: Color, ink: Ink) {
        self.add(color, ink, Shapes::Lines(vec![Segment::new(from, to)]));
    }

    /// Draws the fraction `progress` of an arrow between two nodes of `radius`.
    pub(super) fn arrow(&mut self, path: Segment, radius: f32, progress: f32, color: Color, ink: Ink) {
        let Segment { from, to } = trimmed(path, radius + 2.0);
        let tip = from.toward(to, if self.is_animated { progress.max(0.01) } else { 1.0 });
        self.line(from, tip, color, ink);
        self.arrowhead(from, tip, color);
    }

    /// Draws an arrow like [`arrow`](Self::arrow), as a curve that passes below the nodes between its ends.
    pub(super) fn curved_arrow(&mut self, path: Segment, radius: f32, progress: f32, color: Color, ink: Ink) {
        const POINTS: u32 = 16;
        let [from, to] = [path.from, path.to].map(|end| Point::new(end.x, end.y + radius));
        let middle = from.toward(to, 0.5);
        let control = Point::new(middle.x, middle.y + from.distance(to) * 0.4);
        let shown = if self.is_animated { progress.max(0.01) } else { 1.0 };
        let at = |index: u32| {
            let part = shown * index as f32 / POINTS as f32;
            from.toward(control, part).toward(control.toward(to, part), part)
        };
        self.add(color, ink, Shapes::Path((0..=POINTS).map(at).collect()));
        self.arrowhead(at(POINTS - 1), at(POINTS), color);
    }

    fn arrowhead(&mut self, from: Point, tip: Point, color: Color) {
        self.add(color, Ink::Stroke(2.0), Shapes::Lines(arrowhead(from, tip, self.font * 0.65).to_vec()));
    }

    pub(super) fn disc(&mut self, at: Point, radius: f32, color: Color) {
        self.add(color, Ink::Fill, Shapes::Circles(radius, vec![at]));
    }

    /// Draws a node with a text in it. Without a `fill`, the node is hollow.
    pub(super) fn node(&mut self, text: &str, at: Point, radius: f32, fill: Option<Color>) {
        self.disc(at, radius, fill.unwrap_or(Color::Ground));
        if fill.is_none() {
            self.add(Color::Alive, Ink::Stroke(2.0), Shapes::Circles(radius - 1.0, vec![at]));
        }
        if !text.is_empty() {
            let height = radius * (2.5 / text.chars().count() as f32).min(1.1);
            self.text(text, at, height, if fill.is_some() { Color::Ground } else { Color::Focus });
        }
    }

    pub(super) fn cross(&mut self, at: Point, radius: f32, color: Color) {
        self.add(color, Ink::Stroke((radius * 0.35).max(2.0)), Shapes::Crosses(radius * 0.7, vec![at]));
    }

    /// Draws a message as a small node. A lost message is crossed out at the partition, which is the picture's vertical axis.
    pub(super) fn message(
        &mut self,
        text: &str,
        flight: &InFlight,
        path: Segment,
        color: Color,
        now: Instant,
    ) {
        let transit_us = flight.arrives_at.since(flight.sent_at).as_micros().max(1);
        let travelled = now.since(flight.sent_at).as_micros() as f32 / transit_us as f32;
        let progress = if self.is_animated { travelled } else { 0.5 };
        let partition = (self.area.at(0.5, 0.0).x - path.from.x) / (path.to.x - path.from.x);
        if flight.lost.is_some() && (progress >= partition || !self.is_animated) {
            self.layers.extend(lost_messages(self.font * 0.5, vec![path.from.toward(path.to, partition)]));
            return;
        }
        let at = path.from.toward(path.to, progress);
        self.line(path.from, if self.is_animated { at } else { path.to }, color, Ink::Stroke(1.5));
        self.node(text, at, self.font * if text.is_empty() { 0.4 } else { 0.85 }, Some(color));
    }
}

/// Returns the line between two nodes, given the positions of all nodes.
pub(super) fn between(places: &[Point], from: u32, to: u32) -> Segment {
    Segment::new(places[from as usize], places[to as usize])
}
