use super::*;
use crate::draw::shapes::{Color, Ink, Layer, Shapes};
use crate::draw::{figure::Figure, nodes::WriteState, views::ViewKind};
use crate::live::fixtures::{id, member, own, reported, snapshot, status};
use crate::live::model::knowledge;
use rumormill_api::{ArrivalView, MemberView};
use rumormill_core::Status;
use rumormill_core::broadcast::tree::Tree;

const BINARY: BroadcastTree = BroadcastTree::Fixed(Tree { arity: 2, cycles: true });

fn rows(others: &[(&str, Status)]) -> Vec<MemberRow> {
    let mut members = vec![own("a")];
    members.extend(others.iter().map(|(name, status)| member(name, *status)));
    rows_of(members)
}

fn rows_of(members: Vec<MemberView>) -> Vec<MemberRow> {
    let mut view = View::default();
    view.apply(snapshot(1, status("a", 5), members), 0);
    view.members.values().map(|member| knowledge::row(member, &view, 0)).collect()
}

#[test]
fn every_member_is_placed_inside_the_canvas() {
    let many: Vec<String> = (0..40).map(|at| format!("member-{at:02}")).collect();
    let others: Vec<(&str, Status)> = many.iter().map(|name| (name.as_str(), Status::Alive)).collect();
    for count in [0, 1, 4, 12, 40] {
        let rows = rows(&others[..count]);
        for (width, height) in [(520.0, 220.0), (340.0, 300.0)] {
            for view_kind in [ViewKind::Ring, ViewKind::Tree, ViewKind::Grid] {
                let figure = Figure::new(view_kind, cluster(&rows, Some(BINARY), None), (width, height));
                assert_eq!(figure.layout.nodes.len(), count + 1);
                for place in &figure.layout.nodes {
                    let is_in = place.x > 0.0 && place.x < width && place.y > 0.0 && place.y < height;
                    assert!(is_in, "{view_kind:?} with {count} other members at width {width}: {place:?}");
                }
            }
        }
    }
}

#[test]
fn tree_connects_only_active_members_with_an_address() {
    let tab = MemberView { address: None, ..member("b-tab", Status::Alive) };
    let rows = rows_of(vec![own("a"), tab, member("c", Status::Down), member("d", Status::Alive)]);
    let figure = Figure::new(ViewKind::Tree, cluster(&rows, Some(BINARY), None), (400.0, 300.0));
    let nodes = &figure.layout.nodes;
    assert_eq!(
        figure.lines,
        [(nodes[0], nodes[3])],
        "only a and d are connected, because b is a browser client and c is down"
    );
    assert_eq!(figure.back, [(nodes[3], nodes[0])]);
    assert!(
        nodes[0].y < nodes[2].y && nodes[2].y < nodes[1].y,
        "the browser client is placed last: {nodes:?}"
    );
}

#[test]
fn propagation_tree_is_rooted_at_the_writer() {
    let rows = rows(&[("b", Status::Alive), ("c", Status::Alive), ("d", Status::Alive)]);
    let mut measure = Measure::new(1, "k".to_owned(), id("a"), 0, 0);
    measure = measure.among(["b", "c", "d"].into_iter().map(id), 0);
    let told = |from: Option<&str>| {
        Ok(ArrivalView { at_us: Some(5), from: from.map(id), ahead_us: Some(0), within_us: 1 })
    };
    measure.take(&id("a"), told(None));
    measure.take(&id("c"), told(Some("a")));
    measure.take(&id("b"), told(Some("c")));
    let figure = Figure::new(ViewKind::Tree, cluster(&rows, None, Some(&measure)), (400.0, 300.0));
    let y: Vec<f32> = figure.layout.nodes.iter().map(|place| place.y).collect();
    assert!(y[0] < y[2] && y[2] < y[1] && y[1] < y[3], "{y:?}");
    assert_eq!(figure.lines.len(), 2);
}

#[test]
fn members_with_the_write_are_marked_unless_they_restarted() {
    let restarted = MemberView { generation: rumormill_core::Generation(6), ..member("c", Status::Alive) };
    let members = vec![own("a"), member("b", Status::Alive), restarted, member("d", Status::Alive)];
    let (mut rows, mut view) = (rows_of(members.clone()), View::default());
    view.apply(snapshot(1, status("a", 5), members), 0);
    let mut measure =
        Measure::new(1, "k".to_owned(), id("a"), 0, 0).among(["b", "c", "d"].into_iter().map(id), 0);
    for name in ["a", "b", "c"] {
        let told = ArrivalView { at_us: Some(5_000), from: Some(id("a")), ahead_us: Some(0), within_us: 1 };
        measure.take(&id(name), Ok(told));
    }
    colour_by_write(&mut rows, &view, &measure);
    let has: Vec<_> = rows.iter().filter_map(|row| row.has).collect();
    assert_eq!(has, [WriteState::Has, WriteState::Has, WriteState::Unknown, WriteState::Unknown]);
}

