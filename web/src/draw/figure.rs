//! The static part of a cluster view: node and label positions, and the lines between nodes. Nodes are
//! indices into [`Cluster::names`], and lengths are in CSS pixels.

use super::broadcast_tree::BroadcastTree;
use super::labels;
use super::layout::{Edge, Layout, Segment, Shape};
use super::shapes::{Anchor, Color, Ink, Label, Layer, Shapes, label_layer, layer};
use super::views::ViewKind;
use super::zones::{Discs, Zones};
use crate::browser::canvas::Size;

/// The data about a simulated, recorded or live cluster that is needed to lay out its nodes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cluster {
    pub names: Vec<String>,
    pub name_chars_max: usize,
    /// For a live cluster, the node to which the dashboard is connected.
    pub observer: Option<u32>,
    /// The nodes that need attention. They are labelled even if there is no space for all labels.
    pub flagged: Vec<u32>,
    /// For a live cluster, the connections that the nodes report.
    pub connections: Vec<Edge>,
    pub tree: Option<BroadcastTree>,
    /// All nodes in the order of their positions in the broadcast tree, each with whether it currently
    /// forwards writes.
    pub tree_order: Vec<TreeMember>,
    /// For each node, the peer from which it received the write whose propagation is shown, if known. The
    /// entry for the node that made the write is that node itself.
    pub parents: Vec<Option<u32>>,
    /// The eager links of the Plumtree strategy, on which nodes forward writes immediately. If set, the
    /// propagation view draws these links instead of the tree given by `parents`.
    pub eager_links: Option<Vec<Edge>>,
    pub zones: Zones,
    /// The number of pixels that the caption and the legend leave unused in the top and bottom margins of the
    /// canvas. Grid and tree layouts extend into each margin by this amount.
    pub spare_px: f32,
}

/// A node of the broadcast tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeMember {
    pub node: u32,
    pub forwards: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Figure {
    pub layout: Layout,
    pub lines: Vec<Segment>,
    /// The edges of the broadcast tree that point sideways or upwards on the canvas. They are drawn dashed so
    /// that they do not obscure the downward edges.
    pub back_edges: Vec<Segment>,
    pub node_labels: Vec<Label>,
    pub discs: Discs,
    pub(super) cluster: Cluster,
    view_kind: ViewKind,
    size: Size,
}

impl Figure {
    /// Computes the node positions, lines and labels for a view. The result is empty for views without node
    /// positions, such as tables.
    pub fn new(view_kind: ViewKind, cluster: Cluster, size: Size) -> Self {
        let figure = match view_kind {
            ViewKind::Ring => ring(&cluster, size),
            ViewKind::Tree => tree(&cluster, size),
            ViewKind::Propagation => propagation_tree(&cluster, size),
            ViewKind::Grid => grid(&cluster, size),
            ViewKind::Zones => zones(&cluster, size),
            ViewKind::Matrix | ViewKind::Sequence | ViewKind::Table | ViewKind::Writes => Self::default(),
        };
        let first = cluster.flagged.iter().copied().chain(cluster.observer);
        let first: Vec<u32> = if view_kind.has_positions() { first.collect() } else { Vec::new() };
        let node_labels =
            labels::place_labels(&figure.layout, &cluster.names, cluster.name_chars_max, &first);
        Self { node_labels, cluster, view_kind, size, ..figure }
    }

    /// Recomputes the node positions if the view, the cluster or the canvas size has changed. Returns `true`
    /// if it recomputed them.
    pub fn update(&mut self, view_kind: ViewKind, cluster: Cluster, size: Size) -> bool {
        let is_stale = self.view_kind != view_kind || self.size != size || self.cluster != cluster;
        if is_stale {
            *self = Self::new(view_kind, cluster, size);
        }
        is_stale
    }

    pub fn layers(&self) -> Vec<Layer> {
        // Make the lines between nodes more transparent in large clusters, where so many lines overlap that
        // they would form a solid area.
        let alpha = (20.0 / self.layout.nodes.len().max(1) as f32).clamp(0.08, 0.6);
        // In a tree, the edges to a node's children start behind its label.
        let covering_labels =
            if self.layout.shape == Shape::Levels { self.node_labels.as_slice() } else { &[] };
        let covered = covering_labels.iter().map(labels::bounds);
        vec![
            layer(
                Color::Line,
                1.0,
                Ink::Stroke(1.5),
                Shapes::Circles(self.discs.radius, self.discs.centers.clone()),
            ),
            layer(Color::Left, alpha * 0.6, Ink::Dashed(1.0), Shapes::Lines(self.back_edges.clone())),
            layer(Color::Left, alpha, Ink::Stroke(1.0), Shapes::Lines(self.lines.clone())),
            layer(Color::Ground, 1.0, Ink::Fill, Shapes::Boxes(covered.collect())),
            label_layer(Anchor::Middle, self.discs.labels.clone()),
            label_layer(Anchor::Middle, self.node_labels.clone()),
        ]
    }

    fn with_edges(layout: Layout, edges: &[Edge]) -> Self {
        let lines = edges.iter().filter_map(|edge| layout.line(edge.from, edge.to)).collect();
        Self { layout, lines, ..Self::default() }
    }
}

fn ring(cluster: &Cluster, Size { width, height }: Size) -> Figure {
    let layout = labels::ring(&labels::shorten(&cluster.names, cluster.name_chars_max), width, height);
    match (cluster.observer, cluster.tree) {
        (Some(_), _) => Figure::with_edges(layout, &cluster.connections),
        (None, Some(BroadcastTree::Fixed(_))) => Figure::with_edges(layout, &cluster.tree_edges()),
        // The tree of the hybrid strategy differs for each writer. That of the first node would suggest a leader.
        (None, _) => Figure::with_edges(layout, &[]),
    }
}

