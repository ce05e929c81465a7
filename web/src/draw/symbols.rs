//! Inline SVG symbols of nodes and messages, for legends and tables. They are generated from the same
//! drawing code as the canvas, so that they look identical.

use super::layout::{Point, Segment};
use super::nodes::{Message, Node, State, WriteState, messages, nodes};
use super::shapes::{Color, Ink, Layer, Shapes, arrowhead, layer};
use std::fmt::Write;
use yew::prelude::*;

/// The side length of a symbol in pixels.
const SIDE: f32 = 16.0;

#[derive(Clone, Copy, Debug)]
pub enum Symbol {
    Node(State, WriteState),
    Message { is_payload: bool },
    Lost,
    Line(Color, Ink),
    Arrow(Color, Ink),
    Circle(Color, Ink),
    Square(Color, Ink),
}

/// An entry in a legend: whether it is shown, its symbol and its description.
pub type LegendEntry = (bool, Symbol, &'static str);

pub fn legend(class: &'static str, entries: &[LegendEntry]) -> Html {
    let shown = entries.iter().filter(|(is_shown, ..)| *is_shown);
    html! {
        <ul {class} aria-label="Legend">
            { for shown.map(|(_, sign, words)| html! { <li>{ sign.html() }{ *words }</li> }) }
        </ul>
    }
}

impl Symbol {
    pub fn html(self) -> Html {
        let from = Point::new(1.0, SIDE / 2.0);
        let to = Point::new(SIDE - 1.0, SIDE / 2.0);
        let line = Shapes::Lines(vec![Segment::new(from, to)]);
        let (color, ink, shapes) = match self {
            Self::Node(state, write) => return node_symbol(state, write),
            Self::Message { is_payload } => return message_symbol(is_payload, false),
            Self::Lost => return message_symbol(true, true),
            Self::Arrow(color, ink) => {
                let head = Shapes::Lines(arrowhead(from, to, 6.0).to_vec());
                return to_svg(&[layer(color, 1.0, ink, line), layer(color, 1.0, Ink::Stroke(1.75), head)]);
            }
            Self::Line(color, ink) => (color, ink, line),
            Self::Circle(color, ink) => (color, ink, Shapes::Circles(6.5, vec![from.toward(to, 0.5)])),
            Self::Square(color, ink) => {
                (color, ink, Shapes::Boxes(vec![(Point::new(2.5, 2.5), Point::new(13.5, 13.5))]))
            }
        };
        to_svg(&[layer(color, 1.0, ink, shapes)])
    }
}

pub fn node_symbol(state: State, write: WriteState) -> Html {
    let at = Point::new(SIDE / 2.0, SIDE / 2.0);
    to_svg(&nodes(&[Node { at, state, write }], 6.0))
}

pub fn message_symbol(is_payload: bool, is_lost: bool) -> Html {
    // The legend symbol shows a message in flight, centred in a small square. Its sender is placed far to the
    // left of the square, because the length of a message's trail is proportional to the distance travelled.
    // A lost message stops halfway, so its receiver is placed equally far to the right.
    let from = Point::new(-35.0, SIDE / 2.0);
    let to = match (is_lost, is_payload) {
        (true, _) => SIDE - from.x,
        (false, true) => 11.0,
        (false, false) => SIDE / 2.0,
    };
    let to = Point::new(to, from.y);
    to_svg(&messages([Message { from, to, progress: 1.0, is_payload, is_lost }].into_iter(), 7.0, true))
}

/// Renders drawing layers as a square SVG image whose sides are `SIDE` pixels long.
pub fn to_svg(layers: &[Layer]) -> Html {
    let seen = layers
        .iter()
        .filter(|layer| !layer.shapes.is_empty() && (layer.color, layer.ink) != (Color::Ground, Ink::Fill));
    html! {
        <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true" class="shape">
            { for seen.map(path) }
        </svg>
    }
}

fn path(layer: &Layer) -> Html {
    let color = match layer.color {
        Color::Healthy => "var(--healthy)",
        Color::Fresh => "var(--write)",
        Color::Rival => "var(--rival)",
        Color::Token => "var(--token)",
        Color::Ground => "var(--surface)",
        Color::ControlMessage => "var(--talk)",
        Color::Suspect => "var(--suspect)",
        Color::Down => "var(--down)",
        Color::Left => "var(--left)",
        _ => "var(--alive)",
    };
    let (fill, stroke, width, dash) = match layer.ink {
        Ink::Fill => (color, "none", 0.0, None),
        Ink::Stroke(width) => ("none", color, width, None),
        Ink::Dashed(width) => ("none", color, width, Some((width * 2.0).to_string())),
    };
    html! {
        <path d={outline(&layer.shapes)} {fill} {stroke} stroke-width={width.to_string()} stroke-dasharray={dash}
            opacity={layer.alpha.to_string()} />
    }
}

/// Returns SVG path data for the shapes. Text, arcs and areas are not supported.
fn outline(shapes: &Shapes) -> String {
    let mut path = String::new();
    let mut add =
        |part: std::fmt::Arguments<'_>| path.write_fmt(part).expect("writing to a string cannot fail");
    match shapes {
        Shapes::Circles(r, at) => {
            for Point { x, y } in at {
                add(format_args!("M{} {y}a{r} {r} 0 1 0 {d} 0a{r} {r} 0 1 0 -{d} 0", x - r, d = 2.0 * r));
            }
        }
        Shapes::Diamonds(r, at) => {
            for Point { x, y } in at {
                add(format_args!("M{x} {}l{r} {r}l-{r} {r}l-{r} -{r}z", y - r));
            }
        }
        Shapes::Crosses(r, at) => {
            for Point { x, y } in at {
                let left = x - r;
                let top = y - r;
                let d = 2.0 * r;
                add(format_args!("M{left} {top}l{d} {d}M{} {top}l-{d} {d}", x + r));
            }
        }
        Shapes::Lines(lines) => {
            for Segment { from, to } in lines {
                add(format_args!("M{} {}L{} {}", from.x, from.y, to.x, to.y));
            }
        }
        Shapes::Boxes(boxes) => {
            for (from, to) in boxes {
                add(format_args!("M{} {}H{}V{}H{}z", from.x, from.y, to.x, to.y, from.x));
            }
        }
        Shapes::Path(_)
        | Shapes::Area(_)
        | Shapes::Labels(..)
        | Shapes::SizedLabels(..)
        | Shapes::Text(..) => {}
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outlines_are_centred_on_positions() {
        let at = vec![Point::new(8.0, 8.0)];
        assert_eq!(outline(&Shapes::Circles(6.0, at.clone())), "M2 8a6 6 0 1 0 12 0a6 6 0 1 0 -12 0");
        assert_eq!(outline(&Shapes::Diamonds(6.0, at.clone())), "M8 2l6 6l-6 6l-6 -6z");
        assert_eq!(outline(&Shapes::Crosses(4.0, at)), "M4 4l8 8M12 4l-8 8");
        let line = Segment::new(Point::new(1.0, 2.0), Point::new(3.0, 4.0));
        assert_eq!(outline(&Shapes::Lines(vec![line])), "M1 2L3 4");
        assert_eq!(outline(&Shapes::Boxes(vec![(line.from, line.to)])), "M1 2H3V4H1z");
    }
}
