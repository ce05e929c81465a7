//! Compares the tree and the version vectors with recorded outputs of Riak Core.

use rumormill_core::broadcast::tree::Tree;
use rumormill_core::state::Comparison;
use rumormill_core::{Generation, NodeId, VersionVector, Writer};
use serde_json::Value;
use std::collections::BTreeMap;

fn lines(text: &str) -> impl Iterator<Item = Value> {
    text.lines().map(|line| serde_json::from_str(line).expect("a JSON value per line"))
}

fn writer(name: &Value) -> Writer {
    Writer {
        node: NodeId::new(name.as_str().expect("a name")).expect("a valid name"),
        generation: Generation(0),
    }
}

/// Converts a Riak Core vector clock to a version vector, dropping its timestamps.
fn vector(clock: &Value) -> VersionVector {
    let entries = clock.as_array().expect("a list of entries");
    entries.iter().map(|entry| (writer(&entry[0]), entry[1].as_u64().expect("a counter"))).collect()
}

#[test]
fn tree_matches_riak_core() {
    let mut compared = 0;
    for line in lines(include_str!("../vectors/build_tree.jsonl")) {
        let n = line["n"].as_u64().expect("a count") as u32;
        let arity = line["arity"].as_u64().expect("an arity") as u32;
        let tree = Tree { arity, cycles: line["cycles"].as_bool().expect("a flag") };
        let Some(children) = line["children"].as_object() else {
            assert_eq!(n, 0, "Riak Core fails only for an empty list");
            assert!(tree.children(0, 0).is_empty());
            continue;
        };
        let children: BTreeMap<u32, Vec<u32>> = children
            .iter()
            .map(|(node, list)| {
                let list = list.as_array().expect("a list").iter();
                let list = list.map(|child| child.as_u64().expect("a position") as u32);
                (node.parse().expect("a position"), list.collect())
            })
            .collect();
        assert_eq!(children.len(), n as usize);
        for (node, list) in children {
            assert_eq!(tree.children(node, n), list, "{tree:?}, node {node} of {n}");
            compared += 1;
        }
    }
    assert!(compared > 1_000, "only {compared} nodes compared");
}

/// Returns `true` if the clock has an entry with a zero counter. Riak Core distinguishes such an entry from a
/// missing one and `VersionVector` does not, so these cases get a weaker check.
fn counts_zero(clock: &Value) -> bool {
    clock.as_array().expect("a list of entries").iter().any(|entry| entry[1] == 0)
}

#[test]
fn version_vector_compare_and_merge_match_riak_core() {
    let mut compared = 0;
    let mut zeros = 0;
    for line in lines(include_str!("../vectors/vclock.jsonl")) {
        let a = vector(&line["a"]);
        let b = vector(&line["b"]);
        if counts_zero(&line["a"]) || counts_zero(&line["b"]) {
            assert_eq!(vector(&line["merge_ab"]), vector(&line["merge_ba"]));
            assert!(a.iter().chain(b.iter()).all(|(_, count)| count > 0));
            zeros += 1;
            continue;
        }
        let expected = match line["compare"].as_str().expect("a word") {
            "equal" => Comparison::Equal,
            "after" => Comparison::Newer,
            "before" => Comparison::Older,
            "concurrent" => Comparison::Conflict,
            other => panic!("unknown comparison in the test vectors: {other}"),
        };
        assert_eq!(a.compare(&b), expected, "{line}");
        assert_eq!(a.covers(&b), line["a_descends_b"].as_bool().expect("a flag"), "{line}");
        assert_eq!(b.covers(&a), line["b_descends_a"].as_bool().expect("a flag"), "{line}");
        assert_eq!(a.hash() == b.hash(), expected == Comparison::Equal, "{line}");
        let mut ab = a.clone();
        let mut ba = b.clone();
        ab.merge(&b);
        ba.merge(&a);
        assert_eq!(ab, vector(&line["merge_ab"]), "{line}");
        assert_eq!(ba, vector(&line["merge_ba"]), "{line}");
        assert_eq!(ab.hash(), ba.hash());
        compared += 1;
    }
    assert_eq!((compared, zeros), (62, 2));
}

#[test]
fn version_vector_increment_matches_riak_core() {
    let mut compared = 0;
    for line in lines(include_str!("../vectors/vclock_increment.jsonl")) {
        let mut clock = vector(&line["vclock"]);
        let before = line["counter_before"].as_u64().expect("a counter");
        assert_eq!(clock.increment(&writer(&line["node"])), before + 1, "{line}");
        assert_eq!(clock, vector(&line["result"]), "{line}");
        compared += 1;
    }
    assert_eq!(compared, 20);
}

/// Riak Core prunes old entries, which can make a descendant look like an ancestor. `VersionVector` never
/// prunes, and a merge restores the entries that a pruned clock has lost.
#[test]
fn version_vector_keeps_entries_that_riak_core_prunes() {
    let mut pruned = 0;
    for line in lines(include_str!("../vectors/vclock_prune.jsonl")) {
        let full = vector(&line["vclock"]);
        let mut rest = vector(&line["result"]);
        let lost = full.iter().count() - rest.iter().count();
        let expected = if lost == 0 { Comparison::Equal } else { Comparison::Newer };
        assert_eq!(full.compare(&rest), expected, "{line}");
        rest.merge(&full);
        assert_eq!(rest, full, "{line}");
        pruned += lost;
    }
    assert!(pruned > 0, "some test vectors prune entries");
}
