//! What the picture of real members shows at a moment, as shapes in layers, the lowest first, wherever they stand. Pure:
//! from rows, messages and the moment to circles and lines; nothing is painted here. How nodes and
//! messages look is decided in [`crate::draw`].

use crate::draw::{
    layout::{Point, Shape},
    nodes::{self, Message, Node},
    shapes::{Anchor, Color, Ink, Layer, Shapes, layer},
};
use crate::live::model::knowledge::MemberRow;
use crate::live::picture::figure::Figure;

/// How long a message travels on the screen, in milliseconds. Real ones take less than an eye can follow.
pub(in crate::live) const TRAVEL_MS: f64 = 450.0;

/// How far the picture runs behind what happened, in milliseconds: the node tells ten times a second, and what it
/// received must have arrived in the picture before what it then sends departs.
pub(in crate::live) const BEHIND_MS: f64 = 600.0;

/// What stands still is drawn so far from either end at least, as a part of its way: members would hide it.
const BESIDE: f32 = 0.14;

/// A message on its way between two places.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::live) struct InFlight {
    /// The sender's place.
    pub from: u32,
    /// The receiver's place.
    pub to: u32,
    /// Does it carry state?
    pub is_payload: bool,
    /// When it departs in the picture, in milliseconds of the page's clock.
    pub departs_ms: f64,
}

/// When a message departs in the picture. One that was sent at `at_ms` departs then, one that was received then
/// arrives then, both as much later as the picture runs behind.
pub(in crate::live) fn departure_ms(at_ms: f64, is_received: bool) -> f64 {
    at_ms + BEHIND_MS - if is_received { TRAVEL_MS } else { 0.0 }
}

/// What there is to show.
#[derive(Debug, Clone, Copy)]
pub(in crate::live) struct Subject<'a> {
    /// Where the members stand, in the order of `rows`.
    pub figure: &'a Figure,
    /// The members, by name.
    pub rows: &'a [MemberRow],
    /// The selected member's place.
    pub selected: Option<u32>,
    /// Messages that are on their way or about to be.
    pub in_flight: &'a [InFlight],
    /// The page's clock.
    pub now_ms: f64,
    /// Does what travels move?
    pub motion: Motion,
}

/// Does what travels move on the screen?
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::live) enum Motion {
    /// It does.
    Moving,
    /// Not now: a moment of the past is shown, with what was sent and received just before it. Lines say from where to
    /// where, and what has come in stands where it came to.
    Paused,
    /// Never, because the user wants it so: each message stands half-way.
    Still,
}

/// Everything, the lowest layer first.
pub(in crate::live) fn layers(subject: &Subject<'_>) -> Vec<Layer> {
    let mut layers = links(subject);
    layers.extend(subject.figure.discs.layers());
    layers.push(names(subject));
    layers.extend(messages(subject));
    layers.extend(members(subject));
    layers.retain(|layer| !layer.shapes.is_empty());
    layers
}

fn links(subject: &Subject<'_>) -> Vec<Layer> {
    let Figure { layout, lines, back, .. } = subject.figure;
    // The more lines, the fainter, or they would hide the members.
    let alpha = (60.0 / layout.nodes.len().max(1) as f32).clamp(0.25, 1.0);
    let tree = [
        layer(Color::Line, alpha, Ink::Dashed(1.0), Shapes::Lines(back.clone())),
        layer(Color::Left, alpha, Ink::Stroke(1.25), Shapes::Lines(lines.clone())),
    ];
    // In rows the links of one would run through the others.
    let own = if layout.shape == Shape::Ring { own_links(subject) } else { Vec::new() };
    tree.into_iter().chain([layer(Color::Line, 1.0, Ink::Stroke(1.25), Shapes::Lines(own))]).collect()
}

/// The links of the observed node: others' are not known.
fn own_links(subject: &Subject<'_>) -> Vec<(Point, Point)> {
    let places = || subject.rows.iter().zip(&subject.figure.layout.nodes);
    let Some((_, own)) = places().find(|(row, _)| row.is_self) else { return Vec::new() };
    let linked = places().filter(|(row, _)| row.is_linked && !row.is_self);
    linked.map(|(_, place)| (*own, *place)).collect()
}

