//! The part of a cluster's picture that seldom changes: where nodes and names stand in each view, and the lines between them.
//! Pure. Nodes are indices into [`Cluster::names`]; lengths are CSS pixels.

use super::broadcast_tree::BroadcastTree;
use super::layout::{Layout, Point};
use super::names;
use super::shapes::{Anchor, Color, Ink, Layer, Shapes, layer, words};
use super::views::{Form, ViewKind};
use super::zones::{Discs, Zones};

/// What a figure is made from, whether it is simulated, recorded or live.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cluster {
    pub names: Vec<String>,
    pub name_chars_max: usize,
    /// The node through which a live cluster is seen, and its links. Those of other nodes are not known.
    pub observer: Option<u32>,
    pub observer_links: Vec<(u32, u32)>,
    pub tree: Option<BroadcastTree>,
    /// All nodes in the order in which they fill the tree, and whether each forwards writes now.
    pub tree_order: Vec<(u32, bool)>,
    /// From whom each node has the write, where that is known. The writer is its own parent.
    pub parents: Vec<Option<u32>>,
    /// Plumtree's eager links, drawn in place of the lines to the parents.
    pub eager_links: Option<Vec<(u32, u32)>>,
    pub zones: Zones,
    /// Rows leave room above and below for a caption and a legend. So much of each is not needed.
    pub spare_px: f32,
}

#[derive(Clone, Debug, Default)]
pub struct Figure {
    pub layout: Layout,
    pub lines: Vec<(Point, Point)>,
    /// Lines that lead back up a tree. They are dashed, or they would hide it.
    pub back: Vec<(Point, Point)>,
    pub names: Vec<(Point, String)>,
    pub discs: Discs,
    pub(super) cluster: Cluster,
    made_for: (ViewKind, (f32, f32)),
}

impl Figure {
    /// Empty for a view in which nodes have no places.
    pub fn new(view_kind: ViewKind, cluster: Cluster, size: (f32, f32)) -> Self {
        let figure = match view_kind.form() {
            Form::Places(place) => place(&cluster, size),
            _ => Self::default(),
        };
        let first = cluster.observer.filter(|_| view_kind.has_places());
        let names = names::beside(&figure.layout, &cluster.names, cluster.name_chars_max, first);
        Self { names, cluster, made_for: (view_kind, size), ..figure }
    }

    /// Lays it out again if anything has changed, and says whether it did.
    pub fn update(&mut self, view_kind: ViewKind, cluster: Cluster, size: (f32, f32)) -> bool {
        let is_stale = self.made_for != (view_kind, size) || self.cluster != cluster;
        if is_stale {
            *self = Self::new(view_kind, cluster, size);
        }
        is_stale
    }

    pub fn layers(&self) -> Vec<Layer> {
        // The more lines, the fainter, or they would be a solid disc.
        let alpha = (20.0 / self.layout.nodes.len().max(1) as f32).clamp(0.08, 0.6);
        vec![
            layer(
                Color::Line,
                1.0,
                Ink::Stroke(1.5),
                Shapes::Circles(self.discs.radius, self.discs.centers.clone()),
            ),
            layer(Color::Left, alpha * 0.6, Ink::Dashed(1.0), Shapes::Lines(self.back.clone())),
            layer(Color::Left, alpha, Ink::Stroke(1.0), Shapes::Lines(self.lines.clone())),
            words(Anchor::Middle, self.discs.words.clone()),
            words(Anchor::Middle, self.names.clone()),
        ]
    }

    fn with_edges(layout: Layout, edges: &[(u32, u32)]) -> Self {
        let lines = edges.iter().filter_map(|&(from, to)| layout.line(from, to)).collect();
        Self { layout, lines, ..Self::default() }
    }
}

pub(super) fn ring(cluster: &Cluster, (width, height): (f32, f32)) -> Figure {
    let layout = names::ring(&names::cut(&cluster.names, cluster.name_chars_max), width, height);
    match cluster.observer {
        Some(_) => Figure::with_edges(layout, &cluster.observer_links),
        None => Figure::with_edges(layout, &cluster.tree_edges()),
    }
}

