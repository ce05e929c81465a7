//! The k-ary tree of recursive gossip (Riak Core, `riak_core_util:build_tree`).
//!
//! The tree is never materialised. A node computes its children from its position in the sorted list of
//! active members.

use crate::config::Tuning;
use alloc::vec::Vec;

/// The shape of the tree. All nodes must use the same shape.
///
/// # Examples
///
/// ```
/// use rumormill_core::broadcast::tree::Tree;
///
/// let tree = Tree { arity: 2, cycles: false };
/// assert_eq!(tree.children(0, 6), [1, 2]);
/// assert_eq!(tree.children(2, 6), [5]);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tree {
    /// Number of children of each node. A value of 0 gives a tree without edges.
    pub arity: u32,
    /// Whether the leaves wrap around to the start of the list. Every node can then reach every other node,
    /// within ceil(log2 n) hops if the arity is 2.
    pub cycles: bool,
}

impl From<Tuning> for Tree {
    fn from(tuning: Tuning) -> Self {
        Self { arity: tuning.arity, cycles: tuning.cycles }
    }
}

impl Tree {
    /// Returns the positions of the children of `position` in a list of `count` members, or an empty list if
    /// `position` is out of range.
    ///
    /// The order and any duplicates match Riak Core. In a cyclic tree, a position can be its own child.
    pub fn children(self, position: u32, count: u32) -> Vec<u32> {
        if position >= count {
            return Vec::new();
        }
        let first = u64::from(position) * u64::from(self.arity) + 1;
        (first..first + u64::from(self.arity))
            .take_while(|&child| self.cycles || child < u64::from(count))
            .map(|child| (child % u64::from(count)) as u32)
            .collect()
    }

    /// Returns the positions to which `position` sends: its children, sorted, without duplicates and without
    /// `position` itself.
    pub fn targets(self, position: u32, count: u32) -> Vec<u32> {
        let mut targets = self.children(position, count);
        targets.retain(|&child| child != position);
        crate::sort::sort(&mut targets);
        targets.dedup();
        targets
    }

    /// Returns the positions that send to `position`. This is the inverse of [`targets`](Self::targets).
    pub fn parents(self, position: u32, count: u32) -> Vec<u32> {
        let position = u64::from(position);
        let count64 = u64::from(count);
        let arity = u64::from(self.arity);
        let mut parents = Vec::new();
        if arity == 0 || position >= count64 {
            return parents;
        }
        // Child number c = k·arity + 1 + i of parent k maps to position c mod count. The largest child number
        // is count·arity, so the loop runs at most `arity` + 1 times.
        let mut child = position;
        while child <= count64 * arity {
            if child > 0 {
                let parent = (child - 1) / arity;
                if parent < count64 && parent != position {
                    parents.push(parent as u32);
                }
            }
            if !self.cycles {
                break;
            }
            child += count64;
        }
        crate::sort::sort(&mut parents);
        parents.dedup();
        parents
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_are_the_inverse_of_targets() {
        for cycles in [false, true] {
            for arity in 0..5 {
                let tree = Tree { arity, cycles };
                for count in 0..40 {
                    for position in 0..count {
                        let expected: Vec<u32> =
                            (0..count).filter(|&p| tree.targets(p, count).contains(&position)).collect();
                        assert_eq!(tree.parents(position, count), expected, "{tree:?} {position} of {count}");
                    }
                }
            }
        }
    }

    #[test]
    fn degenerate_trees_have_no_targets() {
        let tree = Tree { arity: 2, cycles: true };
        assert!(tree.children(0, 0).is_empty());
        assert!(tree.children(5, 5).is_empty(), "not in the list");
        assert!(tree.targets(0, 1).is_empty(), "single member");
        assert!(Tree { arity: 0, cycles: true }.children(0, 9).is_empty());
        assert_eq!(tree.children(0, 1), [0, 0], "Riak Core lists a single node as its own child");
    }
}
