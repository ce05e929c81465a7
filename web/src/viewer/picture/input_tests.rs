use super::*;
use crate::browser::canvas::Size;
use crate::draw::shapes::{Color, Ink, Layer, Shapes};
use crate::draw::{broadcast_tree::BroadcastTree, figure::Figure, scene::Hit, views::ViewKind};
use crate::protocol::paths::{Path, PathState};
use crate::viewer::picture::partitions;

fn flight(from: u16, to: u16, payload: bool, lost: bool) -> Flight {
    Flight { from, to, sent_us: 1_000, transit_us: 100, payload, lost, id: 7 }
}

fn frame(states: &[(NodeState, bool)], flights: Vec<Flight>) -> Frame {
    let marks = states.iter().map(|&(state, informed)| Mark { state, write: informed.into() }).collect();
    Frame { marks, flights, ..Frame::default() }
}

fn figure(layout: &Layout) -> Figure {
    let mut figure = Figure::default();
    figure.layout = layout.clone();
    figure
}

fn shown(layout: &Layout, frame: &Frame, now_us: u64) -> Vec<Layer> {
    scene(layout, frame, None, false, now_us).layers(&figure(layout)).concat()
}

/// Returns the positions of all circles and crosses in `color`.
fn places(layers: &[Layer], color: Color) -> Vec<Point> {
    let of = layers.iter().filter(|layer| layer.color == color).flat_map(|layer| match &layer.shapes {
        Shapes::Circles(_, places) | Shapes::Crosses(_, places) => places.clone(),
        _ => Vec::new(),
    });
    of.collect()
}

/// Returns the positions of the grey circles whose ink satisfies `has_ink`.
fn circles(layers: &[Layer], has_ink: fn(&Ink) -> bool) -> Vec<Point> {
    let matching: Vec<Layer> = layers.iter().filter(|layer| has_ink(&layer.ink)).cloned().collect();
    places(&matching, Color::Left)
}

fn is_hollow(ink: &Ink) -> bool {
    matches!(ink, Ink::Stroke(_))
}

fn is_departed(ink: &Ink) -> bool {
    matches!(ink, Ink::Dashed(_))
}

const UP: (NodeState, bool) = (NodeState::Alive, false);
const FRESH: (NodeState, bool) = (NodeState::Alive, true);
const DOWN: (NodeState, bool) = (NodeState::Down, false);

#[test]
fn each_state_has_its_colour_and_shape() {
    let layout = Layout::ring(5, 400.0, 400.0);
    let frame = frame(&[UP, FRESH, DOWN, (NodeState::Left, false), (NodeState::Joining, false)], vec![]);
    let layers = shown(&layout, &frame, 1_050);
    assert_eq!(circles(&layers, is_hollow), [layout.nodes[0]]);
    assert_eq!(places(&layers, Color::Fresh), [layout.nodes[1]]);
    assert_eq!(circles(&layers, is_departed), [layout.nodes[3]]);
    let down = layers.iter().rfind(|layer| layer.color == Color::Down).expect("one node is down");
    assert!(matches!(&down.shapes, Shapes::Crosses(_, places) if *places == [layout.nodes[2]]));
    let is_joining = |layer: &&Layer| layer.color == Color::Alive && matches!(layer.ink, Ink::Dashed(_));
    let joining = layers.iter().find(is_joining).expect("one node joins");
    assert!(matches!(&joining.shapes, Shapes::Circles(_, places) if *places == [layout.nodes[4]]));
}

#[test]
fn message_progress_is_linear_and_clamped() {
    let message = flight(0, 1, true, false);
    assert_eq!(
        [900, 1_000, 1_050, 1_100, 9_999].map(|now| progress(&message, now)),
        [0.0, 0.0, 0.5, 1.0, 1.0]
    );
    let at_once = Flight { transit_us: 0, ..message };
    assert_eq!(progress(&at_once, 2_000), 1.0);
    let layout = Layout::ring(4, 400.0, 400.0);
    let frame = frame(&[UP; 4], vec![message]);
    let half = layout.nodes[0].toward(layout.nodes[1], 0.5);
    assert_eq!(places(&shown(&layout, &frame, 1_050), Color::Fresh), [half]);
}

#[test]
fn a_lost_message_stops_half_way_as_a_cross() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let frame = frame(&[UP; 4], vec![flight(0, 2, true, true)]);
    let layers = shown(&layout, &frame, 1_099);
    assert!(places(&layers, Color::Fresh).is_empty());
    assert_eq!(places(&layers, Color::Down), [layout.nodes[0].toward(layout.nodes[2], 0.5)]);
}

#[test]
fn messages_of_missing_nodes_are_omitted() {
    let layout = Layout::ring(2, 400.0, 400.0);
    let frame = frame(&[UP; 2], vec![flight(0, 9, true, false)]);
    assert!(places(&shown(&layout, &frame, 1_050), Color::Fresh).is_empty());
}

