//! The shapes from which the cards compose their pictures.

use crate::browser::canvas::Size;
use crate::draw::layout::{Point, Segment};
use crate::draw::nodes::{Node, State, WriteState, lost_messages, nodes};
use crate::draw::shapes::{Color, Ink, Label, Layer, Shapes, arrowhead, layer, trimmed};
use rumormill_core::{Instant, Status};
use rumormill_sim::InFlight;
use std::f32::consts::{FRAC_PI_2, TAU};

/// Maximum number of places for tokens in a drawn bucket.
const SLOTS_MAX: u32 = 9;

/// A rectangle of the picture.
#[derive(Clone, Copy, Debug)]
pub struct Area {
    corner: Point,
    size: Size,
}

impl Area {
    /// Returns the point at these fractions of the width and the height.
    pub fn at(self, x: f32, y: f32) -> Point {
        Point::new(self.corner.x + x * self.size.width, self.corner.y + y * self.size.height)
    }

    pub fn width(self) -> f32 {
        self.size.width
    }

    pub fn height(self) -> f32 {
        self.size.height
    }

    /// Returns the area without a strip of `height` at its bottom.
    pub fn above(self, height: f32) -> Self {
        Self { size: Size::new(self.size.width, self.size.height - height), ..self }
    }

    /// Returns the length of the shorter side.
    pub fn side(self) -> f32 {
        self.size.width.min(self.size.height)
    }

    /// Divides the area across its longer side. The first part gets the fraction `share`.
    pub fn split(self, share: f32) -> [Self; 2] {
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
    pub fn below(self, height: f32) -> Self {
        let corner = Point::new(self.corner.x, self.corner.y + height);
        Self { corner, size: Size::new(self.size.width, self.size.height - height) }
    }

    /// Returns `count` points on a circle, clockwise from the top. The circle is `margin` away from the nearest edge.
    pub fn ring(self, count: u32, margin: f32) -> Vec<Point> {
        let angle = |index: u32| TAU * index as f32 / count as f32 - FRAC_PI_2;
        (0..count)
            .map(|index| self.at(0.5, 0.5).offset_by_angle(angle(index), self.side() / 2.0 - margin))
            .collect()
    }
}

/// A picture under construction. Later shapes cover earlier ones.
#[derive(Debug)]
pub struct Picture {
    pub area: Area,
    /// The height of ordinary text, in pixels.
    pub font: f32,
    /// If `false`, a message stays in the middle of a line between its nodes.
    pub is_animated: bool,
    layers: Vec<Layer>,
}

impl Picture {
    pub fn new(size: Size, is_animated: bool) -> Self {
        let area = Area { corner: Point::default(), size };
        Self { area, font: (area.side() / 27.0).clamp(10.0, 17.0), is_animated, layers: Vec::new() }
    }

    pub fn into_layers(self) -> Vec<Layer> {
        self.layers
    }

    pub fn add(&mut self, color: Color, ink: Ink, shapes: Shapes) {
        self.layers.push(layer(color, 1.0, ink, shapes));
    }

    pub fn text(&mut self, text: &str, at: Point, height: f32, color: Color) {
        self.add(color, Ink::Fill, Shapes::Text(height, Label::new(at, text.to_owned())));
    }

    pub fn caption(&mut self, text: &str, at: Point) {
        self.text(text, at, self.font, Color::Muted);
    }

    pub fn line(&mut self, from: Point, to: Point, color: Color, ink: Ink) {
        self.add(color, ink, Shapes::Lines(vec![Segment::new(from, to)]));
    }

    /// Draws the fraction `progress` of an arrow between two nodes of `radius`.
    pub fn arrow(&mut self, path: Segment, radius: f32, progress: f32, color: Color, ink: Ink) {
        let Segment { from, to } = trimmed(path, radius + 2.0);
        let tip = from.toward(to, if self.is_animated { progress.max(0.01) } else { 1.0 });
        self.line(from, tip, color, ink);
        self.arrowhead(from, tip, color);
    }

