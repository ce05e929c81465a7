//! The sequence diagram. Each node has a horizontal lane, time runs along the x axis, and each message is a
//! line from its send to its arrival (Lamport, "Time, Clocks, and the Ordering of Events", 1978, fig. 1). All
//! times are microseconds on one clock.

use super::chart::time_label;
use super::layout::{Point, Segment, round_step};
use super::nodes::{Node, State, WriteState, nodes};
use super::scene::{Hit, MESSAGE_REACH_PX};
use super::shapes::{Anchor, Color, Ink, Label, Layer, Shapes, arrowhead, layer};
use crate::browser::canvas::Size;

#[derive(Clone, Debug, Default)]
pub struct Diagram {
    /// One horizontal lane per node, from top to bottom.
    pub lanes: Vec<Lane>,
    pub messages: Vec<Message>,
    /// Events that are drawn as a symbol on one node's timeline. Each has the lane index, the time, and the
    /// node state and write state that determine the symbol.
    pub node_events: Vec<NodeEvent>,
    /// The time and label of each cluster-wide event, such as a network partition.
    pub cluster_events: Vec<ClusterEvent>,
    /// The time before which no data is available, and the explanation shown in that part of the diagram.
    pub unknown_period: Option<UnknownPeriod>,
    /// The index in `lanes` of the node that the user has selected, if any.
    pub selected: Option<usize>,
    /// The ID of the message that the user is inspecting.
    pub inspected_message: Option<u64>,
    /// The time at the right edge of the diagram.
    pub now_us: u64,
    /// The length of time between the left and right edges of the diagram.
    pub window_us: u64,
    /// The format of the labels on the time axis.
    pub clock: Clock,
    pub size: Size,
    /// The top margin in pixels, reserved for text that is shown over the canvas.
    pub top: f32,
}

/// The initial period for which the messages are not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownPeriod {
    pub until_us: u64,
    pub label: &'static str,
}

/// A labelled line across all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterEvent {
    pub at_us: u64,
    pub label: String,
}

/// A symbol on the line of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeEvent {
    pub lane: usize,
    pub at_us: u64,
    pub state: State,
    pub write: WriteState,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Lane {
    /// The node's label, already shortened.
    pub name: String,
    /// The start time and state of each interval in the node's history, oldest first.
    pub phases: Vec<PhaseChange>,
    /// The node state to show as a symbol at the right end of the node's timeline, if any.
    pub end: Option<State>,
}

/// The start of an interval in a node's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PhaseChange {
    pub at_us: u64,
    pub phase: Phase,
}

impl PhaseChange {
    pub const fn new(at_us: u64, phase: Phase) -> Self {
        Self { at_us, phase }
    }
}

/// A node's state during an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Up,
    /// The node is running and has the write whose propagation is being shown.
    Fresh,
    /// The node is running, but it is unknown whether it has the write whose propagation is being shown.
    Unrecorded,
    Down,
    Left,
}

/// A message whose send or arrival time may be unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message {
    pub id: u64,
    /// The index of the sender's lane in the diagram.
    pub sender_lane: usize,
    /// The index of the receiver's lane in the diagram.
    pub receiver_lane: usize,
    /// The time at which the message was sent, if known.
    pub sent_us: Option<u64>,
    /// The time at which the message arrived or is scheduled to arrive, if known.
    pub arrival_us: Option<u64>,
    /// Whether this kind of message can carry writes.
    pub is_payload: bool,
    pub is_lost: bool,
}

/// The format of the labels on the diagram's time axis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// The time axis is labelled with absolute times.
    #[default]
    Reads,
    /// The time axis is labelled with the time of day. The value is the Unix time of time 0, in microseconds.
    TimeOfDay(u64),
}

