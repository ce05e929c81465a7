//! Theoretical predictions for dissemination, for display next to simulated results. The simulation does not
//! depend on them, so they can use floating-point arithmetic.

use rumormill_core::Mode;
use rumormill_core::broadcast::tree::Tree;

/// Returns the expected number of rounds until all nodes have a rumor, if each informed node pushes it to one
/// random node per round.
///
/// The result is log2 n + ln n, up to an additive constant (Pittel, "On Spreading a Rumor", SIAM Journal on
/// Applied Mathematics 47, 1987, theorem 1).
pub fn push_rounds(nodes: u32) -> f64 {
    push_rounds_with_fanout(nodes, 1)
}

/// Like [`push_rounds`], for pushes to f = `fanout` nodes per round. The informed nodes multiply by f + 1 in each round, and
/// then the others shrink by a factor of e^f, which gives ln n / ln (f + 1) + ln n / f.
pub fn push_rounds_with_fanout(nodes: u32, fanout: u32) -> f64 {
    let ln_n = f64::from(nodes.max(1)).ln();
    let fanout = f64::from(fanout);
    ln_n / (fanout + 1.0).ln() + ln_n / fanout
}

/// Returns the fraction s of a large cluster that never receives a rumor, if a node stops pushing it after `k` useless contacts.
///
/// It is the solution below 1 of s = e^(−(k + 1)(1 − s)) (Demers et al., "Epidemic Algorithms for Replicated Database
/// Maintenance", 1987, §1.4).
pub fn residue(k: u32) -> f64 {
    (0..100).fold(0.0, |s: f64, _| (-f64::from(k + 1) * (1.0 - s)).exp())
}

/// Returns the expected number of rounds until all nodes have a rumor, if each node makes a push-pull
/// exchange with one random node per round.
///
/// The result is log3 n + ln ln n, up to a constant (Karp, Schindelhauer, Shenker, Vöcking, "Randomized Rumor
/// Spreading", FOCS 2000, §2).
pub fn push_pull_rounds(nodes: u32) -> f64 {
    let n = f64::from(nodes.max(1));
    n.ln() / 3f64.ln() + n.ln().max(1.0).ln()
}

/// Returns the expected number of rounds for random gossip with a fanout of 1 and no loss. Returns `None` for
/// pull mode, for which no formula is provided.
pub fn rounds(mode: Mode, nodes: u32) -> Option<f64> {
    match mode {
        Mode::Push => Some(push_rounds(nodes)),
        Mode::PushPull => Some(push_pull_rounds(nodes)),
        Mode::Pull => None,
    }
}

/// Returns the maximum number of hops between two nodes of the k-ary broadcast tree, where k is `arity`. The
/// tree has cycles: its leaves link back to other nodes, so a broadcast can start anywhere. Returns `None` if
/// `arity` is less than 2.
///
/// The result is ceil(logk n). The children of a range of consecutive tree positions form a range that is k
/// times as long, so each hop multiplies the number of nodes reached by k.
pub fn tree_hops(nodes: u32, arity: u32) -> Option<u32> {
    if arity < 2 {
        return None;
    }
    let mut reach = 1u64;
    let mut hops = 0;
    while reach < u64::from(nodes) {
        reach *= u64::from(arity);
        hops += 1;
    }
    Some(hops)
}

/// Returns the maximum number of messages for one broadcast along the tree with cycles: one per edge between
/// distinct nodes. For arity 2 this is 2n - 2.
pub fn tree_messages(nodes: u32, arity: u32) -> u64 {
    let tree = Tree { arity, cycles: true };
    (0..nodes).map(|position| tree.targets(position, nodes).len() as u64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_match_the_published_values() {
        assert!((push_rounds(1_000) - 16.87).abs() < 0.01, "{}", push_rounds(1_000));
        assert!((push_pull_rounds(1_000) - 8.22).abs() < 0.01, "{}", push_pull_rounds(1_000));
        assert_eq!([1, 2, 3].map(|k| (residue(k) * 1e3).round()), [203.0, 60.0, 20.0]);
        assert_eq!(tree_hops(100, 2), Some(7));
        assert_eq!(tree_messages(100, 2), 198);
        assert_eq!((push_rounds(1), push_rounds(0)), (0.0, 0.0));
        assert_eq!((tree_hops(1, 2), tree_hops(0, 2), tree_hops(9, 1)), (Some(0), Some(0), None));
    }

    /// Checks the hop limit that `tree_hops` returns against a breadth-first search from every node, for a
    /// range of tree sizes and arities.
    #[test]
    #[ignore = "second tier"]
    fn tree_depth_never_exceeds_the_formula() {
        for arity in 2..6 {
            let tree = Tree { arity, cycles: true };
            for nodes in 1..130 {
                let depths = (0..nodes).map(|start| depth(tree, start, nodes));
                let deepest = depths.max().expect("there is a node");
                let bound = tree_hops(nodes, arity).expect("two children or more");
                assert!(deepest <= bound, "{nodes} nodes, arity {arity}: {deepest} hops");
            }
        }
    }

    fn depth(tree: Tree, start: u32, nodes: u32) -> u32 {
        let mut seen = vec![false; nodes as usize];
        let mut edge = vec![start];
        seen[start as usize] = true;
        let mut hops = 0;
        loop {
            let next: Vec<u32> = edge
                .iter()
                .flat_map(|&at| tree.targets(at, nodes))
                .filter(|&at| !core::mem::replace(&mut seen[at as usize], true))
                .collect();
            if next.is_empty() {
                assert!(seen.iter().all(|&seen| seen), "{nodes} nodes from {start}: not all reached");
                return hops;
            }
            hops += 1;
            edge = next;
        }
    }
}
