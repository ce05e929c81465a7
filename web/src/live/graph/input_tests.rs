use super::*;
use crate::browser::canvas::Size;
use crate::draw::layout::Point;
use crate::draw::{figure::Figure, views::ViewKind};
use crate::live::fixtures::{changed, id, member, own, snapshot, status, writer};
use crate::live::graph::symbols::{self, Fill};
use crate::live::model::nodes_tab::members::rows;
use crate::live::model::sources::events::WriteId;
use crate::live::model::sources::propagation::Propagation;
use crate::live::model::sources::queries::Report;
use rumormill_api::{ArrivalView, MemberView};
use rumormill_core::{Status, Strategy};

/// Returns a view of `a` and `others`, which use the tree strategy.
fn view(others: impl IntoIterator<Item = MemberView>) -> View {
    let mut view = View::default();
    let mut status = status("a", 5);
    status.tuning.strategy = Strategy::Tree;
    view.apply(snapshot(1, status, others.into_iter().chain([own("a")]).collect()), 0);
    view
}

fn alive(names: &[&str]) -> View {
    view(names.iter().map(|name| member(name, Status::Alive)))
}

fn figure(view: &View, kind: ViewKind, size: Size) -> Figure {
    Figure::new(kind, cluster(view, &rows(view, 0)), size)
}

fn circles(layers: &[Layer], color: Color) -> usize {
    let count = |layer: &Layer| match &layer.shapes {
        Shapes::Circles(_, centres) if layer.color == color => centres.len(),
        _ => 0,
    };
    layers.iter().map(count).sum()
}

#[test]
fn every_member_is_placed_inside_the_canvas() {
    for count in [0, 1, 4, 12, 40] {
        let view = view((0..count).map(|at| member(&format!("member-{at}"), Status::Alive)));
        for (width, height) in [(520.0, 220.0), (340.0, 300.0)] {
            for kind in [ViewKind::Ring, ViewKind::Tree, ViewKind::Grid] {
                let nodes = figure(&view, kind, Size::new(width, height)).layout.nodes;
                let is_inside = |at: &Point| at.x > 0.0 && at.x < width && at.y > 0.0 && at.y < height;
                assert!(nodes.len() == count + 1, "{kind:?}, {count}, {width}: {nodes:?}");
                assert!(nodes.iter().all(is_inside), "{kind:?}, {count}, {width}: {nodes:?}");
            }
        }
    }
}

#[test]
fn failed_members_are_labelled_in_a_crowded_ring() {
    for failed in 40..44 {
        let status = |at| if at == failed { Status::Down } else { Status::Alive };
        let view = view((0..100).map(|at| member(&format!("n{at}"), status(at))));
        let labels = figure(&view, ViewKind::Ring, Size::new(390.0, 300.0)).node_labels;
        assert!(labels.len() < 50, "{labels:?}");
        assert!(labels.iter().any(|label| label.text == format!("n{failed}")), "{labels:?}");
    }
}

#[test]
fn tree_follows_the_engines_order_and_skips_members_that_do_not_forward() {
    let mut tab = member("b-tab", Status::Alive);
    tab.address = None;
    let view =
        view([tab, member("c", Status::Down), member("n2", Status::Alive), member("n10", Status::Alive)]);
    let cluster = cluster(&view, &rows(&view, 0));
    assert_eq!(cluster.names, ["a", "b-tab", "c", "n2", "n10"]);
    let order: Vec<_> = cluster.tree_order.iter().map(|member| (member.node, member.forwards)).collect();
    assert_eq!(order, [(0, true), (2, false), (4, true), (3, true), (1, false)]);
}

#[test]
fn connections_of_all_responding_members_are_drawn_once() {
    let unlinked = |name| changed(member(name, Status::Alive), |view| view.linked = false);
    let mut view =
        view([member("b", Status::Alive), unlinked("c"), unlinked("d"), member("e", Status::Down)]);
    for (name, peers, error) in
        [("b", ["a", "c"], None), ("c", ["b", "e"], None), ("d", ["b", "c"], Some("timeout"))]
    {
        let report = Report {
            peers: peers.map(id).into_iter().collect(),
            error: error.map(Into::into),
            ..Report::default()
        };
        view.queries.reports.insert(id(name), report);
    }
    assert_eq!(connections(&view, &rows(&view, 0)), [Edge::new(0, 1), Edge::new(1, 2)]);
}

#[test]
fn propagation_tree_is_rooted_at_the_writer() {
    let mut view = alive(&["b", "c", "d"]);
    let mut propagation =
        Propagation::new("k".to_owned(), WriteId { writer: writer("c"), sequence: 1 }, false, 0);
    for (to, from) in [("a", "c"), ("b", "a")] {
        propagation.record(
            id(to),
            Ok(ArrivalView { at_us: Some(5), from: Some(id(from)), ahead_us: Some(0), within_us: 1 }),
        );
    }
    view.queries.propagation = Some(propagation);
    assert_eq!(cluster(&view, &rows(&view, 0)).parents, [Some(2), Some(0), Some(2), None]);
}

#[test]
fn only_alive_members_are_filled_and_problems_are_not_green() {
    let at = Point::new(0.0, 0.0);
    let members = [
        (at, Health::Alive, Fill::Healthy),
        (at, Health::Alive, Fill::Attention),
        (at, Health::Down, Fill::Attention),
    ];
    let layers = symbols::members(&members, 6.0);
    assert_eq!([Color::Healthy, Color::Suspect].map(|color| circles(&layers, color)), [1, 1]);
}

#[test]
fn write_travels_and_then_pulses_at_its_receiver() {
    let view = alive(&["b"]);
    let layout = figure(&view, ViewKind::Ring, Size::new(400.0, 300.0)).layout;
    let flash =
        |from| [Flash { from: id(from), to: id("a"), is_payload: true, departs_ms: 100.0, recorded_us: 0 }];
    let drawn = |from, is_still, now_ms| messages(&layout, &rows(&view, 0), &flash(from), is_still, now_ms);
    let times = [99.0, 100.0, 101.0 + TRAVEL_MS, 101.0 + TRAVEL_MS + PULSE_MS];
    assert_eq!(times.map(|now_ms| circles(&drawn("b", false, now_ms), Color::Fresh)), [0, 1, 1, 0]);
    assert_eq!(circles(&drawn("unknown", false, 200.0), Color::Fresh), 0);
    assert_ne!(drawn("b", false, 110.0), drawn("b", false, 300.0));
    assert_eq!(drawn("b", true, 110.0), drawn("b", true, 300.0), "nothing moves with reduced motion");
}