/// The bottom margin in pixels, reserved for the labels of the time axis.
const BOTTOM: f32 = 24.0;
/// The right margin of the diagram, in pixels.
const RIGHT: f32 = 20.0;
/// Estimated width of one character in a node's label.
const CHAR_PX: f32 = 6.4;
/// Horizontal padding around a node's label.
const NAME_PX: f32 = 16.0;
/// Maximum vertical distance between the lanes of two nodes, in pixels.
const GAP_MAX: f32 = 100.0;
/// The fraction of the line from sender to receiver that is drawn for a lost message.
const LOST_AT: f32 = 0.55;
/// If the diagram has more messages than this, those that cannot carry writes are drawn without arrowheads,
/// to reduce clutter.
const HEADS_MAX: usize = 300;
/// The width that one label on the time axis needs.
const MOMENT_PX: f32 = 52.0;

/// Maps times to x coordinates.
#[derive(Clone, Copy, Debug)]
struct Scale {
    left: f32,
    width: f32,
    now_us: u64,
    window_us: u64,
}

impl Scale {
    fn right(self) -> f32 {
        self.left + self.width
    }

    fn x(self, at_us: u64) -> f32 {
        let since_us = self.now_us as f64 - at_us as f64;
        self.left + self.width * (1.0 - since_us / self.window_us.max(1) as f64) as f32
    }

    /// Returns the x coordinate of the time `at_us`, clamped to the visible range.
    fn within(self, at_us: u64) -> f32 {
        self.x(at_us).clamp(self.left, self.right())
    }
}

impl Diagram {
    fn scale(&self) -> Scale {
        let longest = self.lanes.iter().map(|lane| lane.name.chars().count()).max().unwrap_or(0);
        let left = NAME_PX + longest as f32 * CHAR_PX;
        let width = (self.size.width - left - RIGHT).max(10.0);
        Scale { left, width, now_us: self.now_us, window_us: self.window_us }
    }

    fn gap(&self) -> f32 {
        ((self.size.height - self.top - BOTTOM) / self.lanes.len().max(1) as f32).clamp(1.0, GAP_MAX)
    }

    fn y(&self, lane: usize) -> f32 {
        self.top + (lane as f32 + 0.5) * self.gap()
    }

    fn bottom(&self) -> f32 {
        self.top + self.lanes.len() as f32 * self.gap()
    }

    /// Returns the endpoints of the visible part of a message's line, and whether the message has arrived.
    /// Returns `None` if the message is outside the displayed time range.
    fn message_line(&self, scale: Scale, message: &Message) -> Option<(Point, Point, bool)> {
        let known_us = message.sent_us.or(message.arrival_us)?;
        let sent_us = message.sent_us.unwrap_or(known_us);
        // The sender's and receiver's clocks can differ. Clamp the arrival time so that a message never
        // arrives before it was sent.
        let arrival_us = message.arrival_us.unwrap_or(known_us).max(sent_us);
        if arrival_us.saturating_add(self.window_us) < self.now_us || sent_us > self.now_us {
            return None;
        }
        let gone = match arrival_us <= self.now_us {
            true => 1.0,
            false => (self.now_us - sent_us) as f32 / (arrival_us - sent_us) as f32,
        };
        let part = gone.min(if message.is_lost { LOST_AT } else { 1.0 });
        let from = Point::new(scale.x(sent_us), self.y(message.sender_lane));
        let to = from.toward(Point::new(scale.x(arrival_us), self.y(message.receiver_lane)), part);
        if to.x < scale.left {
            return None;
        }
        // If the message was sent before the visible time range, start its line at the left edge.
        Some((if from.x < scale.left { clipped(from, to, scale.left) } else { from }, to, part >= 1.0))
    }

    /// Returns the message or node lane at `point`. A message is chosen only if it is closer to the point
    /// than the nearest lane.
    pub fn hit(&self, point: Point) -> Option<Hit> {
        let scale = self.scale();
        let near = self.messages.iter().filter_map(|message| {
            let (from, to, _) = self.message_line(scale, message)?;
            let away = distance_to_line(point, from, to);
            (away <= MESSAGE_REACH_PX).then_some((away, message.id))
        });
        let message = near.min_by(|a, b| a.0.total_cmp(&b.0));
        let lane = ((point.y - self.top) / self.gap()).floor();
        let lane = (lane >= 0.0).then_some(lane as usize).filter(|lane| *lane < self.lanes.len());
        let from_lane = lane.map_or(f32::MAX, |lane| (point.y - self.y(lane)).abs());
        match message {
            Some((away, id)) if away < from_lane && point.x > scale.left => Some(Hit::Message(id)),
            _ => lane.map(|lane| Hit::Node(lane as u32)),
        }
    }

