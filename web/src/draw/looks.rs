//! The shapes of a node in each of its looks. The stage and the simulator share them.

use super::layout::Point;
use super::shapes::{Color, Ink, Layer, Shapes, layer};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Look {
    /// The node runs, and lacks the write.
    #[default]
    Hollow,
    Filled(Color),
    Outlined(Color),
    Suspect,
    Down,
    Unknown,
}

impl Look {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hollow => "hollow",
            Self::Filled(_) => "filled",
            Self::Outlined(_) => "outlined",
            Self::Suspect => "suspect",
            Self::Down => "down",
            Self::Unknown => "unknown",
        }
    }

    /// Returns the shapes of the nodes at `places`, without labels.
    pub fn layers(self, places: Vec<Point>, radius: f32) -> Vec<Layer> {
        let width = outline_width(radius);
        let circles = |radius| Shapes::Circles(radius, places.clone());
        let outline = |color| layer(color, 1.0, Ink::Stroke(width), circles(radius - width / 2.0));
        match self {
            Self::Hollow => vec![outline(Color::Left)],
            Self::Filled(color) => vec![layer(color, 1.0, Ink::Fill, circles(radius))],
            Self::Outlined(color) => vec![layer(color, 0.12, Ink::Fill, circles(radius)), outline(color)],
            Self::Suspect => {
                vec![layer(Color::Suspect, 1.0, Ink::Stroke(width * 1.25), Shapes::Diamonds(radius, places))]
            }
            // A cross inside a tiny circle would be invisible.
            Self::Down if radius < 5.0 => {
                vec![layer(Color::Down, 1.0, Ink::Stroke(1.5), Shapes::Crosses(radius * 0.8, places))]
            }
            Self::Down => vec![
                outline(Color::Down),
                layer(Color::Down, 1.0, Ink::Stroke(width * 1.3), Shapes::Crosses(radius * 0.36, places)),
            ],
            Self::Unknown => vec![layer(Color::Left, 0.8, Ink::Dashed(1.0), circles(radius * 0.85))],
        }
    }
}

pub(super) fn outline_width(radius: f32) -> f32 {
    (radius * 0.09).clamp(1.25, 2.0)
}
