//! Tests of the viewer with a simulation as its source.

use super::action::Action;
use super::state::Simulation;
use super::state::tests::Pair;
use crate::browser::canvas::Size;
use crate::draw::layout::Point;
use crate::draw::views::ViewKind;
use crate::protocol::{PlaybackCommand, ViewRequest};
use crate::setup::Edit;
use crate::viewer::model::action::{Side, ViewAction};
use crate::viewer::model::view_query::ViewQuery;
use crate::viewer::model::views::LANES_OF_SOME;
use rumormill_core::Strategy;

#[test]
fn back_closes_most_recent_panel() {
    let (mut sim, _) = Simulation::new();
    sim.dispatch(ViewAction::Select(Some(3)));
    sim.dispatch(ViewAction::Side(Side::Events));
    let mut seen = Vec::new();
    while (sim.viewer.display.side, sim.viewer.selection.node) != (Side::Home, None) {
        seen.push((sim.viewer.display.side, sim.viewer.selection.node));
        sim.dispatch(ViewAction::Back);
    }
    assert_eq!(seen, [(Side::Events, Some(3)), (Side::Chosen, Some(3))]);
    sim.dispatch(ViewAction::Side(Side::Settings));
    sim.dispatch(ViewAction::Back);
    assert_eq!(sim.viewer.display.side, Side::Home);
}

#[test]
fn selection_wraps_and_rejects_missing_nodes() {
    let (mut sim, _) = Simulation::new();
    sim.dispatch(ViewAction::SelectBy(-1));
    assert_eq!(sim.viewer.selection.node, Some(49));
    sim.dispatch(ViewAction::SelectBy(1));
    assert_eq!(sim.viewer.selection.node, Some(0));
    sim.dispatch(ViewAction::ViewQuery(ViewQuery { selected: Some(99), ..ViewQuery::default() }));
    assert_eq!(sim.viewer.selection.node, None);
}

#[test]
fn smaller_run_keeps_only_valid_selection() {
    let (mut sim, _) = Simulation::new();
    sim.dispatch(ViewAction::Select(Some(30)));
    sim.dispatch(Action::Edit(Edit::Type(crate::setup::Field::Nodes, "35".into())));
    assert_eq!(sim.viewer.selection.node, Some(30));
    sim.dispatch(Action::Edit(Edit::Type(crate::setup::Field::Nodes, "20".into())));
    assert_eq!(sim.viewer.selection.node, None);
}

fn looked(sim: &mut Simulation, view_kind: ViewKind) -> ViewRequest {
    assert_eq!(sim.dispatch(ViewAction::ViewKind(view_kind)), [PlaybackCommand::Report.into()]);
    sim.viewer.report_options().view
}

#[test]
fn each_view_requests_its_data() {
    let (mut sim, _) = Simulation::new();
    assert_eq!(looked(&mut sim, ViewKind::Grid), ViewRequest::Nothing);
    assert_eq!(looked(&mut sim, ViewKind::Tree), ViewRequest::Nothing, "the tree is computed locally");
    assert_eq!(looked(&mut sim, ViewKind::Matrix), ViewRequest::Beliefs(0));
    assert_eq!(looked(&mut sim, ViewKind::Writes), ViewRequest::Writes(0));
    assert!(
        matches!(looked(&mut sim, ViewKind::Sequence), ViewRequest::Lanes(lanes, _) if lanes.len() == LANES_OF_SOME)
    );
    assert_eq!(
        sim.viewer.frame_options().view,
        sim.viewer.report_options().view,
        "animated data is requested for every frame"
    );
    assert_eq!(looked(&mut sim, ViewKind::Propagation), ViewRequest::Propagation);
    assert_eq!(sim.viewer.frame_options().view, ViewRequest::Nothing);
    sim.dispatch(ViewAction::ViewKind(ViewKind::Tree));
    sim.dispatch(Action::Edit(Edit::Strategy(Strategy::Random)));
    assert_eq!(sim.viewer.report_options().view, ViewRequest::Propagation, "the strategy has no fixed tree");
    sim.dispatch(Action::Edit(Edit::Strategy(Strategy::Plumtree)));
    assert_eq!(sim.viewer.report_options().view, ViewRequest::Links);
}

#[test]
fn large_cluster_switches_to_grid_with_caption() {
    let (mut sim, _) = Simulation::new();
    sim.dispatch(Action::Preset("thousand".into()));
    assert_eq!(sim.viewer.display.view_kind, ViewKind::Grid);
    assert!(sim.viewer.caption(0).is_some_and(|caption| caption.contains("1,000 nodes")));
    sim.dispatch(Action::Preset("first-rumor".into()));
    assert_eq!(sim.viewer.display.view_kind, ViewKind::Tree, "the preset's view");
    sim.dispatch(Action::Preset("thousand".into()));
    sim.dispatch(ViewAction::ViewKind(ViewKind::Ring));
    assert_eq!(sim.viewer.caption(5).as_deref(), Some("Staggered in 5 rows"));
    sim.dispatch(Action::NewRun);
    assert_eq!(sim.viewer.display.view_kind, ViewKind::Ring, "the user's choice is kept");
}

#[test]
fn large_cluster_shows_subset_of_lanes() {
    let (mut sim, _) = Simulation::new();
    sim.dispatch(ViewAction::Select(Some(40)));
    assert_eq!(sim.viewer.lanes(), [40]);
    assert_eq!(sim.viewer.matrix_first(), 0);
}

#[test]
fn dragged_node_stays_at_drop_position() {
    let mut pair = Pair::new();
    let size = Size::new(900.0, 600.0);
    let far = Point::new(820.0, 70.0);
    pair.dispatch(Action::ZoneCount(2));
    pair.play_to(100_000);
    let (discs, before) = pair.sim.viewer.zones(None).lay_out(size);
    for (to, expected) in [(far, far), (discs.centers[1], before.nodes[30]), (far, far)] {
        pair.dispatch(Action::Do(pair.sim.viewer.move_to(30, to, &discs).expect("the node exists")));
        assert!(
            pair.sim.viewer.zones(None).lay_out(size).1.nodes[30].distance(expected) < 6.0,
            "{:?}",
            pair.sim.viewer.rejection
        );
    }
    pair.dispatch(ViewAction::Seek(50_000));
    assert_eq!(pair.sim.viewer.zones(None).lay_out(size).1, before);
}