    /// Returns the diagram's drawing layers, from bottom to top.
    pub fn layers(&self) -> Vec<Layer> {
        let scale = self.scale();
        let mut layers = self.time_axis_layers(scale);
        layers.extend(self.lane_layers(scale));
        layers.extend(self.message_layers(scale));
        layers.extend(self.event_layers(scale));
        layers.retain(|layer| !layer.shapes.is_empty());
        layers
    }

    /// Returns the drawing layers for the time axis, and for the marker of the time range for which no data
    /// is available.
    fn time_axis_layers(&self, scale: Scale) -> Vec<Layer> {
        let left = scale.left;
        let bottom = self.bottom();
        // A time of day is about twice as wide as a number of seconds.
        let label_px = if matches!(self.clock, Clock::TimeOfDay(_)) { 2.0 * MOMENT_PX } else { MOMENT_PX };
        let most = (scale.width / label_px).max(1.0) as u64;
        let mut step = step_us(self.window_us);
        while self.window_us / step > most {
            step *= 2;
        }
        // The ticks are at multiples of `step`, and scroll as time advances.
        let last_us = match self.clock {
            Clock::Reads => self.now_us / step * step,
            Clock::TimeOfDay(epoch_us) => self.now_us.saturating_sub((epoch_us % step + self.now_us) % step),
        };
        let mut ticks = Vec::new();
        let mut words = Vec::new();
        for count in 0..=self.window_us / step {
            let Some(at_us) = last_us.checked_sub(count * step) else { break };
            let x = scale.x(at_us);
            if x < left - 0.5 {
                break;
            }
            ticks.push(Segment::new(Point::new(x, self.top), Point::new(x, bottom)));
            let name = match self.clock {
                Clock::Reads => time_label(at_us, step, None),
                Clock::TimeOfDay(epoch_us) => time_label(at_us, step, Some(epoch_us)),
            };
            words.push(Label::new(Point::new(x, bottom + 12.0), name));
        }
        let mut unknown = Vec::new();
        let mut why = Vec::new();
        if let Some(UnknownPeriod { until_us, label }) = self.unknown_period {
            let until = scale.x(until_us).min(scale.right());
            if until > left {
                unknown.push((Point::new(left, self.top), Point::new(until, bottom)));
            }
            if until - left > 70.0 {
                why.push(Label::new(
                    Point::new((left + until) / 2.0, self.top + self.gap()),
                    label.to_owned(),
                ));
            }
        }
        vec![
            layer(Color::Line, 0.4, Ink::Fill, Shapes::Boxes(unknown)),
            layer(Color::Line, 0.6, Ink::Stroke(1.0), Shapes::Lines(ticks)),
            layer(Color::Muted, 1.0, Ink::Fill, Shapes::Labels(Anchor::Middle, words)),
            layer(Color::Muted, 1.0, Ink::Fill, Shapes::Labels(Anchor::Middle, why)),
        ]
    }

