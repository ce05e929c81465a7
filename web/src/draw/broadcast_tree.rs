//! How news goes from node to node, where that follows from the list of members alone. Pure.

use super::layout::{Layout, Point};
use rumormill_core::broadcast::{sender, tree::Tree};
use rumormill_core::{Strategy, Tuning};

/// To whom each sends what is new.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BroadcastTree {
    /// Its children, whoever wrote it.
    Fixed(Tree),
    /// Those in its range: the first node writes.
    FromFirst,
}

impl BroadcastTree {
    /// The strategy's, if it has one. Between zones the way depends on which links there are.
    pub fn of(tuning: &Tuning, has_zones: bool) -> Option<Self> {
        match tuning.strategy {
            Strategy::Tree => Some(Self::Fixed((*tuning).into())),
            Strategy::Hybrid => (!has_zones).then_some(Self::FromFirst),
            Strategy::Random | Strategy::Plumtree => None,
        }
    }

    /// Who sends to whom among so many nodes.
    pub fn edges(self, count: u32) -> Vec<(u32, u32)> {
        match self {
            Self::Fixed(tree) => {
                let children =
                    |parent| tree.targets(parent, count).into_iter().map(move |child| (parent, child));
                (0..count).flat_map(children).collect()
            }
            Self::FromFirst => (1..count).map(|node| (sender(node), node)).collect(),
        }
    }

    /// Where so many nodes stand, by depth.
    pub fn layout(self, count: u32, width: f32, height: f32) -> Layout {
        match self {
            Self::Fixed(tree) => Layout::tree(count, tree, width, height),
            Self::FromFirst => {
                let parents: Vec<Option<u32>> = (0..count).map(|node| Some(sender(node))).collect();
                let mut layout = Layout::by_parents(&parents, width, height);
                above_their_children(&mut layout.nodes);
                layout
            }
        }
    }
}

/// Those whom the first node tells trade places, so that the ones who tell others are spread over the row, as those others are
/// over theirs.
fn above_their_children(places: &mut [Point]) {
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
    fn each_but_the_first_is_told_once_where_ranges_are_told() {
        let told: Vec<u32> = BroadcastTree::FromFirst.edges(120).into_iter().map(|(_, node)| node).collect();
        assert_eq!(told, (1..120).collect::<Vec<_>>());
        let tree = BroadcastTree::of(&Tuning { strategy: Strategy::Tree, ..Tuning::default() }, true);
        assert_eq!(tree.map(|tree| tree.edges(120).len()), Some(238), "two children each, with cycles");
    }
}