fn names(subject: &Subject<'_>) -> Layer {
    layer(Color::Muted, 1.0, Ink::Fill, Shapes::Words(Anchor::Middle, subject.figure.names.clone()))
}

fn messages(subject: &Subject<'_>) -> Vec<Layer> {
    let layout = &subject.figure.layout;
    let message = |in_flight: &InFlight| {
        let place = |at: u32| layout.nodes.get(at as usize).copied();
        let (from, to) = (place(in_flight.from)?, place(in_flight.to)?);
        let part = ((subject.now_ms - in_flight.departs_ms) / TRAVEL_MS) as f32;
        let part = match subject.motion {
            Motion::Paused => part.clamp(BESIDE, 1.0 - BESIDE),
            _ if !(0.0..=1.0).contains(&part) => return None,
            Motion::Moving => part,
            Motion::Still => 0.5,
        };
        Some(Message { from, to, part, is_payload: in_flight.is_payload, is_lost: false })
    };
    let messages = subject.in_flight.iter().filter_map(message);
    nodes::messages(messages, layout.node_radius, subject.motion == Motion::Moving)
}

fn members(subject: &Subject<'_>) -> Vec<Layer> {
    let Subject { rows, .. } = *subject;
    let layout = &subject.figure.layout;
    let radius = layout.node_radius;
    let places = || rows.iter().zip(&layout.nodes);
    let nodes: Vec<Node> = places().map(|(row, at)| row.node(*at)).collect();
    let own = places().filter(|(row, _)| row.is_self).map(|(_, at)| *at).collect();
    let selected = subject.selected.and_then(|at| layout.nodes.get(at as usize).copied());
    let mut layers = nodes::nodes(&nodes, radius);
    layers.push(layer(Color::Alive, 1.0, Ink::Stroke(1.5), Shapes::Circles(radius + 4.5, own)));
    layers.push(layer(
        Color::Focus,
        1.0,
        Ink::Stroke(2.0),
        Shapes::Circles(radius + 7.0, selected.into_iter().collect()),
    ));
    layers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::nodes::News;
    use crate::lab::model::view_kind::ViewKind;
    use crate::live::fixtures::{member, own, reported, snapshot, status};
    use crate::live::model::knowledge;
    use crate::live::model::state::View;
    use crate::live::picture::figure::Branches;
    use rumormill_core::Status;

    fn rows() -> Vec<MemberRow> {
        let mut view = View::default();
        let members = vec![
            own("a"),
            reported("b", 5, 0),
            reported("c", 3, u64::MAX),
            member("d", Status::Down),
            member("e", Status::Left),
        ];
        view.apply(snapshot(1, status("a", 5), members), 0);
        view.members.values().map(|member| knowledge::row(member, &view, 0)).collect()
    }

    fn circles(layers: &[Layer], color: Color, ink: Ink) -> usize {
        let count = |layer: &Layer| match &layer.shapes {
            Shapes::Circles(_, places) if layer.color == color && layer.ink == ink => places.len(),
            _ => 0,
        };
        layers.iter().map(count).sum()
    }

    fn shown(in_flight: &[InFlight], now_ms: f64, motion: Motion) -> Vec<Layer> {
        let rows = rows();
        let figure = Figure::new(ViewKind::Ring, &rows, Branches::Nothing, (400.0, 300.0));
        layers(&Subject { figure: &figure, rows: &rows, selected: Some(3), in_flight, now_ms, motion })
    }

    #[test]
    fn each_member_has_the_shape_of_its_state() {
        let layers = shown(&[], 0.0, Motion::Moving);
        assert_eq!(circles(&layers, Color::Ground, Ink::Fill), 3, "a, b and c are empty");
        assert_eq!(circles(&layers, Color::Alive, Ink::Fill), 1, "c by its small centre");
        assert_eq!(circles(&layers, Color::Left, Ink::Dashed(1.25)), 1);
        assert_eq!(circles(&layers, Color::Focus, Ink::Stroke(2.0)), 1);
        let has_cross =
            layers.iter().any(|layer| matches!(&layer.shapes, Shapes::Crosses(_, at) if at.len() == 1));
        assert!(has_cross);
    }

    #[test]
    fn who_has_what_is_asked_about_is_green_and_who_did_not_tell_is_neither() {
        let mut rows = rows();
        for (row, has) in
            rows.iter_mut().zip([News::Has, News::Lacks, News::Unknown, News::Unknown, News::Unknown])
        {
            row.has = Some(has);
        }
        let figure = Figure::new(ViewKind::Grid, &rows, Branches::Nothing, (400.0, 300.0));
        let layers = layers(&Subject {
            figure: &figure,
            rows: &rows,
            selected: None,
            in_flight: &[],
            now_ms: 0.0,
            motion: Motion::Moving,
        });
        assert_eq!(circles(&layers, Color::Fresh, Ink::Fill), 1, "a");
        assert_eq!(circles(&layers, Color::Ground, Ink::Fill), 2, "b and c");
        assert_eq!(circles(&layers, Color::Alive, Ink::Fill), 1, "c has a small centre");
    }

    #[test]
    fn a_message_is_seen_while_it_travels_and_arrives_before_its_answer_departs() {
        let received = departure_ms(1_000.0, true);
        let sent = departure_ms(1_000.0, false);
        assert!(received + TRAVEL_MS <= sent);
        let in_flight = InFlight { from: 1, to: 0, is_payload: true, departs_ms: received };
        let dots = |now_ms| circles(&shown(&[in_flight], now_ms, Motion::Moving), Color::Fresh, Ink::Fill);
        assert_eq!([received - 1.0, received, received + TRAVEL_MS, sent + 1.0].map(dots), [0, 1, 1, 0]);
    }

    #[test]
    fn nothing_travels_for_who_wants_stillness() {
        let in_flight = InFlight { from: 1, to: 0, is_payload: false, departs_ms: 0.0 };
        let shown = |now_ms, motion| shown(&[in_flight], now_ms, motion);
        assert_eq!(shown(10.0, Motion::Still), shown(200.0, Motion::Still));
        assert_ne!(shown(10.0, Motion::Moving), shown(200.0, Motion::Moving));
    }

    #[test]
    fn at_a_moment_of_the_past_what_was_sent_is_on_its_way_and_what_came_in_stands_there() {
        let rows = rows();
        let figure = Figure::new(ViewKind::Ring, &rows, Branches::Nothing, (400.0, 300.0));
        let (from, to) = (figure.layout.nodes[1], figure.layout.nodes[0]);
        for (departs_ms, part) in
            [(0.0, 0.14), (-TRAVEL_MS / 2.0, 0.5), (-TRAVEL_MS, 0.86), (-2.0 * TRAVEL_MS, 0.86)]
        {
            let in_flight = InFlight { from: 1, to: 0, is_payload: true, departs_ms };
            let layers = shown(&[in_flight], 0.0, Motion::Paused);
            let dot = layers.iter().find_map(|layer| match &layer.shapes {
                Shapes::Circles(_, places) if layer.color == Color::Fresh => places.first(),
                _ => None,
            });
            let dot = dot.expect("it is drawn");
            assert!(dot.distance(from.toward(to, part)) < 0.5, "{departs_ms}: {dot:?}");
            let is_line =
                |layer: &Layer| layer.shapes == Shapes::Lines(vec![(from, to)]) && layer.color == Color::Talk;
            assert!(layers.iter().any(is_line), "a line says where it goes");
        }
    }

    #[test]
    fn messages_of_strangers_are_left_out() {
        let stray = InFlight { from: 77, to: 0, is_payload: true, departs_ms: 0.0 };
        assert_eq!(circles(&shown(&[stray], 1.0, Motion::Moving), Color::Fresh, Ink::Fill), 0);
    }
}
