//! Node positions in CSS pixels, and the layout that places nodes on a ring. Positions depend only on node
//! indices, so they are stable. In large clusters, consecutive nodes alternate between several concentric
//! circles, called rows.

use crate::browser::math::{cos, sin};
use std::f32::consts::{PI, TAU};

/// If a tree layout has more nodes than this and is too crowded for labels, all node labels are omitted.
const NAMED_MAX: u32 = 100;

/// A position in CSS pixels from the canvas's top left corner.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Point {
    pub x: f32,
    pub y: f32,
}

impl Point {
    pub const fn new(x: f32, y: f32) -> Self {
        Self { x, y }
    }

    /// Interpolates linearly from `self` (0) to `other` (1).
    #[must_use]
    pub fn toward(self, other: Self, part: f32) -> Self {
        Self { x: self.x + (other.x - self.x) * part, y: self.y + (other.y - self.y) * part }
    }

    /// Returns the point that is `far` pixels away from `self` in the direction `angle`. The angle is in
    /// radians, clockwise from the positive x axis.
    #[must_use]
    pub fn offset_by_angle(self, angle: f32, far: f32) -> Self {
        Self::new(self.x + far * cos(angle.into()) as f32, self.y + far * sin(angle.into()) as f32)
    }

    pub fn distance(self, other: Self) -> f32 {
        (self.x - other.x).hypot(self.y - other.y)
    }
}

/// A straight line between two points.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Segment {
    pub from: Point,
    pub to: Point,
}

impl Segment {
    pub const fn new(from: Point, to: Point) -> Self {
        Self { from, to }
    }
}

/// An edge between two nodes, which are given by their indices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Edge {
    pub from: u32,
    pub to: u32,
}

impl Edge {
    pub const fn new(from: u32, to: u32) -> Self {
        Self { from, to }
    }

    /// Returns the end opposite `node`, or `None` if the edge does not touch `node`.
    pub fn other_end(self, node: u32) -> Option<u32> {
        if node == self.from {
            Some(self.to)
        } else if node == self.to {
            Some(self.from)
        } else {
            None
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shape {
    #[default]
    Ring,
    /// Nodes are arranged in a grid with this many columns.
    Grid { columns: u32 },
    /// Nodes are arranged in rows, one for each level of a tree.
    Levels,
}

/// The position of node labels in grid and tree layouts, chosen so that labels do not cover nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Names {
    #[default]
    Below,
    /// Labels are placed next to the nodes, because the rows are too close together for labels below them. In
    /// a tree, each label is on the right of its node. In a grid, only the first node of each row is
    /// labelled, on its left.
    Beside,
    /// There is not enough space to label every node, either below or next to it.
    Nowhere,
}

/// The positions of a cluster's nodes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layout {
    /// Node positions by index.
    pub nodes: Vec<Point>,
    /// The centre of the circle on which the ring layout places the nodes.
    pub center: Point,
    /// The x coordinate beyond which node labels must not extend, if any.
    pub(super) right_edge: Option<f32>,
    /// The radius of the ring's outermost circle of nodes.
    pub radius: f32,
    pub node_radius: f32,
    /// The number of concentric circles that form the ring; 0 if there are no nodes.
    pub rows: u32,
    /// The number of evenly spaced angles at which the ring layout can place nodes. This is the node count,
    /// rounded up to a multiple of the number of concentric circles.
    pub(super) slots: u32,
    /// The interval between labelled nodes in the ring layout: 1 labels every node, 2 every second node, and
    /// so on. It is 0 if there are no labels.
    pub label_every: u32,
    pub shape: Shape,
    /// Where node labels are placed relative to their nodes in grid and tree layouts.
    pub names: Names,
    /// Extra gap between a node and the label below it, for the circle that marks a selected node.
    pub names_px: f32,
}

/// Margin around the ring, in pixels, for node labels and the arcs that mark network partitions.
const MARGIN: f32 = 49.0;
const NODE_RADIUS_MAX: f32 = 10.0;
/// Minimum node radius in pixels. If nodes would be smaller, the ring gets another concentric circle of
/// nodes.
const NODE_RADIUS_MIN: f32 = 3.5;
/// Node diameter as a fraction of the distance between neighbours.
const DENSITY: f32 = 0.62;
/// Limits how far the concentric circles of nodes may extend inwards from the outermost one, as a fraction of
/// the ring's radius.
const ROWS_DEPTH_MAX: f32 = 0.55;
/// The length of the ring's circumference that one node label needs.
const LABEL_PX: f32 = 30.0;

impl Layout {
    /// Lays out `count` nodes clockwise on a ring, with node 0 at the top.
    pub fn ring(count: u32, width: f32, height: f32) -> Self {
        let center = Point::new(width / 2.0, height / 2.0);
        let radius = (width.min(height) / 2.0 - MARGIN).max(20.0);
        if count == 0 {
            return Self { center, radius, ..Self::default() };
        }
        let (rows, node_radius) = rows(count, radius);
        let row_gap = row_gap(rows, radius, node_radius);
        let slots = count.next_multiple_of(rows);
        let place = |index: u32| {
            let angle = angle(index, slots);
            let row_radius = radius - row_gap * (index % rows) as f32;
            center.offset_by_angle(angle, row_radius)
        };
        let per_label = (LABEL_PX * count as f32 / (TAU * (radius + MARGIN / 2.0))).ceil() as u32;
        Self {
            nodes: (0..count).map(place).collect(),
            center,
            radius,
            node_radius,
            rows,
            slots,
            label_every: round_step(per_label.max(1).into()) as u32,
            shape: Shape::Ring,
            ..Self::default()
        }
    }

