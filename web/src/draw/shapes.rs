//! Drawing primitives: layers of shapes with semantic colours. [`super::painter`] paints them.

use super::layout::{Point, Segment};

/// A colour, named by its purpose. The theme determines the actual value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    /// The background colour. Nodes are filled with it to hide the lines that pass behind them.
    Ground,
    Line,
    Muted,
    Alive,
    /// The colour for suspected nodes, and for an observed state that differs from the actual state.
    Suspect,
    /// The colour for nodes that are down, lost messages and network partitions.
    Down,
    Left,
    /// The colour for nodes that are known to be healthy.
    Healthy,
    /// The colour for nodes and messages that have the latest write.
    Fresh,
    /// The colour for a write that competes with the latest one.
    Rival,
    /// The fill colour under the curve that shows how many nodes have a write.
    FreshSoft,
    /// The colour for messages that carry no writes.
    ControlMessage,
    /// The colour that highlights the selected node or message.
    Focus,
    /// The colour of the chart area that shows the range of results over many random seeds.
    Band,
    /// The colour of the tokens of a rate limiter.
    Token,
}

/// Shapes that share a style and are painted together.
#[derive(Clone, Debug, PartialEq)]
pub struct Layer {
    pub color: Color,
    pub alpha: f32,
    pub ink: Ink,
    pub shapes: Shapes,
}

/// How shapes are painted.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Ink {
    Fill,
    /// The shapes are outlined with a solid line of this width, in pixels.
    Stroke(f32),
    /// The shapes are outlined with a dashed line of this width, in pixels.
    Dashed(f32),
}

/// A list of shapes of the same kind, such as circles or lines.
#[derive(Clone, Debug, PartialEq)]
pub enum Shapes {
    /// Circles, given by their common radius and the centre of each.
    Circles(f32, Vec<Point>),
    /// Diamonds, given by half of their common width and the centre of each.
    Diamonds(f32, Vec<Point>),
    /// Diagonal crosses, given by half of their common width and the centre of each.
    Crosses(f32, Vec<Point>),
    Lines(Vec<Segment>),
    /// A polyline.
    Path(Vec<Point>),
    /// A polygon.
    Area(Vec<Point>),
    /// Rectangles, given by opposite corners.
    Boxes(Vec<(Point, Point)>),
    /// Labels with a common alignment.
    Labels(Anchor, Vec<Label>),
    /// Labels with a common alignment, and with this height in pixels.
    SizedLabels(f32, Anchor, Vec<Label>),
    /// A centred, bold label with this height in pixels.
    Text(f32, Label),
}

/// A line of text and its anchor point.
#[derive(Clone, Debug, PartialEq)]
pub struct Label {
    pub at: Point,
    pub text: String,
}

impl Label {
    pub const fn new(at: Point, text: String) -> Self {
        Self { at, text }
    }
}

/// Text alignment relative to an anchor point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anchor {
    /// The text starts at its anchor point (left-aligned).
    Start,
    /// The text is centred on its anchor point.
    Middle,
    /// The text ends at its anchor point (right-aligned).
    End,
}

impl Shapes {
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Circles(_, places) | Self::Diamonds(_, places) | Self::Crosses(_, places) => {
                places.is_empty()
            }
            Self::Lines(lines) => lines.is_empty(),
            Self::Path(points) | Self::Area(points) => points.is_empty(),
            Self::Boxes(boxes) => boxes.is_empty(),
            Self::Labels(_, labels) | Self::SizedLabels(_, _, labels) => labels.is_empty(),
            Self::Text(_, label) => label.text.is_empty(),
        }
    }
}

pub fn layer(color: Color, alpha: f32, ink: Ink, shapes: Shapes) -> Layer {
    Layer { color, alpha, ink, shapes }
}

pub fn label_layer(anchor: Anchor, labels: Vec<Label>) -> Layer {
    layer(Color::Muted, 1.0, Ink::Fill, Shapes::Labels(anchor, labels))
}

/// Shortens a line by `margin` pixels at both ends, so that it does not overlap the nodes that it connects.
pub fn trimmed(Segment { from, to }: Segment, margin: f32) -> Segment {
    let trim = (margin / from.distance(to).max(1.0)).min(0.45);
    Segment::new(from.toward(to, trim), to.toward(from, trim))
}

/// Returns the two strokes of an arrowhead.
pub fn arrowhead(from: Point, to: Point, size: f32) -> [Segment; 2] {
    let angle = (to.y - from.y).atan2(to.x - from.x);
    [0.5, -0.5].map(|turn: f32| {
        let back = angle + std::f32::consts::PI + turn;
        Segment::new(to, to.offset_by_angle(back, size))
    })
}