    /// Draws an arrow like [`arrow`](Self::arrow), as a curve that passes below the nodes between its ends.
    pub fn curved_arrow(&mut self, path: Segment, radius: f32, progress: f32, color: Color, ink: Ink) {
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

    pub fn disc(&mut self, at: Point, radius: f32, color: Color) {
        self.add(color, Ink::Fill, Shapes::Circles(radius, vec![at]));
    }

    /// Draws a node with a text in it. Without a `fill`, the node is hollow.
    pub fn node(&mut self, text: &str, at: Point, radius: f32, fill: Option<Color>) {
        self.disc(at, radius, fill.unwrap_or(Color::Ground));
        if fill.is_none() {
            self.add(Color::Alive, Ink::Stroke(2.0), Shapes::Circles(radius - 1.0, vec![at]));
        }
        if !text.is_empty() {
            let height = radius * (2.5 / text.chars().count() as f32).min(1.1);
            self.text(text, at, height, if fill.is_some() { Color::Ground } else { Color::Focus });
        }
    }

    pub fn cross(&mut self, at: Point, radius: f32, color: Color) {
        self.add(color, Ink::Stroke((radius * 0.35).max(2.0)), Shapes::Crosses(radius * 0.7, vec![at]));
    }

    /// Draws the symbol that all views use for a node in this state.
    pub fn symbol(&mut self, state: State, write: WriteState, at: Point, radius: f32) {
        self.layers.extend(nodes(&[Node { at, state, write }], radius));
    }

    /// Draws the shapes of `draw` faintly.
    pub fn faintly(&mut self, draw: impl FnOnce(&mut Self)) {
        let first = self.layers.len();
        draw(self);
        for layer in &mut self.layers[first..] {
            layer.alpha = 0.2;
        }
    }

    /// Draws a bucket with three tokens in each row, and returns its height. `bottom` is the middle of its bottom edge. In a
    /// large bucket, each drawn token represents an equal share.
    pub fn bucket(&mut self, tokens: u32, capacity: u32, bottom: Point, cell: f32) -> f32 {
        let at = |x: f32, y: f32| Point::new(bottom.x + x * cell, bottom.y - y * cell);
        let slots = capacity.min(SLOTS_MAX);
        let filled = (u64::from(tokens) * u64::from(slots)).div_ceil(capacity.max(1).into());
        let rows = slots.div_ceil(3) as f32 + 0.5;
        let outline = vec![at(-1.9, rows), at(-1.65, 0.0), at(1.65, 0.0), at(1.9, rows)];
        self.add(Color::Alive, Ink::Stroke((cell / 8.0).min(2.0)), Shapes::Path(outline));
        for slot in 0..slots {
            let centre = at((slot % 3) as f32 - 1.0, (slot / 3) as f32 + 0.6);
            let ink = if u64::from(slot) < filled { Ink::Fill } else { Ink::Dashed(1.0) };
            self.add(Color::Token, ink, Shapes::Circles(cell * 0.42, vec![centre]));
        }
        rows * cell
    }

    /// Draws a speech bubble with a node's view of `subject`. Its tail ends at `tip`, and the bubble is above or below that.
    pub fn opinion(&mut self, subject: &str, status: Status, tip: Point, is_above: bool) {
        let color = match status {
            Status::Alive => Color::Healthy,
            Status::Suspect => Color::Suspect,
            Status::Down => Color::Down,
            Status::Joining | Status::Leaving | Status::Left => Color::Muted,
        };
        let text = describe_opinion(subject, status);
        let half_width = text.len() as f32 * 0.31 + 0.5;
        let font = self.font.min((self.area.width() / 2.0 - 2.0) / half_width);
        let direction = if is_above { -1.0 } else { 1.0 };
        let at = |(x, y): (f32, f32)| Point::new(tip.x + x * font, tip.y + y * font * direction);
        let right = [(0.0, 0.0), (0.4, 0.5), (half_width, 0.5), (half_width, 2.2)];
        let left = right.into_iter().rev().map(|(x, y)| (-x, y));
        let outline: Vec<Point> = right.into_iter().chain(left).map(at).collect();
        self.add(Color::Ground, Ink::Fill, Shapes::Area(outline.clone()));
        self.add(color, Ink::Stroke(1.25), Shapes::Path(outline));
        self.text(&text, at((0.0, 1.35)), font, color);
    }

    /// Draws a time axis along the bottom of `area`, with a bar that covers the fraction `share` of it. `end` labels the end of
    /// the axis. Returns the rest of the area.
    pub fn time_bar(&mut self, area: Area, share: f32, end: &str) -> Area {
        let font = self.font;
        let axis = area.above(font * 2.0);
        let start = axis.at(0.04, 1.0);
        let finish = axis.at(0.96, 1.0);
        let bar = |width: f32| {
            Shapes::Boxes(vec![(
                Point::new(start.x, start.y - font * 0.4),
                Point::new(start.x + width, start.y + font * 0.4),
            )])
        };
        let width = finish.x - start.x;
        self.add(Color::Line, Ink::Fill, bar(width));
        if share > 0.0 {
            // The shortest time stays visible.
            self.add(Color::Fresh, Ink::Fill, bar((width * share.min(1.0)).max(2.0)));
        }
        let below = start.y + font * 1.25;
        self.caption("0", Point::new(start.x + font * 0.3, below));
        // On a short axis, the title and the label of the end would read as one result.
        if width > font * 20.0 {
            self.caption("time taken", Point::new(start.x + width / 2.0, below));
        }
        self.caption(end, Point::new(finish.x - end.chars().count() as f32 * font * 0.3, below));
        area.above(font * 2.8)
    }

    /// Draws a message as a small node. A lost message is crossed out at the partition, which is the picture's vertical axis.
    pub fn message(&mut self, text: &str, flight: &InFlight, path: Segment, color: Color, now: Instant) {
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

fn describe_opinion(subject: &str, status: Status) -> String {
    let verb = if status == Status::Left { "has" } else { "is" };
    format!("{subject} {verb} {}", status.as_str())
}

/// Returns the line between two nodes, given the positions of all nodes.
pub fn between(places: &[Point], from: u32, to: u32) -> Segment {
    Segment::new(places[from as usize], places[to as usize])
}
