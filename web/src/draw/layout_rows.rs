//! Grid and tree layouts, in CSS pixels.

use super::layout::{Layout, Names, Point, Shape};
use rumormill_core::broadcast::tree::Tree;

/// The left and right margins of the canvas, in pixels. A grid uses the wider `NAMES_PX` as its left margin,
/// to fit the node labels there.
const EDGE: f32 = 18.0;
const NAMES_PX: f32 = 44.0;
/// Top margin in pixels, reserved for the view's caption.
const TOP: f32 = 40.0;
/// Bottom margin in pixels, reserved for the view's legend.
const FOOT: f32 = 40.0;
/// The height that a label needs below a node, including the gap between them.
const NAME_HIGH_PX: f32 = 13.0;
/// The width that a label needs next to a node, including the gap between them.
const NAME_WIDE_PX: f32 = 22.0;
/// Maximum distance between adjacent nodes in a grid, in pixels.
const CELL_MAX: f32 = 130.0;
/// Maximum radius of a node in a grid, in pixels.
const GRID_RADIUS_MAX: f32 = 12.0;
/// Maximum radius of a node in a tree, in pixels.
const TREE_RADIUS_MAX: f32 = 10.0;
const RADIUS_MIN: f32 = 1.5;
/// A node's diameter as a fraction of the distance between adjacent nodes.
const DENSITY: f32 = 0.66;

impl Layout {
    /// Lays out nodes in row-major order.
    pub fn grid(count: u32, width: f32, height: f32) -> Self {
        let wide = (width - NAMES_PX - EDGE).max(20.0);
        let high = (height - TOP - FOOT).max(20.0);
        let columns = columns(count, wide, high);
        let rows = count.div_ceil(columns.max(1));
        let cell = (wide / columns.max(1) as f32).min(high / rows.max(1) as f32).min(CELL_MAX);
        let left = NAMES_PX + (wide - cell * columns as f32) / 2.0;
        let top = TOP + (high - cell * rows as f32) / 2.0;
        let place = |index: u32| {
            let row = index / columns;
            let column = index % columns;
            Point::new(left + (column as f32 + 0.5) * cell, top + (row as f32 + 0.5) * cell)
        };
        let node_radius = (cell * DENSITY / 2.0).clamp(RADIUS_MIN, GRID_RADIUS_MAX);
        Self {
            nodes: (0..count).map(place).collect(),
            node_radius,
            names: if cell >= 2.0 * node_radius + NAME_HIGH_PX { Names::Below } else { Names::Beside },
            names_px: names_px(cell, node_radius),
            label_every: 1,
            shape: Shape::Grid { columns },
            ..Self::default()
        }
    }

    /// Lays out a tree by depth, with node 0 at the top.
    pub fn tree(count: u32, tree: Tree, width: f32, height: f32) -> Self {
        let mut levels: Vec<Level> = Vec::new();
        let mut first = 0_u64;
        let mut slots = 1_u64;
        while first < u64::from(count) {
            let last = (first + slots).min(u64::from(count));
            levels.push(Level { nodes: (first as u32..last as u32).collect(), slots: slots as u32 });
            first = last;
            slots = slots.saturating_mul(u64::from(tree.arity.max(1))).min(u64::from(count));
            if tree.arity < 2 {
                // With an arity of 1, the tree is a chain and would need one level per node. Wrap it into
                // about eight rows instead.
                slots = u64::from(count.div_ceil(8)).max(1);
            }
        }
        from_levels(count, &levels, width, height)
    }

    /// Lays out nodes as a tree with one row per depth, where `parents` gives each node's parent. Nodes
    /// without a parent are placed at the bottom.
    pub fn by_parents(parents: &[Option<u32>], width: f32, height: f32) -> Self {
        let count = parents.len() as u32;
        let parents = &with_roots(parents);
        let mut levels =
            vec![(0..count).filter(|&node| parents[node as usize] == Some(node)).collect::<Vec<u32>>()];
        let mut children: Vec<Vec<u32>> = vec![Vec::new(); parents.len()];
        for (node, parent) in (0..).zip(parents) {
            if let Some(children) =
                parent.filter(|parent| *parent != node).and_then(|p| children.get_mut(p as usize))
            {
                children.push(node);
            }
        }
        let mut placed = levels[0].len();
        loop {
            let above = &levels[levels.len() - 1];
            let below: Vec<u32> =
                above.iter().flat_map(|node| children[*node as usize].iter().copied()).collect();
            if below.is_empty() || levels.len() > parents.len() {
                break;
            }
            placed += below.len();
            levels.push(below);
        }
        if placed < parents.len() {
            let mut is_placed = vec![false; parents.len()];
            levels.iter().flatten().for_each(|node| is_placed[*node as usize] = true);
            levels.push((0..count).filter(|node| !is_placed[*node as usize]).collect());
        }
        levels.retain(|level| !level.is_empty());
        let levels: Vec<Level> =
            levels.into_iter().map(|nodes| Level { slots: nodes.len() as u32, nodes }).collect();
        from_levels(count, &levels, width, height)
    }
}

