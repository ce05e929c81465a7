//! Theoretical predictions for dissemination, for display next to simulated results. The simulation does not
//! depend on them, so they can use floating-point arithmetic.

use rumormill_core::Mode;
use rumormill_core::broadcast::tree::Tree;
use rumormill_core::rng::Rng;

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
/// The result is log3 n + log2 ln n, up to an additive constant: the informed nodes triple in each round, and then the share of the
/// others is squared. [`synchronous_rounds`] confirms it.
pub fn push_pull_rounds(nodes: u32) -> f64 {
    let ln_n = f64::from(nodes.max(1)).ln();
    ln_n / 3f64.ln() + ln_n.max(1.0).log2()
}

/// Like [`push_pull_rounds`], for pull. The informed nodes only double, which gives log2 n + log2 ln n.
pub fn pull_rounds(nodes: u32) -> f64 {
    let ln_n = f64::from(nodes.max(1)).ln();
    ln_n / 2f64.ln() + ln_n.max(1.0).log2()
}

/// Returns the expected number of rounds for random gossip with a fanout of 1 and no loss. Every mode has a formula.
pub fn rounds(mode: Mode, nodes: u32) -> Option<f64> {
    Some(match mode {
        Mode::Push => push_rounds(nodes),
        Mode::Pull => pull_rounds(nodes),
        Mode::PushPull => push_pull_rounds(nodes),
    })
}

/// Returns the mean number of rounds over `runs` runs of the model that the formulas describe. It does not use the engine.
///
/// Each node contacts one other at random. The rounds are synchronous: a node passes the rumor on only in the round after its arrival.
pub fn synchronous_rounds(mode: Mode, nodes: u32, runs: u32) -> f64 {
    let mut rng = Rng::new(1);
    let count = nodes as usize;
    let mut rounds = 0_u32;
    for _ in 0..runs {
        let mut informed: Vec<bool> = (0..count).map(|node| node == 0).collect();
        while informed.contains(&false) {
            let before = informed.clone();
            for node in 0..count {
                let peer = (node + 1 + rng.below(u64::from(nodes) - 1) as usize) % count;
                informed[peer] |= mode != Mode::Pull && before[node];
                informed[node] |= mode != Mode::Push && before[peer];
            }
            rounds += 1;
        }
    }
    f64::from(rounds) / f64::from(runs)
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
        assert!((push_pull_rounds(1_000) - 9.08).abs() < 0.01, "{}", push_pull_rounds(1_000));
        assert_eq!([1, 2, 3].map(|k| (residue(k) * 1e3).round()), [203.0, 60.0, 20.0]);
        assert_eq!(tree_hops(100, 2), Some(7));
        assert_eq!(tree_messages(100, 2), 198);
        assert_eq!((push_rounds(1), push_rounds(0)), (0.0, 0.0));
        assert_eq!((tree_hops(1, 2), tree_hops(0, 2), tree_hops(9, 1)), (Some(0), Some(0), None));
    }

    #[test]
    fn formulas_differ_from_synchronous_rounds_by_a_constant() {
        for (mode, constant) in [(Mode::Push, 1.15), (Mode::Pull, 1.0), (Mode::PushPull, 0.1)] {
            for nodes in [100, 1_000] {
                let difference =
                    synchronous_rounds(mode, nodes, 200) - rounds(mode, nodes).expect("a formula");
                assert!((difference - constant).abs() < 0.3, "{mode} with {nodes} nodes: {difference}");
            }
        }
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