    fn lane_layers(&self, scale: Scale) -> Vec<Layer> {
        let left = scale.left;
        let right = scale.right();
        let every = (12.0 / self.gap()).ceil().max(1.0) as usize;
        let mut names = Vec::new();
        let mut chosen = Vec::new();
        let mut turns = Vec::new();
        let mut lines: [Vec<Segment>; 5] = Default::default();
        for (lane, of) in self.lanes.iter().enumerate() {
            let at = |x: f32| Point::new(x, self.y(lane));
            if lane % every == 0 || self.selected == Some(lane) {
                names.push(Label::new(at(left - 8.0), of.name.clone()));
            }
            if self.selected == Some(lane) {
                let half = self.gap() / 2.0;
                let y = self.y(lane);
                chosen.push((Point::new(2.0, y - half), Point::new(self.size.width - 2.0, y + half)));
            }
            for (index, PhaseChange { at_us: from_us, phase }) in of.phases.iter().enumerate() {
                let next = of.phases.get(index + 1);
                let from = scale.within(*from_us);
                let to = next.map_or(right, |next| scale.within(next.at_us));
                if to > from {
                    lines[*phase as usize].push(Segment::new(at(from), at(to)));
                }
                if *phase == Phase::Fresh && from > left && *from_us <= self.now_us {
                    turns.push(at(from));
                }
            }
        }
        let [up, fresh, unknown, down, gone] = lines;
        vec![
            layer(Color::Focus, 0.08, Ink::Fill, Shapes::Boxes(chosen)),
            layer(Color::Alive, 0.55, Ink::Stroke(1.25), Shapes::Lines(up)),
            layer(Color::Alive, 0.5, Ink::Dashed(1.25), Shapes::Lines(unknown)),
            layer(Color::Down, 0.6, Ink::Dashed(1.25), Shapes::Lines(down)),
            layer(Color::Left, 0.6, Ink::Dashed(1.0), Shapes::Lines(gone)),
            layer(Color::Fresh, 1.0, Ink::Stroke(2.5), Shapes::Lines(fresh)),
            layer(Color::Fresh, 1.0, Ink::Fill, Shapes::Circles(self.symbol_radius_px(), turns)),
            layer(Color::Muted, 1.0, Ink::Fill, Shapes::Labels(Anchor::End, names)),
        ]
    }

    fn symbol_radius_px(&self) -> f32 {
        (self.gap() * 0.2).clamp(1.5, 4.0)
    }

    fn message_layers(&self, scale: Scale) -> Vec<Layer> {
        let mut control_lines = Vec::new();
        let mut payload_lines = Vec::new();
        let mut heads = Vec::new();
        let mut unconfirmed_control_lines = Vec::new();
        let mut unconfirmed_payload_lines = Vec::new();
        let mut control_heads = Vec::new();
        let has_heads = self.messages.len() <= HEADS_MAX;
        let mut lost = Vec::new();
        let mut lost_ends = Vec::new();
        let mut chosen = Vec::new();
        for message in &self.messages {
            let Some((from, to, has_arrived)) = self.message_line(scale, message) else { continue };
            let line = Segment::new(from, to);
            if self.inspected_message == Some(message.id) {
                chosen.push(line);
            }
            match (message.is_lost, message.is_payload, message.arrival_us.is_some()) {
                (true, ..) => {
                    lost.push(line);
                    lost_ends.push(to);
                }
                (_, true, true) => {
                    payload_lines.push(line);
                    if has_arrived {
                        heads.extend(arrowhead(from, to, 5.0));
                    }
                }
                (_, false, true) => {
                    control_lines.push(line);
                    if has_arrived && has_heads {
                        control_heads.extend(arrowhead(from, to, 4.0));
                    }
                }
                (_, true, false) => unconfirmed_payload_lines.push(line),
                (_, false, false) => unconfirmed_control_lines.push(line),
            }
        }
        let [rings, slashes] = super::nodes::lost_messages(3.5, lost_ends);
        vec![
            layer(Color::Focus, 0.35, Ink::Stroke(6.0), Shapes::Lines(chosen)),
            layer(Color::ControlMessage, 0.7, Ink::Stroke(1.0), Shapes::Lines(control_lines)),
            layer(Color::ControlMessage, 1.0, Ink::Stroke(1.0), Shapes::Lines(control_heads)),
            layer(Color::ControlMessage, 0.7, Ink::Dashed(1.0), Shapes::Lines(unconfirmed_control_lines)),
            layer(Color::Fresh, 1.0, Ink::Stroke(1.75), Shapes::Lines(payload_lines)),
            layer(Color::Fresh, 1.0, Ink::Stroke(1.75), Shapes::Lines(heads)),
            layer(Color::Fresh, 1.0, Ink::Dashed(1.5), Shapes::Lines(unconfirmed_payload_lines)),
            layer(Color::Down, 0.9, Ink::Stroke(1.5), Shapes::Lines(lost)),
            rings,
            slashes,
        ]
    }

