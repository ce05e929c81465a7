//! Where the members stand in Live's pictures: on the ring, in rows, or by their depth in the tree along which news
//! goes, or went. Pure geometry; what stands there is drawn by [`super::graph_scene`].

use crate::draw::broadcast_tree::BroadcastTree;
use crate::draw::{
    layout::{Layout, Point, Shape},
    names,
    zones::Discs,
};
use crate::lab::model::view_kind::ViewKind;
use crate::live::model::knowledge::MemberRow;
use crate::live::model::measure::{Arrival, Measure};
use crate::live::model::{state::View, zones};
use rumormill_core::NodeId;

/// The longest name that is drawn, in characters.
const NAME_CHARS_MAX: usize = 12;

/// What rows and levels leave free above and below for words that stand elsewhere here.
const SPARE_PX: f32 = 26.0;

/// Which tree there is to show.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::live) enum Branches<'a> {
    /// The strategy's own: to whom each sends what is new.
    Links(BroadcastTree),
    /// From whom each had a write.
    Way(&'a Measure),
    /// None is known.
    Nothing,
}

/// Where the members stand, and the lines of the tree.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::live) struct Figure {
    /// Their places, in the order of the rows.
    pub layout: Layout,
    /// Lines that lead on.
    pub lines: Vec<(Point, Point)>,
    /// Lines that lead back to the start.
    pub back: Vec<(Point, Point)>,
    /// Names, each around its place.
    pub names: Vec<(Point, String)>,
    /// The zones, where they are drawn.
    pub discs: Discs,
}

impl Figure {
    /// The figure for a view on a canvas of that size.
    pub(in crate::live) fn new(
        view_kind: ViewKind,
        rows: &[MemberRow],
        of: Branches<'_>,
        (width, height): (f32, f32),
    ) -> Self {
        let ids: Vec<&str> = rows.iter().map(|row| row.id.as_str()).collect();
        let size = (width, height + 2.0 * SPARE_PX);
        let (layout, edges) = match (view_kind, of) {
            (ViewKind::Tree | ViewKind::Way, Branches::Links(tree)) => links(rows, tree, size),
            (ViewKind::Tree | ViewKind::Way, Branches::Way(measure)) => way(rows, measure, size),
            (ViewKind::Tree | ViewKind::Way, Branches::Nothing) => {
                (Layout::by_parents(&vec![None; rows.len()], size.0, size.1), Vec::new())
            }
            (ViewKind::Grid, _) => (Layout::grid(rows.len() as u32, size.0, size.1), Vec::new()),
            _ => (names::ring(&names::cut(&ids, NAME_CHARS_MAX), width, height), Vec::new()),
        };
        let layout = if layout.shape == Shape::Ring { layout } else { raised(layout) };
        let place = |at: u32| layout.nodes[at as usize];
        let line = |(from, to): (u32, u32)| (place(from), place(to));
        let (back, lines) = edges.into_iter().map(line).partition(|(from, to)| to.y <= from.y);
        let own = rows.iter().position(|row| row.is_self).map(|at| at as u32);
        Self {
            names: names::beside(&layout, &ids, NAME_CHARS_MAX, own),
            layout,
            lines,
            back,
            discs: Discs::default(),
        }
    }

    /// The members by zone.
    pub(in crate::live) fn of_zones(view: &View, size: (f32, f32)) -> Self {
        let (titles, zones) = zones::groups(view);
        let (discs, mut layout) = Discs::new(&titles, &zones, size);
        // Room for the circle around the observed node.
        layout.names_px = 4.0;
        let ids: Vec<&str> = view.members.keys().map(NodeId::as_str).collect();
        Self { names: names::beside(&layout, &ids, NAME_CHARS_MAX, None), layout, discs, ..Self::default() }
    }

    /// How many members stand in a row of the picture.
    pub(in crate::live) fn stride(&self) -> u32 {
        if let Shape::Grid { columns } = self.layout.shape { columns.max(1) } else { 1 }
    }
}

/// The strategy's tree: those with an address, by name, keep their places whoever is up; the others stand behind them,
/// since nobody can dial them. News goes among the active ones. Where that depends on who writes, it is the observed node.
fn links(rows: &[MemberRow], tree: BroadcastTree, (width, height): (f32, f32)) -> (Layout, Vec<(u32, u32)>) {
    let first = rows.iter().position(|row| row.is_self && tree == BroadcastTree::FromFirst).unwrap_or(0);
    let at = |wanted: &dyn Fn(&MemberRow) -> bool| -> Vec<u32> {
        let from_first = (first..rows.len()).chain(0..first);
        from_first.filter(|at| wanted(&rows[*at])).map(|at| at as u32).collect()
    };
    let mut order = at(&|row| row.address.is_some());
    order.extend(at(&|row| row.address.is_none()));
    let mut layout = tree.layout(rows.len() as u32, width, height);
    let places = layout.nodes.clone();
    for (place, at) in places.into_iter().zip(&order) {
        layout.nodes[*at as usize] = place;
    }
    let active = at(&|row| row.address.is_some() && row.health.is_active());
    let edge = |(parent, child): (u32, u32)| (active[parent as usize], active[child as usize]);
    (layout, tree.edges(active.len() as u32).into_iter().map(edge).collect())
}