#[test]
fn names_are_truncated_to_fit() {
    let rows = rows(&[("a-rather-long-name", Status::Alive), ("c", Status::Alive)]);
    let ring = Figure::new(ViewKind::Ring, cluster(&rows, None, None), (520.0, 300.0));
    assert_eq!(ring.names[1].1, "a-rather-lo…");
    let grid = Figure::new(ViewKind::Grid, cluster(&rows, None, None), (200.0, 300.0));
    assert_eq!((grid.names.len(), grid.names[1].1.as_str()), (3, "a-rather-…"));
    assert_eq!((grid.layout.stride(), ring.layout.stride()), (2, 1));
}

fn mixed_rows() -> Vec<MemberRow> {
    rows_of(vec![
        own("a"),
        reported("b", 5, 0),
        reported("c", 3, u64::MAX),
        member("d", Status::Down),
        member("e", Status::Left),
    ])
}

fn circles(layers: &[Layer], color: Color, ink: Ink) -> usize {
    let count = |layer: &Layer| match &layer.shapes {
        Shapes::Circles(_, places) if layer.color == color && layer.ink == ink => places.len(),
        _ => 0,
    };
    layers.iter().map(count).sum()
}

fn shown(in_flight: &[InFlight], now_ms: f64, motion: Motion) -> Vec<Layer> {
    let rows = mixed_rows();
    let figure = Figure::new(ViewKind::Ring, cluster(&rows, None, None), (400.0, 300.0));
    Scene { selected: Some(3), ..scene(&figure.layout, &rows, in_flight, motion, now_ms) }
        .layers(&figure)
        .concat()
}

#[test]
fn member_symbol_reflects_its_state() {
    let layers = shown(&[], 0.0, Motion::Moving);
    assert_eq!(circles(&layers, Color::Ground, Ink::Fill), 3, "a, b and c are hollow");
    assert_eq!(circles(&layers, Color::Alive, Ink::Fill), 1, "c has a centre dot");
    assert_eq!(circles(&layers, Color::Left, Ink::Dashed(1.25)), 1);
    assert_eq!(circles(&layers, Color::Focus, Ink::Stroke(2.0)), 1);
    let has_cross =
        layers.iter().any(|layer| matches!(&layer.shapes, Shapes::Crosses(_, at) if at.len() == 1));
    assert!(has_cross);
}

#[test]
fn symbols_distinguish_has_lacks_and_unknown() {
    let mut rows = mixed_rows();
    for (row, has) in rows.iter_mut().zip([
        WriteState::Has,
        WriteState::Lacks,
        WriteState::Unknown,
        WriteState::Unknown,
        WriteState::Unknown,
    ]) {
        row.has = Some(has);
    }
    let figure = Figure::new(ViewKind::Grid, cluster(&rows, None, None), (400.0, 300.0));
    let layers = scene(&figure.layout, &rows, &[], Motion::Moving, 0.0).layers(&figure).concat();
    assert_eq!(circles(&layers, Color::Fresh, Ink::Fill), 1, "a is green");
    assert_eq!(circles(&layers, Color::Ground, Ink::Fill), 2, "b and c are hollow");
    assert_eq!(circles(&layers, Color::Alive, Ink::Fill), 1, "c has a centre dot");
}

#[test]
fn message_is_drawn_in_flight_and_arrives_before_its_response_departs() {
    let received = departure_ms(1_000.0, true);
    let sent = departure_ms(1_000.0, false);
    assert!(received + TRAVEL_MS <= sent);
    let in_flight = InFlight { from: 1, to: 0, is_payload: true, departs_ms: received };
    let dots = |now_ms| circles(&shown(&[in_flight], now_ms, Motion::Moving), Color::Fresh, Ink::Fill);
    assert_eq!([received - 1.0, received, received + TRAVEL_MS, sent + 1.0].map(dots), [0, 1, 1, 0]);
}

#[test]
fn messages_do_not_move_with_reduced_motion() {
    let in_flight = InFlight { from: 1, to: 0, is_payload: false, departs_ms: 0.0 };
    let shown = |now_ms, motion| shown(&[in_flight], now_ms, motion);
    assert_eq!(shown(10.0, Motion::Still), shown(200.0, Motion::Still));
    assert_ne!(shown(10.0, Motion::Moving), shown(200.0, Motion::Moving));
}

#[test]
fn paused_view_draws_sent_messages_in_transit_and_received_ones_at_the_receiver() {
    let rows = mixed_rows();
    let figure = Figure::new(ViewKind::Ring, cluster(&rows, None, None), (400.0, 300.0));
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
        let dot = dot.expect("the message should be drawn");
        assert!(dot.distance(from.toward(to, part)) < 0.5, "{departs_ms}: {dot:?}");
        let is_line =
            |layer: &Layer| layer.shapes == Shapes::Lines(vec![(from, to)]) && layer.color == Color::Talk;
        assert!(layers.iter().any(is_line), "a line connects the sender and the receiver");
    }
}

#[test]
fn messages_of_unknown_members_are_not_drawn() {
    let stray = InFlight { from: 77, to: 0, is_payload: true, departs_ms: 0.0 };
    assert_eq!(circles(&shown(&[stray], 1.0, Motion::Moving), Color::Fresh, Ink::Fill), 0);
}