    /// Returns the drawing layers for events on single nodes, for cluster-wide events such as partitions, and
    /// for the state symbol at the right end of each node's timeline.
    fn event_layers(&self, scale: Scale) -> Vec<Layer> {
        let left = scale.left;
        let right = scale.right();
        let is_in = |at_us: u64| (left..=right).contains(&scale.x(at_us));
        let borders = || self.cluster_events.iter().filter(|ClusterEvent { at_us, .. }| is_in(*at_us));
        let line = |ClusterEvent { at_us, .. }: &ClusterEvent| {
            let x = scale.x(*at_us);
            Segment::new(Point::new(x, self.top), Point::new(x, self.bottom()))
        };
        let words = borders().map(|ClusterEvent { at_us, label }| {
            Label::new(Point::new(scale.x(*at_us), self.top - 10.0), label.clone())
        });
        let sign = |NodeEvent { lane, at_us, state, write }: &NodeEvent| Node {
            at: Point::new(scale.x(*at_us), self.y(*lane)),
            state: *state,
            write: *write,
        };
        let signs: Vec<Node> = self.node_events.iter().filter(|sign| is_in(sign.at_us)).map(sign).collect();
        let end = |(lane, of): (usize, &Lane)| {
            let at = Point::new(right + RIGHT / 2.0, self.y(lane));
            Some(Node { at, state: of.end?, write: WriteState::Lacks })
        };
        let ends: Vec<Node> = self.lanes.iter().enumerate().filter_map(end).collect();
        let mut layers = vec![
            layer(Color::Down, 0.8, Ink::Dashed(1.5), Shapes::Lines(borders().map(line).collect())),
            layer(Color::Down, 1.0, Ink::Fill, Shapes::Labels(Anchor::Middle, words.collect())),
        ];
        layers.extend(nodes(&signs, self.symbol_radius_px() + 1.0));
        layers.extend(nodes(&ends, (self.gap() * 0.35).clamp(2.0, 6.0)));
        layers
    }
}

/// Returns the point at which the line from `from` to `to` has the x coordinate `x`.
fn clipped(from: Point, to: Point, x: f32) -> Point {
    if to.x - from.x < 0.01 { to } else { from.toward(to, ((x - from.x) / (to.x - from.x)).clamp(0.0, 1.0)) }
}

fn distance_to_line(point: Point, from: Point, to: Point) -> f32 {
    let length = from.distance(to);
    if length < 0.01 {
        return point.distance(from);
    }
    let along =
        ((point.x - from.x) * (to.x - from.x) + (point.y - from.y) * (to.y - from.y)) / (length * length);
    point.distance(from.toward(to, along.clamp(0.0, 1.0)))
}