    pub fn place(&self, node: u32) -> Option<Point> {
        self.nodes.get(node as usize).copied()
    }

    pub fn line(&self, from: u32, to: u32) -> Option<Segment> {
        Some(Segment::new(self.place(from)?, self.place(to)?))
    }

    /// Returns the number of node indices by which the up and down arrow keys move the selection: the column
    /// count in a grid, and 1 otherwise.
    pub fn stride(&self) -> u32 {
        if let Shape::Grid { columns } = self.shape { columns.max(1) } else { 1 }
    }

    /// Returns the index of the node nearest to `point`, if `point` is at most `slack` pixels outside that
    /// node's circle.
    pub fn hit(&self, point: Point, slack: f32) -> Option<u32> {
        let near = (0..).zip(&self.nodes).map(|(index, place)| (place.distance(point), index));
        let (distance, index) = near.min_by(|a, b| a.0.total_cmp(&b.0))?;
        (distance <= self.node_radius + slack).then_some(index)
    }

    /// Returns a node's label position outside the ring.
    pub fn label(&self, index: u32) -> Point {
        let angle = angle(index, self.slots);
        let out = self.radius + self.node_radius + 11.0;
        self.center.offset_by_angle(angle, out)
    }

    /// Returns the label position and node index of each node that has space for a label.
    pub fn names(&self) -> Vec<(Point, u32)> {
        let count = self.nodes.len() as u32;
        match self.shape {
            Shape::Ring if self.rows == 0 => Vec::new(),
            Shape::Ring => {
                let named = (0..count).step_by(self.label_every.max(1) as usize);
                named.map(|index| (self.label(index), index)).collect()
            }
            // Label only the first node of each row.
            Shape::Grid { columns } if self.names != Names::Below => {
                let cell = self.nodes.get(columns as usize).map_or(99.0, |below| below.y - self.nodes[0].y);
                let rows = (14.0 / cell).ceil().max(1.0) as usize;
                let firsts = (0..count).step_by(columns.max(1) as usize * rows);
                let left = self.nodes.first().map_or(0.0, |place| place.x - self.node_radius - 16.0);
                firsts.map(|index| (Point::new(left, self.nodes[index as usize].y), index)).collect()
            }
            Shape::Levels
                if count > NAMED_MAX && (self.node_radius < 5.0 || self.names == Names::Nowhere) =>
            {
                Vec::new()
            }
            Shape::Levels | Shape::Grid { .. } => {
                let place = |node: &Point| match self.names {
                    Names::Below => Point::new(node.x, node.y + self.node_radius + 9.0 + self.names_px),
                    _ => Point::new(node.x + self.node_radius + 11.0, node.y),
                };
                self.nodes.iter().zip(0..).map(|(node, index)| (place(node), index)).collect()
            }
        }
    }

