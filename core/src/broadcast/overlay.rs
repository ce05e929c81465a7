//! The overlay graph on which Plumtree runs.
//!
//! The graph is the union of a few cycles, each of which contains all members in a different pseudo-random
//! order (an H-graph; Law and Siu, "Distributed Construction of Random Expander Networks", 2003). The order
//! depends only on member names. Nodes with equal member lists therefore compute the same graph without
//! negotiation, and a cycle closes automatically when a member is removed.

use crate::hash;
use crate::id::NodeId;
use alloc::vec::Vec;
use core::array;

/// Number of cycles. Each gives a member up to two neighbours, for a total of six; the Plumtree paper uses
/// five (§4.1). Two cycles would leave too few paths if half of the members failed simultaneously.
pub const CIRCLES: usize = 3;

/// The neighbours of one member in the overlay.
#[derive(Debug, Clone)]
pub struct Overlay {
    own_id: NodeId,
    cycles: [Cycle; CIRCLES],
}

#[derive(Debug, Clone)]
struct Cycle {
    own_position_hash: u64,
    /// The successor and the predecessor of this member on the cycle.
    neighbours: Option<[CyclePosition; 2]>,
}

/// A sort key for a member's position on a cycle, starting from the local member: whether the position has
/// wrapped around, then the hash key, then the name as a tie-breaker.
type CyclePosition = (bool, u64, NodeId);

impl Overlay {
    /// Computes the neighbours of `own` among `members`.
    pub fn new<'a>(own: &NodeId, members: impl Iterator<Item = &'a NodeId>) -> Self {
        let keys = cycle_position_hashes(own);
        let cycles = keys.map(|own| Cycle { own_position_hash: own, neighbours: None });
        let mut overlay = Self { own_id: own.clone(), cycles };
        members.for_each(|id| overlay.add(id));
        overlay
    }

    /// Adds a member. Adding it again has no effect.
    pub fn add(&mut self, id: &NodeId) {
        if *id == self.own_id {
            return;
        }
        for (circle, key) in self.cycles.iter_mut().zip(cycle_position_hashes(id)) {
            circle.consider_neighbour(key, id, &self.own_id);
        }
    }

    /// Returns `true` if `id` is a neighbour.
    ///
    /// The overlay must be rebuilt from the full member list when a neighbour is removed. Removing any other
    /// member has no effect on it.
    pub fn is_neighbour(&self, id: &NodeId) -> bool {
        self.neighbour_positions().any(|(_, _, neighbour)| neighbour == id)
    }

    /// Returns the neighbours, sorted by name.
    pub fn neighbours(&self) -> Vec<NodeId> {
        let mut ids: Vec<NodeId> = self.neighbour_positions().map(|(_, _, id)| id.clone()).collect();
        crate::sort::sort(&mut ids);
        ids.dedup();
        ids
    }

    fn neighbour_positions(&self) -> impl Iterator<Item = &CyclePosition> {
        self.cycles.iter().filter_map(|circle| circle.neighbours.as_ref()).flatten()
    }
}

impl Cycle {
    fn consider_neighbour(&mut self, key: u64, id: &NodeId, own: &NodeId) {
        let at = ((key, id) < (self.own_position_hash, own), key, id);
        let borrowed = |place: &CyclePosition| (place.0, place.1) == (at.0, at.1) && place.2 == *id;
        let owned = || (at.0, at.1, id.clone());
        match &mut self.neighbours {
            None => self.neighbours = Some([owned(), owned()]),
            Some([next, last]) => {
                if borrowed(next) || borrowed(last) {
                    return;
                }
                if at < (next.0, next.1, &next.2) {
                    *next = owned();
                }
                if at > (last.0, last.1, &last.2) {
                    *last = owned();
                }
            }
        }
    }
}

/// Returns the hashes that determine a member's position on each cycle.
fn cycle_position_hashes(id: &NodeId) -> [u64; CIRCLES] {
    let name = hash::part(id.as_str(), &[]);
    array::from_fn(|circle| hash::chain(name, circle as u64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::{BTreeMap, BTreeSet};
    use alloc::format;

    fn names(count: u32) -> Vec<NodeId> {
        (0..count).map(|n| NodeId::new(&format!("n{n:04}")).expect("valid")).collect()
    }

    fn graph(names: &[NodeId]) -> BTreeMap<NodeId, Vec<NodeId>> {
        names.iter().map(|own| (own.clone(), Overlay::new(own, names.iter()).neighbours())).collect()
    }

    /// Returns the number of members reachable from `start`, and the number of hops to the furthest one.
    fn reach(graph: &BTreeMap<NodeId, Vec<NodeId>>, start: &NodeId) -> (usize, u32) {
        let mut seen = BTreeSet::from([start]);
        let mut edge = alloc::vec![start];
        let mut steps = 0;
        loop {
            let next = edge.iter().flat_map(|id| &graph[*id]).filter(|id| graph.contains_key(*id));
            edge = next.collect::<BTreeSet<_>>().into_iter().filter(|id| seen.insert(id)).collect();
            if edge.is_empty() {
                return (seen.len(), steps);
            }
            steps += 1;
        }
    }

    #[test]
    fn overlay_is_connected_and_symmetric() {
        for count in [1, 2, 3, 4, 7, 8, 50, 400] {
            let names = names(count);
            let graph = graph(&names);
            for (id, neighbours) in &graph {
                assert!(!neighbours.contains(id));
                assert!(neighbours.len() <= 2 * CIRCLES);
                assert!(neighbours.iter().all(|other| graph[other].contains(id)), "{id} of {count}");
            }
            let (reached, steps) = reach(&graph, &names[0]);
            assert_eq!(reached as u32, count);
            assert!(steps <= 6, "{count} members: {steps} steps");
        }
    }

    #[test]
    fn neighbours_depend_only_on_current_members() {
        let names = names(60);
        let mut overlay = Overlay::new(&names[7], names[..20].iter());
        names[20..].iter().for_each(|id| overlay.add(id));
        names.iter().for_each(|id| overlay.add(id));
        assert_eq!(overlay.neighbours(), Overlay::new(&names[7], names.iter()).neighbours());
        let non_neighbours = names.iter().filter(|id| !overlay.is_neighbour(id));
        let fewer = names.iter().filter(|id| overlay.is_neighbour(id) || **id == names[7]);
        assert_eq!(Overlay::new(&names[7], fewer).neighbours(), overlay.neighbours());
        assert_eq!(non_neighbours.count(), 60 - overlay.neighbours().len());
    }

    #[test]
    fn most_survivors_stay_connected_when_half_of_the_members_fail() {
        let names = names(400);
        let mut graph = graph(&names);
        graph.retain(|id, _| hash::part(id.as_str(), &[99]).is_multiple_of(2));
        let start = graph.keys().next().expect("some members survive").clone();
        let (reached, _) = reach(&graph, &start);
        assert!(reached * 100 >= graph.len() * 95, "{reached} of {}", graph.len());
    }
}
