//! Computes and lays out the broadcast trees of those gossip strategies whose tree depends only on the member
//! list.

use super::layout::{Edge, Layout, Point};
use rumormill_core::broadcast::{senders, tree::Tree};
use rumormill_core::{Strategy, Tuning};

/// The tree along which updates are forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BroadcastTree {
    /// The tree strategy's fixed tree: each node sends to the same children, regardless of which node wrote.
    Fixed(Tree),
    /// The hybrid strategy's tree for a write made by the first node. Each receiver forwards the write within
    /// an assigned range of the ring of nodes.
    FromFirst {
        /// The maximum number of connections per node, which determines the tree's fanout.
        links_max: u32,
    },
}

impl BroadcastTree {
    /// Returns the broadcast tree of the configured strategy, if it has one. The hybrid strategy has no fixed
    /// tree in a cluster with zones, because its routes then depend on which connections exist.
    pub fn of(tuning: &Tuning, has_zones: bool) -> Option<Self> {
        match tuning.strategy {
            Strategy::Tree => Some(Self::Fixed((*tuning).into())),
            Strategy::Hybrid => (!has_zones).then_some(Self::FromFirst { links_max: tuning.links_max }),
            Strategy::Random | Strategy::Plumtree => None,
        }
    }

    /// Returns the tree's edges for a cluster of `count` nodes, directed from sender to receiver.
    pub fn edges(self, count: u32) -> Vec<Edge> {
        match self {
            Self::Fixed(tree) => {
                let children = |parent| {
                    tree.targets(parent, count).into_iter().map(move |child| Edge::new(parent, child))
                };
                (0..count).flat_map(children).collect()
            }
            Self::FromFirst { links_max } => {
                let pairs = senders(count, links_max).into_iter().zip(0..).skip(1);
                pairs.map(|(sender, receiver)| Edge::new(sender, receiver)).collect()
            }
        }
    }

    /// Positions `count` nodes in rows, with one row for each depth in the tree.
    pub fn layout(self, count: u32, width: f32, height: f32) -> Layout {
        match self {
            Self::Fixed(tree) => Layout::tree(count, tree, width, height),
            Self::FromFirst { links_max } => {
                let senders = senders(count, links_max);
                let parents: Vec<Option<u32>> = senders.iter().copied().map(Some).collect();
                let mut layout = Layout::by_parents(&parents, width, height);
                above_their_children(&mut layout.nodes, &senders);
                layout
            }
        }
    }
}

/// Rearranges the row of the root's children in a tree layout. Children that have children of their own are
/// spread evenly along the row, so that each is drawn above its subtree.
fn above_their_children(places: &mut [Point], senders: &[u32]) {
    let sender = |node: u32| senders[node as usize];
    let count = places.len() as u32;
    let row: Vec<u32> = (1..count).filter(|node| sender(*node) == 0).collect();
    let (parents, mut order): (Vec<u32>, Vec<u32>) =
        row.iter().partition(|node| **node + 1 < count && sender(**node + 1) == **node);
    for (turn, parent) in parents.iter().enumerate() {
        order.insert(((2 * turn + 1) * row.len() / (2 * parents.len())).min(order.len()), *parent);
    }
    let before: Vec<Point> = row.iter().map(|node| places[*node as usize]).collect();
    order.into_iter().zip(before).for_each(|(node, place)| places[node as usize] = place);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_broadcast_reaches_each_other_node_once() {
        let ranges = BroadcastTree::FromFirst { links_max: 8 };
        let receivers: Vec<u32> = ranges.edges(120).into_iter().map(|edge| edge.to).collect();
        assert_eq!(receivers, (1..120).collect::<Vec<_>>());
        let tree = BroadcastTree::of(&Tuning { strategy: Strategy::Tree, ..Tuning::default() }, true);
        assert_eq!(tree.map(|tree| tree.edges(120).len()), Some(238), "two children each, with cycles");
    }
}