#[test]
fn reduced_motion_disables_animation() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let frame = frame(&[UP; 4], vec![flight(0, 2, true, false), flight(1, 3, false, false)]);
    let at = |now_us| scene(&layout, &frame, None, true, now_us).layers(&figure(&layout)).concat();
    assert_eq!(at(1_001), at(1_090));
    assert!(!places(&at(1_001), Color::ControlMessage).is_empty());
}

#[test]
fn tree_omits_nodes_marked_down() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let mut frame = frame(&[UP, DOWN, UP, UP], vec![]);
    let tree = BroadcastTree::Fixed(rumormill_core::broadcast::tree::Tree { arity: 2, cycles: false });
    let edges = |frame: &Frame| {
        let cluster = cluster(&Viewer::default(), frame, &vec![String::new(); 4], None);
        Figure::new(ViewKind::Ring, Cluster { tree: Some(tree), ..cluster }, Size::new(400.0, 400.0)).lines
    };
    assert_eq!(
        edges(&frame),
        [Segment::new(layout.nodes[0], layout.nodes[2]), Segment::new(layout.nodes[0], layout.nodes[3])]
    );
    frame.active_members = vec![true; 4];
    assert_eq!(edges(&frame).len(), 3, "the crash is not detected yet");
}

#[test]
fn membership_view_replaces_actual_states() {
    let layout = Layout::ring(3, 400.0, 400.0);
    let frame = frame(&[UP, UP, DOWN], vec![]);
    let member_statuses = [Some(Status::Alive), None, Some(Status::Alive)];
    let layers = scene(&layout, &frame, Some(&member_statuses), false, 0).layers(&figure(&layout)).concat();
    assert_eq!(circles(&layers, is_hollow), [layout.nodes[0], layout.nodes[2]]);
    assert_eq!(circles(&layers, |ink| matches!(ink, Ink::Fill)), [layout.nodes[1]]);
}

#[test]
fn partition_marks_appear_only_when_partitioned() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let mut frame = frame(&[UP; 4], vec![]);
    let marks = |frame: &Frame| -> usize {
        let lines = |shapes| if let Shapes::Lines(lines) = shapes { lines.len() } else { 0 };
        partitions::layers(&layout, frame).into_iter().map(|layer| lines(layer.shapes)).sum()
    };
    assert_eq!(marks(&frame), 0);
    frame.groups = vec![0, 0, 1, 1];
    assert_eq!(marks(&frame), 2);
}

#[test]
fn cut_path_has_arrowhead_at_each_blocked_end() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let mut frame = frame(&[UP; 4], vec![]);
    let mut lines = |paths: &[(u16, u16, PathState)]| -> Vec<(Color, Vec<Segment>)> {
        frame.paths = paths.iter().map(|&(from, to, state)| Path { from, to, state }).collect();
        let layers = partitions::layers(&layout, &frame).into_iter();
        layers
            .filter_map(|layer| match layer.shapes {
                Shapes::Lines(lines) => Some((layer.color, lines)),
                _ => None,
            })
            .collect()
    };
    assert_eq!(lines(&[]), []);
    let one_way = lines(&[(0, 2, PathState::CutOneWay)]);
    let [(Color::Down, line), (Color::Down, heads)] = one_way.as_slice() else { panic!("{one_way:?}") };
    assert!(line[0].from.distance(layout.nodes[0]) < line[0].to.distance(layout.nodes[0]));
    assert!(heads.len() == 2, "{heads:?}");
    assert!(heads.iter().all(|stroke| stroke.from == line[0].to), "{heads:?}");
    assert_eq!(lines(&[(0, 2, PathState::Cut)])[1].1.len(), 4);
    let slow = lines(&[(1, 3, PathState::Slow), (1, 9, PathState::Slow)]);
    assert!(matches!(slow.as_slice(), [(Color::Suspect, lines)] if lines.len() == 1), "{slow:?}");
}

#[test]
fn the_selection_shows_its_links() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let frame = frame(&[UP; 4], vec![]);
    let scene = Scene { selected: Some(1), linked: vec![0, 3, 77], ..scene(&layout, &frame, None, false, 0) };
    let layers = scene.layers(&figure(&layout)).concat();
    let lines = layers.iter().find_map(|layer| match &layer.shapes {
        Shapes::Lines(lines) => Some(lines.len()),
        _ => None,
    });
    assert_eq!(lines, Some(2));
    assert_eq!(places(&layers, Color::Focus), [layout.nodes[1]]);
}

#[test]
fn click_prefers_node_then_message_then_nearby_node() {
    let layout = Layout::ring(4, 400.0, 400.0);
    let frame = frame(&[UP; 4], vec![flight(0, 2, true, false)]);
    let hit = |at, now_us| scene(&layout, &frame, None, false, now_us).hit(&figure(&layout), at, 10.0);
    let nearby = layout.nodes[0].toward(layout.nodes[2], 0.05);
    assert_eq!(hit(layout.nodes[0], 1_000), Some(Hit::Node(0)));
    assert_eq!([hit(nearby, 1_005), hit(nearby, 1_050)], [Some(Hit::Message(7)), Some(Hit::Node(0))]);
    assert_eq!(hit(layout.center, 1_000), None);
}