    /// Returns the arcs that are drawn around the ring to show a network partition. Each arc spans adjacent
    /// nodes on the same side of the partition, and is given as start angle, end angle and partition group.
    /// Angles are in radians, clockwise from the positive x axis.
    pub fn arcs(&self, groups: &[u8]) -> Vec<(f32, f32, u8)> {
        let count = groups.len();
        let mut arcs = Vec::new();
        let mut start = 0;
        while start < count {
            let end = (start..count).find(|&at| groups[at] != groups[start]).unwrap_or(count);
            let half = PI / self.slots.max(1) as f32;
            let at = |index: usize| angle(index as u32, self.slots);
            arcs.push((at(start) - half, at(end - 1) + half, groups[start]));
            start = end;
        }
        // The first and last arcs meet at the top of the ring, so merge them if they belong to the same
        // group.
        if arcs.len() > 2 && arcs[0].2 == arcs[arcs.len() - 1].2 {
            let last = arcs.remove(arcs.len() - 1);
            arcs[0].0 = last.0 - TAU;
        }
        arcs
    }
}

/// Returns the direction of a node from the centre of the ring, in radians.
fn angle(index: u32, count: u32) -> f32 {
    TAU * index as f32 / count.max(1) as f32 - PI / 2.0
}

/// Returns the number of concentric circles and the node radius with which `count` nodes fit on a ring of
/// `radius`.
fn rows(count: u32, radius: f32) -> (u32, f32) {
    let mut best = (1, 1.0);
    for rows in 1..=32 {
        let depth = if rows == 1 { 0.0 } else { ROWS_DEPTH_MAX * radius };
        let inner = radius - depth.min((rows - 1) as f32 * 2.0 * NODE_RADIUS_MIN / DENSITY);
        let along = TAU * inner * rows as f32 / count as f32;
        let across = if rows == 1 { f32::INFINITY } else { depth / (rows - 1) as f32 };
        let node_radius = (along.min(across) * DENSITY / 2.0).min(NODE_RADIUS_MAX);
        if node_radius > best.1 {
            best = (rows, node_radius);
        }
        if node_radius >= NODE_RADIUS_MIN {
            return (rows, node_radius);
        }
    }
    best
}

fn row_gap(rows: u32, radius: f32, node_radius: f32) -> f32 {
    if rows < 2 {
        return 0.0;
    }
    (2.0 * node_radius / DENSITY).min(ROWS_DEPTH_MAX * radius / (rows - 1) as f32)
}

/// Rounds up to the next of 1, 2, 5, 10, 20, 50 and so on.
pub fn round_step(at_least: u64) -> u64 {
    let mut decade = 1;
    loop {
        for step in [1, 2, 5] {
            if step * decade >= at_least {
                return step * decade;
            }
        }
        decade *= 10;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nearest_gap(layout: &Layout) -> f32 {
        let mut gap = f32::INFINITY;
        for (index, a) in layout.nodes.iter().enumerate() {
            for b in &layout.nodes[index + 1..] {
                gap = gap.min(a.distance(*b));
            }
        }
        gap
    }

    #[test]
    fn nodes_stay_on_the_canvas_and_never_overlap() {
        for (width, height) in [(700.0, 480.0), (390.0, 360.0), (320.0, 300.0)] {
            for count in [1, 2, 3, 10, 64, 200, 500, 1_000] {
                let layout = Layout::ring(count, width, height);
                assert_eq!(layout.nodes.len(), count as usize);
                for place in &layout.nodes {
                    assert!(place.x > 0.0);
                    assert!(place.x < width);
                    assert!(place.y > 0.0);
                    assert!(place.y < height);
                }
                let gap = nearest_gap(&layout);
                assert!(
                    gap >= layout.node_radius * 1.5,
                    "{count} on {width}: {gap} for {}",
                    layout.node_radius
                );
            }
        }
    }

    #[test]
    fn small_rings_have_one_row_and_large_ones_more() {
        assert_eq!(Layout::ring(100, 700.0, 520.0).rows, 1);
        assert!(Layout::ring(1_000, 700.0, 520.0).rows > 3);
        assert_eq!(Layout::ring(0, 700.0, 520.0).rows, 0);
    }

    #[test]
    fn node_positions_are_stable() {
        let layout = Layout::ring(50, 600.0, 600.0);
        assert_eq!(layout, Layout::ring(50, 600.0, 600.0));
        assert!((layout.nodes[0].x - 300.0).abs() < 0.01, "node 0 is at the top");
        assert!(layout.nodes[0].y < layout.nodes[25].y);
    }

    #[test]
    fn click_hits_node_under_pointer() {
        let layout = Layout::ring(20, 600.0, 600.0);
        for (index, place) in (0..).zip(&layout.nodes) {
            assert_eq!(layout.hit(Point::new(place.x + 3.0, place.y - 3.0), 4.0), Some(index));
        }
        assert_eq!(layout.hit(layout.center, 4.0), None);
        assert_eq!(Layout::ring(0, 9.0, 9.0).hit(Point::default(), 99.0), None);
    }

    #[test]
    fn arcs_span_runs_and_join_at_the_top() {
        let layout = Layout::ring(6, 400.0, 400.0);
        let groups = |groups: &[u8]| layout.arcs(groups).iter().map(|arc| arc.2).collect::<Vec<_>>();
        assert_eq!(groups(&[0, 0, 0, 1, 1, 1]), [0, 1]);
        assert_eq!(groups(&[0, 1, 1, 0, 0, 0]), [0, 1]);
        assert_eq!(groups(&[0, 1, 0, 2, 0, 0]), [0, 1, 0, 2]);
        assert!(groups(&[]).is_empty());
        let whole: f32 = layout.arcs(&[0, 1, 1, 0, 0, 0]).iter().map(|arc| arc.1 - arc.0).sum();
        assert!((whole - TAU).abs() < 0.001);
    }

    #[test]
    fn label_interval_grows_with_cluster_size() {
        assert_eq!(Layout::ring(20, 600.0, 600.0).label_every, 1);
        assert_eq!(Layout::ring(100, 600.0, 600.0).label_every, 2);
        assert_eq!(Layout::ring(1_000, 600.0, 600.0).label_every, 20);
        assert_eq!([1, 3, 6, 11, 51].map(round_step), [1, 5, 10, 20, 100]);
    }
}