pub(super) fn tree(cluster: &Cluster, size: (f32, f32)) -> Figure {
    let Some(tree) = cluster.tree else { return way(cluster, size) };
    let mut layout = cluster.in_rows(size, &|count, width, height| tree.layout(count, width, height));
    // Who forwards nothing has no place in the tree: the others move up.
    let (active, others): (Vec<(u32, bool)>, _) =
        cluster.tree_order.iter().partition(|(_, forwards)| *forwards);
    for (place, (node, _)) in layout.nodes.clone().into_iter().zip([active, others].concat()) {
        layout.nodes[node as usize] = place;
    }
    let mut figure = Figure::with_edges(layout, &cluster.tree_edges());
    (figure.back, figure.lines) = figure.lines.iter().partition(|(from, to)| to.y <= from.y);
    figure
}

pub(super) fn way(cluster: &Cluster, size: (f32, f32)) -> Figure {
    let mut parents = cluster.parents.clone();
    parents.resize(cluster.names.len(), None);
    let layout = cluster.in_rows(size, &|_, width, height| Layout::by_parents(&parents, width, height));
    let edges = (0..).zip(parents).filter_map(|(child, parent)| Some((parent?, child)));
    let edges = edges.filter(|(parent, child)| parent != child).collect();
    Figure::with_edges(layout, cluster.eager_links.as_ref().unwrap_or(&edges))
}

pub(super) fn grid(cluster: &Cluster, size: (f32, f32)) -> Figure {
    Figure::with_edges(cluster.in_rows(size, &Layout::grid), &[])
}

pub(super) fn zones(cluster: &Cluster, size: (f32, f32)) -> Figure {
    let (discs, layout) = cluster.zones.lay_out(size);
    // Room for the circle around the observer.
    let names_px = if cluster.observer.is_some() { 4.0 } else { 0.0 };
    Figure { layout: Layout { names_px, ..layout }, discs, ..Figure::default() }
}

impl Cluster {
    fn tree_edges(&self) -> Vec<(u32, u32)> {
        let active: Vec<u32> =
            self.tree_order.iter().filter_map(|(node, forwards)| forwards.then_some(*node)).collect();
        let edges = self.tree.map(|tree| tree.edges(active.len() as u32)).unwrap_or_default();
        edges.iter().map(|&(parent, child)| (active[parent as usize], active[child as usize])).collect()
    }

    /// A layout in rows that uses the spare room too.
    fn in_rows(&self, (width, height): (f32, f32), lay_out: &dyn Fn(u32, f32, f32) -> Layout) -> Layout {
        let mut layout = lay_out(self.names.len() as u32, width, height + 2.0 * self.spare_px);
        layout.nodes.iter_mut().for_each(|place| place.y -= self.spare_px);
        layout
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_a_tree_each_stands_below_its_sender_whoever_is_down() {
        let tree_order = (0..50).map(|node| (node, node != 7)).collect();
        let (names, tree) = (vec!["n".into(); 50], Some(BroadcastTree::FromFirst));
        let cluster = Cluster { names, name_chars_max: 6, tree, tree_order, ..Cluster::default() };
        let figure = Figure::new(ViewKind::Tree, cluster, (900.0, 500.0));
        assert_eq!((figure.lines.len(), figure.back.len()), (48, 0));
    }

    #[test]
    fn a_few_nodes_are_named_in_every_figure() {
        let names: Vec<String> = (1..=5).map(|node| format!("n{node}")).collect();
        let zones = Zones { titles: vec![Default::default()], of_nodes: vec![0; 5], outliers: vec![] };
        let cluster = Cluster { names, name_chars_max: 6, zones, ..Cluster::default() };
        for view_kind in ViewKind::all().filter(|it| it.has_places()) {
            assert_eq!(
                Figure::new(view_kind, cluster.clone(), (900.0, 500.0)).names.len(),
                5,
                "{view_kind:?}"
            );
        }
    }

    #[test]
    fn a_figure_is_laid_out_again_only_when_something_has_changed() {
        let mut figure = Figure::default();
        for view_kind in ViewKind::all() {
            let mut update = |count, side| {
                let cluster =
                    Cluster { names: vec!["n".into(); count], name_chars_max: 6, ..Cluster::default() };
                figure.update(view_kind, cluster, (side, side))
            };
            let updates =
                [update(0, 1.0), update(3, 1.0), update(3, 400.0), update(3, 400.0), update(0, 1.0)];
            assert_eq!(updates, [true, true, true, false, true], "{view_kind:?}");
        }
    }
}