/// Returns a copy of `parents` in which every chain of parents ends at a root. A chain that is broken or
/// cyclic, as can happen after a node restarts, is attached to the first root.
fn with_roots(parents: &[Option<u32>]) -> Vec<Option<u32>> {
    let root = (0..).zip(parents).find(|(node, parent)| **parent == Some(*node)).map(|(node, _)| node);
    let mut parents = parents.to_vec();
    // The loop below follows the chain of parents from each node `start`. This vector stores, for each node,
    // the `start` whose chain visited it first. A chain that visits a node twice is a cycle.
    let mut reached_from = vec![None; parents.len()];
    for start in 0..parents.len() {
        let mut node = start;
        while let Some(parent) = parents[node].map(|parent| parent as usize).filter(|parent| *parent != node)
        {
            if reached_from[node].is_some() {
                break;
            }
            reached_from[node] = Some(start);
            if parents.get(parent).is_none_or(Option::is_none) || reached_from[parent] == Some(start) {
                parents[node] = root.or(Some(node as u32));
                break;
            }
            node = parent;
        }
    }
    parents
}

/// Returns each node's parent in the shortest-path tree from `root`. The root is its own parent, and
/// unreachable nodes have none.
pub fn parents_over(links: &[(u32, u32)], root: u32, count: u32) -> Vec<Option<u32>> {
    let mut targets: Vec<Vec<u32>> = vec![Vec::new(); count as usize];
    for &(from, to) in links {
        if let Some(targets) = targets.get_mut(from as usize)
            && to < count
        {
            targets.push(to);
        }
    }
    let mut parents = vec![None; count as usize];
    let mut reached = Vec::new();
    if root < count {
        parents[root as usize] = Some(root);
        reached.push(root);
    }
    let mut next = 0;
    while let Some(&node) = reached.get(next) {
        next += 1;
        for &target in &targets[node as usize] {
            if parents[target as usize].is_none() {
                parents[target as usize] = Some(node);
                reached.push(target);
            }
        }
    }
    parents
}

struct Level {
    nodes: Vec<u32>,
    /// The number of horizontal positions in this tree level, including unoccupied ones.
    slots: u32,
}

/// Lays out the levels of a tree from top to bottom. A level with too many nodes is wrapped onto several
/// rows.
fn from_levels(count: u32, levels: &[Level], width: f32, height: f32) -> Layout {
    let wide = (width - 2.0 * EDGE).max(20.0);
    let high = (height - TOP - FOOT).max(20.0);
    let gap = high / levels.len().max(1) as f32;
    // Wrap a crowded level into as many rows as make its horizontal and vertical node spacing about equal.
    // The rows must fit in the gap between two levels.
    let lines = |level: &Level| {
        let along = wide / level.slots.max(1) as f32;
        let room = (gap * 0.7 / 3.0).max(1.0);
        if along >= 14.0 { 1 } else { (gap * 0.7 / along.max(0.1)).sqrt().clamp(1.0, room) as u32 }
    };
    let mut nodes = vec![Point::default(); count as usize];
    let mut closest = gap;
    let mut low = gap;
    let mut narrow = wide;
    for (depth, level) in levels.iter().enumerate() {
        let lines = lines(level);
        let along = wide / level.slots.max(1) as f32;
        let across = gap * 0.7 / lines as f32;
        low = low.min(if lines > 1 { across } else { gap });
        narrow = narrow.min(along);
        if level.slots > 1 {
            closest =
                closest.min((along * lines as f32).max(along)).min(if lines > 1 { across } else { gap });
        }
        for (at, node) in level.nodes.iter().enumerate() {
            let line = at as u32 % lines;
            let x = EDGE + (at as f32 + 0.5) * along;
            let y = TOP + depth as f32 * gap + gap * 0.3 + line as f32 * across;
            nodes[*node as usize] = Point::new(x, y);
        }
    }
    let node_radius = (closest * DENSITY / 2.0).clamp(RADIUS_MIN, TREE_RADIUS_MAX);
    let names = if low >= 2.0 * node_radius + NAME_HIGH_PX {
        Names::Below
    } else if narrow >= 2.0 * node_radius + NAME_WIDE_PX {
        Names::Beside
    } else {
        Names::Nowhere
    };
    let names_px = names_px(low, node_radius);
    Layout {
        right_edge: Some(wide + 2.0 * EDGE),
        nodes,
        node_radius,
        names,
        names_px,
        label_every: 1,
        shape: Shape::Levels,
        ..Layout::default()
    }
}

/// Returns the extra gap, in pixels, to leave between a node and the label below it if the next row of nodes
/// is `away` pixels lower.
fn names_px(away: f32, node_radius: f32) -> f32 {
    (away - 2.0 * node_radius - NAME_HIGH_PX).clamp(0.0, 5.0)
}