/// Returns a round interval between axis ticks, such that about five ticks fit in `window_us`.
fn step_us(window_us: u64) -> u64 {
    round_step(window_us.div_ceil(6))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::moment;

    const S: u64 = 1_000_000;

    fn message(id: u64, sent_us: Option<u64>, arrival_us: Option<u64>, is_lost: bool) -> Message {
        Message { id, sender_lane: 0, receiver_lane: 2, sent_us, arrival_us, is_payload: true, is_lost }
    }

    fn diagram(messages: Vec<Message>) -> Diagram {
        let lane = |name: &str| Lane {
            name: name.to_owned(),
            phases: vec![PhaseChange::new(0, Phase::Up)],
            end: None,
        };
        Diagram {
            lanes: ["a", "b", "c"].map(lane).to_vec(),
            messages,
            now_us: 20 * S,
            window_us: 10 * S,
            size: Size::new(1_000.0, 300.0),
            ..Diagram::default()
        }
    }

    #[test]
    fn message_slants_only_if_both_times_are_known() {
        let diagram = diagram(Vec::new());
        let message_line = |sent_us, arrival_us| {
            diagram.message_line(diagram.scale(), &message(1, sent_us, arrival_us, false))
        };
        let (from, to, has_arrived) =
            message_line(Some(12 * S), Some(13 * S)).expect("the message is visible");
        assert!(has_arrived);
        assert!((to.x - from.x - diagram.scale().width / 10.0).abs() < 0.1);
        assert_eq!((from.y, to.y), (diagram.y(0), diagram.y(2)));
        let (from, to, _) = message_line(None, Some(15 * S)).expect("the message is visible");
        assert!((from.x - to.x).abs() < 0.01, "the send time is unknown");
        let (from, to, _) = message_line(Some(16 * S), Some(16 * S - 9)).expect("the message is visible");
        assert!((from.x - to.x).abs() < 0.01, "a message cannot arrive before it is sent");
        assert_eq!(message_line(Some(2 * S), None), None, "the message is before the window");
        for (sent_us, arrival_us) in [(Some(20 * S), None), (None, Some(20 * S))] {
            let (from, to, _) = message_line(sent_us, arrival_us).expect("the message is visible");
            assert_eq!(
                (from.y, to.y),
                (diagram.y(0), diagram.y(2)),
                "a message at the right edge is drawn in full"
            );
        }
        let (from, _, _) = message_line(Some(9 * S), Some(11 * S)).expect("the arrival is visible");
        assert!((from.x - diagram.scale().left).abs() < 0.1, "the message is clipped at the left edge");
    }

    #[test]
    fn in_flight_and_lost_messages_end_early() {
        let diagram = diagram(Vec::new());
        let message_line = |arrival_us, is_lost| {
            diagram.message_line(diagram.scale(), &message(1, Some(19 * S), Some(arrival_us), is_lost))
        };
        let (_, to, has_arrived) = message_line(21 * S, false).expect("the message is visible");
        assert!(!has_arrived);
        assert!((to.x - diagram.scale().x(20 * S)).abs() < 0.1);
        assert!(to.y < diagram.y(2));
        let (_, to, has_arrived) = message_line(20 * S, true).expect("the message is visible");
        assert!(!has_arrived);
        assert!(to.y > diagram.y(0));
        assert!(to.y < diagram.y(2));
    }

    #[test]
    fn unconfirmed_messages_are_dashed_and_lost_ones_marked() {
        let open = message(1, Some(12 * S), None, false);
        let layers = diagram(vec![open, message(2, Some(14 * S), None, true)]).layers();
        let has = |color, wanted: fn(&Layer) -> bool| layers.iter().any(|l| l.color == color && wanted(l));
        assert!(has(Color::Fresh, |l| matches!(l.ink, Ink::Dashed(_))));
        assert!(has(Color::Down, |l| matches!(&l.shapes, Shapes::Circles(_, at) if at.len() == 1)));
    }

    #[test]
    fn lane_is_fresh_after_node_receives_write() {
        let mut diagram = diagram(Vec::new());
        diagram.lanes[1].phases.push(PhaseChange::new(15 * S, Phase::Fresh));
        let layers = diagram.layers();
        let fresh: Vec<_> = layers.iter().filter(|layer| layer.color == Color::Fresh).collect();
        let Shapes::Lines(lines) = &fresh[0].shapes else { panic!("{fresh:?}") };
        assert!(lines.len() == 1);
        assert!((lines[0].from.x - diagram.scale().x(15 * S)).abs() < 0.1);
    }

    #[test]
    fn click_hits_message_or_lane() {
        let diagram = diagram(vec![message(7, Some(12 * S), Some(13 * S), false)]);
        let (from, to, _) =
            diagram.message_line(diagram.scale(), &diagram.messages[0]).expect("the message is visible");
        assert_eq!(diagram.hit(from.toward(to, 0.3)), Some(Hit::Message(7)));
        assert_eq!(diagram.hit(Point::new(5.0, diagram.y(1))), Some(Hit::Node(1)));
        assert_eq!(diagram.hit(Point::new(5.0, 299.0)), None);
    }

    #[test]
    fn time_ticks_use_round_steps() {
        assert_eq!([100_000, S, 4 * S].map(step_us), [20_000, 200_000, S]);
        assert_eq!(moment(1_250_000, 10_000), "1.250 s");
        assert_eq!(moment(1_200_000, 200_000), "1.2 s");
        assert_eq!(moment(2 * S, S), "2 s");
    }
}