/// The way that a write took, from who wrote it on; those of whom that is not known at the bottom.
fn way(rows: &[MemberRow], measure: &Measure, (width, height): (f32, f32)) -> (Layout, Vec<(u32, u32)>) {
    let place = |id: &NodeId| rows.iter().position(|row| row.id == *id).map(|at| at as u32);
    let parent = |(at, row): (u32, &MemberRow)| match measure.members.get(&row.id) {
        _ if row.id == measure.origin => Some(at),
        Some(Arrival::At { from: Some(from), .. }) => place(from),
        Some(Arrival::At { from: None, .. }) => Some(at),
        _ => None,
    };
    let parents: Vec<Option<u32>> = (0..).zip(rows).map(parent).collect();
    let edges = (0..).zip(&parents).filter_map(|(at, parent)| Some(((*parent)?, at)));
    let edges = edges.filter(|(parent, at)| parent != at).collect();
    (Layout::by_parents(&parents, width, height), edges)
}

/// The same without what is left free above.
fn raised(mut layout: Layout) -> Layout {
    for place in &mut layout.nodes {
        place.y -= SPARE_PX;
    }
    layout
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status};
    use crate::live::model::knowledge;
    use crate::live::model::state::View;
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
    fn everyone_has_a_place_on_the_canvas_in_every_figure() {
        let many: Vec<String> = (0..40).map(|at| format!("member-{at:02}")).collect();
        let others: Vec<(&str, Status)> = many.iter().map(|name| (name.as_str(), Status::Alive)).collect();
        for count in [0, 1, 4, 12, 40] {
            let rows = rows(&others[..count]);
            for (width, height) in [(520.0, 220.0), (340.0, 300.0)] {
                for view_kind in [ViewKind::Ring, ViewKind::Tree, ViewKind::Grid] {
                    let figure = Figure::new(view_kind, &rows, Branches::Links(BINARY), (width, height));
                    assert_eq!(figure.layout.nodes.len(), count + 1);
                    for place in &figure.layout.nodes {
                        let is_in = place.x > 0.0 && place.x < width && place.y > 0.0 && place.y < height;
                        assert!(is_in, "{view_kind:?} of {count} on {width}: {place:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn the_tree_goes_among_those_that_are_active_and_can_be_dialled() {
        let tab = MemberView { address: None, ..member("b-tab", Status::Alive) };
        let rows = rows_of(vec![own("a"), tab, member("c", Status::Down), member("d", Status::Alive)]);
        let figure = Figure::new(ViewKind::Tree, &rows, Branches::Links(BINARY), (400.0, 300.0));
        let nodes = &figure.layout.nodes;
        assert_eq!(figure.lines, [(nodes[0], nodes[3])], "a sends to d; b is a tab, c is down");
        assert_eq!(figure.back, [(nodes[3], nodes[0])]);
        assert!(nodes[0].y < nodes[2].y && nodes[2].y < nodes[1].y, "the tab stands last: {nodes:?}");
    }

    #[test]
    fn the_way_of_a_write_leads_from_who_wrote_it() {
        let rows = rows(&[("b", Status::Alive), ("c", Status::Alive), ("d", Status::Alive)]);
        let mut measure = Measure::new(1, "k".to_owned(), id("a"), 0, 0);
        measure = measure.among(["b", "c", "d"].into_iter().map(id), 0);
        let told = |from: Option<&str>| {
            Ok(ArrivalView { at_us: Some(5), from: from.map(id), ahead_us: Some(0), within_us: 1 })
        };
        measure.take(&id("a"), told(None));
        measure.take(&id("c"), told(Some("a")));
        measure.take(&id("b"), told(Some("c")));
        let figure = Figure::new(ViewKind::Tree, &rows, Branches::Way(&measure), (400.0, 300.0));
        let y: Vec<f32> = figure.layout.nodes.iter().map(|place| place.y).collect();
        assert!(y[0] < y[2] && y[2] < y[1] && y[1] < y[3], "{y:?}");
        assert_eq!(figure.lines.len(), 2);
    }

    #[test]
    fn names_stand_where_there_is_room() {
        let rows = rows(&[("a-rather-long-name", Status::Alive), ("c", Status::Alive)]);
        let ring = Figure::new(ViewKind::Ring, &rows, Branches::Nothing, (520.0, 300.0));
        assert_eq!(ring.names[1].1, "a-rather-lo…");
        let grid = Figure::new(ViewKind::Grid, &rows, Branches::Nothing, (200.0, 300.0));
        assert_eq!((grid.names.len(), grid.names[1].1.as_str()), (3, "a-rather-…"));
        assert_eq!((grid.stride(), ring.stride()), (2, 1));
    }
}