/// Returns the number of grid columns that spaces the nodes equally in both directions. For large grids, the
/// number is rounded down to a multiple of 5.
fn columns(count: u32, wide: f32, high: f32) -> u32 {
    let square = (count as f32 * wide / high).sqrt().ceil().max(1.0) as u32;
    if square > 12 { (square / 5 * 5).max(1) } else { square }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_room(layout: &Layout, width: f32, height: f32) {
        for (at, place) in layout.nodes.iter().enumerate() {
            assert!(place.x > 0.0, "{at}: {place:?}");
            assert!(place.x < width, "{at}: {place:?}");
            assert!(place.y > 0.0, "{at}: {place:?}");
            assert!(place.y < height, "{at}: {place:?}");
            for other in &layout.nodes[at + 1..] {
                let gap = place.distance(*other);
                assert!(gap >= layout.node_radius * 1.5, "{gap} for {}", layout.node_radius);
            }
        }
    }

    #[test]
    fn grids_stay_on_the_canvas_and_never_overlap() {
        for (width, height) in [(700.0, 480.0), (390.0, 360.0), (320.0, 300.0)] {
            for count in [1, 2, 10, 64, 200, 1_000] {
                check_room(&Layout::grid(count, width, height), width, height);
            }
        }
        assert!(Layout::grid(0, 300.0, 300.0).nodes.is_empty());
    }

    #[test]
    fn trees_stay_on_the_canvas_and_never_overlap() {
        for (width, height) in [(700.0, 480.0), (390.0, 360.0)] {
            for count in [1, 2, 10, 64, 200, 1_000] {
                for arity in [1, 2, 3, 8] {
                    let tree = Tree { arity, cycles: true };
                    check_room(&Layout::tree(count, tree, width, height), width, height);
                }
            }
        }
    }

    #[test]
    fn tree_labels_avoid_nodes() {
        let tree = Tree { arity: 2, cycles: false };
        let names = |count, height| Layout::tree(count, tree, 560.0, height).names;
        assert_eq!(names(7, 400.0), Names::Below);
        assert_eq!(names(7, 160.0), Names::Beside);
        assert_eq!(names(40, 200.0), Names::Nowhere);
        for (count, height) in [(7, 400.0), (7, 160.0), (15, 240.0), (30, 160.0)] {
            let layout = Layout::tree(count, tree, 560.0, height);
            for (name, _) in layout.names() {
                let free = layout.nodes.iter().all(|node| node.distance(name) >= layout.node_radius + 4.0);
                assert!(free, "{count} nodes on {height}");
            }
        }
    }

    #[test]
    fn child_is_below_parent() {
        let tree = Tree { arity: 2, cycles: false };
        let layout = Layout::tree(15, tree, 700.0, 480.0);
        for parent in 0..7 {
            for child in tree.targets(parent, 15) {
                assert!(layout.nodes[child as usize].y > layout.nodes[parent as usize].y);
            }
            let [left, right] = [2 * parent + 1, 2 * parent + 2].map(|child| layout.nodes[child as usize].x);
            assert!((layout.nodes[parent as usize].x - (left + right) / 2.0).abs() < 0.1, "{parent}");
        }
    }

    #[test]
    fn nodes_without_parent_are_at_bottom() {
        // Test every way to assign parents to four nodes. The fifth node never has a parent.
        for choice in 0..6_u32.pow(4) {
            let parent = |node: u32| Some(choice / 6_u32.pow(node) % 6).filter(|parent| *parent < 5);
            let parents: Vec<Option<u32>> = (0..4).map(parent).chain([None]).collect();
            let nodes = Layout::by_parents(&parents, 400.0, 400.0).nodes;
            let is_above: Vec<bool> = nodes.iter().map(|place| place.y < nodes[4].y).collect();
            assert_eq!(is_above, parents.iter().map(Option::is_some).collect::<Vec<_>>(), "{parents:?}");
        }
    }

    #[test]
    fn parents_follow_links_and_unreachable_nodes_are_at_bottom() {
        let parents = parents_over(&[(2, 0), (2, 1), (0, 1), (1, 3), (9, 4)], 2, 5);
        assert_eq!(parents, [Some(2), Some(2), Some(2), Some(1), None]);
        let layout = Layout::by_parents(&parents, 400.0, 400.0);
        let y: Vec<f32> = layout.nodes.iter().map(|place| place.y).collect();
        assert!(y[2] < y[0]);
        assert!((y[0] - y[1]).abs() < 0.1);
        assert!(y[1] < y[3]);
        assert!(y[3] < y[4]);
        assert!(Layout::by_parents(&[], 400.0, 400.0).nodes.is_empty());
        let unreached = Layout::by_parents(&[None, None], 400.0, 400.0);
        assert_eq!(unreached.nodes[0].y, unreached.nodes[1].y);
    }
}