fn tree(cluster: &Cluster, size: Size) -> Figure {
    let Some(tree) = cluster.tree else { return propagation_tree(cluster, size) };
    let mut layout = cluster.in_rows(size, &|count, width, height| tree.layout(count, width, height));
    // Nodes that do not forward writes take the last positions in the tree.
    let (active, others): (Vec<TreeMember>, _) =
        cluster.tree_order.iter().partition(|member| member.forwards);
    for (place, TreeMember { node, .. }) in layout.nodes.clone().into_iter().zip([active, others].concat()) {
        layout.nodes[node as usize] = place;
    }
    let mut figure = Figure::with_edges(layout, &cluster.tree_edges());
    (figure.back_edges, figure.lines) = figure.lines.iter().partition(|line| line.to.y <= line.from.y);
    figure
}

fn propagation_tree(cluster: &Cluster, size: Size) -> Figure {
    let mut parents = cluster.parents.clone();
    parents.resize(cluster.names.len(), None);
    let layout = cluster.in_rows(size, &|_, width, height| Layout::by_parents(&parents, width, height));
    let edges = (0..).zip(parents).filter_map(|(child, parent)| Some(Edge::new(parent?, child)));
    let edges = edges.filter(|edge| edge.from != edge.to).collect();
    Figure::with_edges(layout, cluster.eager_links.as_ref().unwrap_or(&edges))
}

fn grid(cluster: &Cluster, size: Size) -> Figure {
    Figure::with_edges(cluster.in_rows(size, &Layout::grid), &[])
}

fn zones(cluster: &Cluster, size: Size) -> Figure {
    let (discs, layout) =
        if cluster.observer.is_some() { cluster.zones.fill(size) } else { cluster.zones.lay_out(size) };
    // The node to which the dashboard is connected has a circle around it, so move the labels down to clear
    // the circle.
    let names_px = if cluster.observer.is_some() { 4.0 } else { 0.0 };
    Figure { discs, ..Figure::with_edges(Layout { names_px, ..layout }, &cluster.connections) }
}

impl Cluster {
    fn tree_edges(&self) -> Vec<Edge> {
        let active: Vec<u32> =
            self.tree_order.iter().filter(|member| member.forwards).map(|member| member.node).collect();
        let edges = self.tree.map(|tree| tree.edges(active.len() as u32)).unwrap_or_default();
        edges.iter().map(|edge| Edge::new(active[edge.from as usize], active[edge.to as usize])).collect()
    }

    /// Computes a grid or tree layout with `lay_out`, letting it extend by `spare_px` into the top and bottom
    /// margins of the canvas.
    fn in_rows(&self, Size { width, height }: Size, lay_out: &dyn Fn(u32, f32, f32) -> Layout) -> Layout {
        let mut layout = lay_out(self.names.len() as u32, width, height + 2.0 * self.spare_px);
        layout.nodes.iter_mut().for_each(|place| place.y -= self.spare_px);
        layout
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::broadcast::tree::Tree;

    #[test]
    fn tree_places_nodes_below_sender_when_one_is_down() {
        let tree_order = (0..50).map(|node| TreeMember { node, forwards: node != 7 }).collect();
        let names = vec!["n".into(); 50];
        let tree = Some(BroadcastTree::FromFirst { links_max: 64 });
        let cluster = Cluster { names, name_chars_max: 6, tree, tree_order, ..Cluster::default() };
        let figure = Figure::new(ViewKind::Tree, cluster, Size::new(900.0, 500.0));
        assert_eq!((figure.lines.len(), figure.back_edges.len()), (48, 0));
    }

    #[test]
    fn ring_draws_only_a_tree_that_applies_to_every_writer() {
        let lines = |tree| {
            let tree_order = (0..7).map(|node| TreeMember { node, forwards: true }).collect();
            let cluster = Cluster {
                names: vec!["n".into(); 7],
                name_chars_max: 6,
                tree: Some(tree),
                tree_order,
                ..Cluster::default()
            };
            Figure::new(ViewKind::Ring, cluster, Size::new(900.0, 500.0)).lines.len()
        };
        assert_eq!(lines(BroadcastTree::FromFirst { links_max: 64 }), 0);
        assert_eq!(lines(BroadcastTree::Fixed(Tree { arity: 2, cycles: false })), 6);
    }

    #[test]
    fn small_cluster_is_labelled_in_every_figure() {
        let names: Vec<String> = (1..=5).map(|node| format!("n{node}")).collect();
        let zones = Zones { titles: vec![Default::default()], of_nodes: vec![0; 5], outliers: vec![] };
        let cluster = Cluster { names, name_chars_max: 6, zones, ..Cluster::default() };
        for view_kind in ViewKind::all().filter(|kind| kind.has_positions()) {
            assert_eq!(
                Figure::new(view_kind, cluster.clone(), Size::new(900.0, 500.0)).node_labels.len(),
                5,
                "{view_kind:?}"
            );
        }
    }

    #[test]
    fn layout_is_recomputed_only_on_change() {
        let mut figure = Figure::default();
        for view_kind in ViewKind::all() {
            let mut update = |count, side| {
                let cluster =
                    Cluster { names: vec!["n".into(); count], name_chars_max: 6, ..Cluster::default() };
                figure.update(view_kind, cluster, Size::new(side, side))
            };
            let updates =
                [update(0, 1.0), update(3, 1.0), update(3, 400.0), update(3, 400.0), update(0, 1.0)];
            assert_eq!(updates, [true, true, true, false, true], "{view_kind:?}");
        }
    }
}
