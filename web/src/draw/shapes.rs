//! What every picture of the page is made of: layers of shapes, each with a colour by its role. Only types, and the few
//! shapes that are made of others; [`super::painter`] puts them on a canvas.

use super::layout::Point;

/// A colour by its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    /// What lies under all: it hides lines that pass behind a node.
    Ground,
    Line,
    Muted,
    Alive,
    /// Believed to be something else than it is.
    Suspect,
    /// Down, lost, cut.
    Down,
    Left,
    /// Has, or carries, the latest write.
    Fresh,
    /// Under the line of those who have it.
    FreshSoft,
    /// A message without state.
    Talk,
    /// The selection.
    Focus,
    /// Where most runs lie.
    Band,
}

/// Shapes of one look, painted together.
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
    /// Outlined, so wide.
    Stroke(f32),
    /// Outlined with dashes, so wide.
    Dashed(f32),
}

/// Shapes of one kind.
#[derive(Clone, Debug, PartialEq)]
pub enum Shapes {
    /// Circles of one radius.
    Circles(f32, Vec<Point>),
    /// Diamonds of one half width.
    Diamonds(f32, Vec<Point>),
    /// Diagonal crosses of one half width.
    Crosses(f32, Vec<Point>),
    Lines(Vec<(Point, Point)>),
    /// Arcs around a centre: radius, then start and end angle of each.
    Arcs(Point, f32, Vec<(f32, f32)>),
    /// One line through many points.
    Path(Vec<Point>),
    /// The area that a line through many points encloses.
    Area(Vec<Point>),
    /// Rectangles: one corner, then the opposite one.
    Boxes(Vec<(Point, Point)>),
    /// Words beside or around their places.
    Words(Anchor, Vec<(Point, String)>),
}

/// Where words stand about their place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anchor {
    /// To its right.
    Start,
    /// Around it.
    Middle,
    /// To its left.
    End,
}

impl Shapes {
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Circles(_, places) | Self::Diamonds(_, places) | Self::Crosses(_, places) => {
                places.is_empty()
            }
            Self::Lines(lines) => lines.is_empty(),
            Self::Arcs(_, _, arcs) => arcs.is_empty(),
            Self::Path(points) | Self::Area(points) => points.is_empty(),
            Self::Boxes(boxes) => boxes.is_empty(),
            Self::Words(_, words) => words.is_empty(),
        }
    }
}

pub fn layer(color: Color, alpha: f32, ink: Ink, shapes: Shapes) -> Layer {
    Layer { color, alpha, ink, shapes }
}

pub fn words(anchor: Anchor, words: Vec<(Point, String)>) -> Layer {
    layer(Color::Muted, 1.0, Ink::Fill, Shapes::Words(anchor, words))
}

/// A line from node to node, but for the room that the nodes take.
pub fn trimmed((from, to): (Point, Point), room: f32) -> (Point, Point) {
    let trim = (room / from.distance(to).max(1.0)).min(0.45);
    (from.toward(to, trim), to.toward(from, trim))
}

/// Circles that are open, and as large as full ones of that radius.
pub fn ring(color: Color, radius: f32, places: Vec<Point>) -> Layer {
    let width = (radius * 0.26).clamp(1.25, 2.5);
    layer(color, 1.0, Ink::Stroke(width), Shapes::Circles(radius - width / 2.0, places))
}

/// The two strokes of an arrow's head.
pub fn head(from: Point, to: Point, size: f32) -> [(Point, Point); 2] {
    let angle = (to.y - from.y).atan2(to.x - from.x);
    [0.5, -0.5].map(|turn: f32| {
        let back = angle + std::f32::consts::PI + turn;
        (to, to.beside(back, size))
    })
}
