//! The appearance of nodes and messages in all views. A node's shape indicates its state, and blue indicates
//! that it has the write whose propagation is being shown.

use super::layout::{Point, Segment};
use super::looks::{Look, outline_width};
use super::shapes::{Color, Ink, Layer, Shapes, layer};
use rumormill_core::Status;
use serde::{Deserialize, Serialize};

/// A node's state, either as it really is or as another node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Alive,
    /// The node is running, but has not received anything from a peer yet.
    Joining,
    /// The node's process is suspended.
    Paused,
    /// The node is running, but has lost interest in spreading its writes.
    Uninterested,
    /// The node is unresponsive: a response that was expected from it is overdue.
    Silent,
    Suspect,
    Down,
    /// The node has left the cluster gracefully, or has not started yet.
    Left,
    Unknown,
}

/// Whether a node has received the write whose propagation is being shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteState {
    Has,
    Lacks,
    /// There is no information on whether the node has the write.
    Unknown,
}

impl From<bool> for WriteState {
    fn from(has: bool) -> Self {
        if has { Self::Has } else { Self::Lacks }
    }
}

impl WriteState {
    pub fn label(self) -> &'static str {
        match self {
            Self::Has => "has the write",
            Self::Lacks => "not received",
            Self::Unknown => "unknown",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Node {
    /// The centre of the node's symbol on the canvas.
    pub at: Point,
    pub state: State,
    pub write: WriteState,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Message {
    pub from: Point,
    pub to: Point,
    /// How far the message has travelled, from 0 (at the sender) to 1 (at the receiver).
    pub progress: f32,
    /// Whether this kind of message can carry writes.
    pub is_payload: bool,
    pub is_lost: bool,
}

/// The point at which the animation of a lost message stops, as a fraction of the distance from sender to
/// receiver.
const LOST_AT: f32 = 0.5;

/// The length of the trail drawn behind a moving message, as a fraction of the distance from sender to
/// receiver.
const TAIL: f32 = 0.2;

impl From<Option<Status>> for State {
    fn from(believed: Option<Status>) -> Self {
        match believed {
            Some(Status::Alive) => Self::Alive,
            Some(Status::Joining) => Self::Joining,
            Some(Status::Suspect) => Self::Suspect,
            Some(Status::Down) => Self::Down,
            Some(Status::Leaving | Status::Left) => Self::Left,
            None => Self::Unknown,
        }
    }
}

impl Message {
    /// Returns the message's current position.
    pub fn at(&self) -> Point {
        self.from.toward(self.to, if self.is_lost { self.progress.min(LOST_AT) } else { self.progress })
    }
}

pub fn nodes(nodes: &[Node], radius: f32) -> Vec<Layer> {
    let places = |wanted: &dyn Fn(State, WriteState) -> bool| -> Vec<Point> {
        nodes.iter().filter(|node| wanted(node.state, node.write)).map(|node| node.at).collect()
    };
    let is = |wanted| places(&|state, _| state == wanted);
    let has = |wanted| places(&|state, write| state == wanted && write == WriteState::Has);
    let is_open = |state, write| state != State::Joining && write != WriteState::Has;
    let is_full = |state, write| (state, write) == (State::Alive, WriteState::Has);
    let is_up = |state| matches!(state, State::Alive | State::Joining | State::Paused | State::Uninterested);
    let bars = is(State::Paused).into_iter().flat_map(|at| bars(at, radius)).collect();
    // Joining, unresponsive and suspected nodes are drawn with special shapes. To keep those shapes
    // recognisable, such a node gets a blue dot instead of a blue fill when it has the displayed write.
    let doubted = |state, write| {
        write == WriteState::Has && matches!(state, State::Joining | State::Silent | State::Suspect)
    };
    let unknown = |state, write| (state, write) == (State::Alive, WriteState::Unknown);
    let full = |color, radius, places| layer(color, 1.0, Ink::Fill, Shapes::Circles(radius, places));
    let dashed =
        |color, width, radius, places| layer(color, 1.0, Ink::Dashed(width), Shapes::Circles(radius, places));
    let mut layers =
        vec![full(Color::Ground, radius, places(&|state, write| is_up(state) && !is_full(state, write)))];
    for (look, places) in [
        (Look::Hollow, places(&|state, write| is_up(state) && is_open(state, write))),
        (Look::Outlined(Color::Fresh), has(State::Paused)),
        (Look::Outlined(Color::Fresh), has(State::Uninterested)),
        (Look::Filled(Color::Fresh), places(&is_full)),
        (Look::Suspect, is(State::Suspect)),
        (Look::Down, is(State::Down)),
    ] {
        layers.extend(look.layers(places, radius));
    }
    layers.extend([
        full(Color::Alive, radius * 0.35, places(&unknown)),
        dashed(Color::Alive, 1.5, radius, is(State::Joining)),
        layer(
            Color::Suspect,
            1.0,
            Ink::Dashed(outline_width(radius)),
            Shapes::Diamonds(radius, is(State::Silent)),
        ),
        full(Color::Fresh, radius * 0.4, places(&doubted)),
        layer(Color::Alive, 1.0, Ink::Fill, Shapes::Boxes(bars)),
        dashed(Color::Left, 1.25, radius * 0.7, is(State::Left)),
        layer(Color::Left, 0.8, Ink::Fill, Shapes::Circles((radius * 0.25).max(0.5), is(State::Unknown))),
    ]);
    layers
}

/// Returns the drawing layers for `messages`, sized to match nodes of `radius`. If `is_animated` is `false`, a
/// line also connects each sender and receiver.
pub fn messages(messages: impl Iterator<Item = Message>, radius: f32, is_animated: bool) -> Vec<Layer> {
    let mut carrying = Vec::new();
    let mut talking = Vec::new();
    let mut lost = Vec::new();
    let mut tails = Vec::new();
    let mut ways = Vec::new();
    for message in messages {
        let at = message.at();
        if !is_animated && !message.is_lost {
            ways.push(Segment::new(message.from, message.to));
        }
        match (message.is_lost, message.is_payload) {
            (true, _) => lost.push(at),
            (false, true) => {
                carrying.push(at);
                if is_animated {
                    tails.push(Segment::new(
                        message.from.toward(message.to, (message.progress - TAIL).max(0.0)),
                        at,
                    ));
                }
            }
            (false, false) => talking.push(at),
        }
    }
    let size = message_size(radius);
    // Two strokes taper a tail as on the stage, and are cheap enough for thousands of messages.
    let near_tails = tails.iter().map(|tail| Segment::new(tail.from.toward(tail.to, 0.6), tail.to)).collect();
    let [rings, slashes] = lost_messages(size, lost);
    vec![
        layer(Color::ControlMessage, 0.5, Ink::Stroke(1.0), Shapes::Lines(ways)),
        layer(Color::Fresh, 0.2, Ink::Stroke(size * 0.4), Shapes::Lines(tails)),
        layer(Color::Fresh, 0.25, Ink::Stroke(size), Shapes::Lines(near_tails)),
        layer(Color::ControlMessage, 0.7, Ink::Fill, Shapes::Circles(size * 0.55, talking)),
        layer(Color::Fresh, 1.0, Ink::Fill, Shapes::Circles(size, carrying)),
        rings,
        slashes,
    ]
}

/// Returns the symbols of lost messages. They are slashed circles, because a cross means a node that is down.
pub fn lost_messages(size: f32, places: Vec<Point>) -> [Layer; 2] {
    let slash =
        |at: &Point| Segment::new(Point::new(at.x - size, at.y + size), Point::new(at.x + size, at.y - size));
    let slashes = Shapes::Lines(places.iter().map(slash).collect());
    [Shapes::Circles(size, places), slashes].map(|shapes| layer(Color::Down, 1.0, Ink::Stroke(1.4), shapes))
}

/// Returns the radius of the dot that represents a message, given the radius of a node.
pub fn message_size(radius: f32) -> f32 {
    (radius * 0.5).clamp(2.0, 4.5)
}

/// Returns the two bars of the pause symbol.
fn bars(at: Point, radius: f32) -> [(Point, Point); 2] {
    let inner = radius * 0.12;
    let outer = radius * 0.4;
    let half = radius * 0.45;
    [(-outer, -inner), (inner, outer)]
        .map(|(left, right)| (Point::new(at.x + left, at.y - half), Point::new(at.x + right, at.y + half)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the drawing layers of one node, from bottom to top.
    fn look(state: State, write: WriteState) -> Vec<Layer> {
        let node = Node { at: Point::new(9.0, 9.0), state, write };
        let mut layers = nodes(&[node], 8.0);
        layers.retain(|layer| !layer.shapes.is_empty() && layer.color != Color::Ground);
        layers
    }

    #[test]
    fn states_are_distinct_without_colour() {
        let states = [
            State::Alive,
            State::Joining,
            State::Paused,
            State::Silent,
            State::Suspect,
            State::Down,
            State::Left,
            State::Unknown,
        ];
        let mut seen: Vec<Vec<(Ink, Shapes)>> = Vec::new();
        for state in states {
            let look =
                look(state, WriteState::Lacks).into_iter().map(|layer| (layer.ink, layer.shapes)).collect();
            assert!(!seen.contains(&look), "{state:?}");
            seen.push(look);
        }
    }

    #[test]
    fn only_nodes_with_write_are_blue() {
        for state in [State::Alive, State::Joining, State::Paused, State::Silent, State::Suspect] {
            let is_blue = |write| look(state, write).iter().any(|layer| layer.color == Color::Fresh);
            let blue = [WriteState::Has, WriteState::Lacks, WriteState::Unknown].map(is_blue);
            assert_eq!(blue, [true, false, false], "{state:?}");
        }
        assert_ne!(look(State::Alive, WriteState::Lacks), look(State::Alive, WriteState::Unknown));
    }

    #[test]
    fn lost_message_stops_halfway_and_differs_from_down_node() {
        let from = Point::new(0.0, 0.0);
        let to = Point::new(10.0, 0.0);
        let message = |part, is_lost| Message { from, to, progress: part, is_payload: true, is_lost };
        assert_eq!([message(0.9, true).at().x, message(0.9, false).at().x], [5.0, 9.0]);
        let of = |message| messages([message].into_iter(), 8.0, true);
        let is_red = |layer: &Layer| layer.color == Color::Down && !layer.shapes.is_empty();
        assert!(of(message(0.9, true)).iter().any(is_red));
        assert!(!of(message(0.9, false)).iter().any(is_red));
        let is_cross = |layer: &Layer| matches!(layer.shapes, Shapes::Crosses(..));
        assert!(look(State::Down, WriteState::Lacks).iter().any(is_cross));
        assert!(!of(message(0.9, true)).iter().any(is_cross));
    }
}
