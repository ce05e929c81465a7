//! Finds the imports that are part of a cycle.

use std::collections::{BTreeMap, BTreeSet};

/// The path of a module from the crate root.
pub(super) type Module = Vec<String>;

/// The modules that each module refers to.
pub(super) type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// Describes each import that is part of a cycle between the files in the module `within`.
pub(super) fn file_cycles(mut graph: Graph, within: &[&str]) -> Vec<String> {
    let within: Module = within.iter().map(|name| (*name).to_owned()).collect();
    graph.retain(|module, _| module.starts_with(&within));
    assert!(graph.len() > 2, "too few modules were found");
    edges(&graph).filter(|(from, to)| reachable(&graph, to).contains(from)).map(describe).collect()
}

/// Describes each import that is part of a cycle between sibling modules, of which at least one is a directory.
pub(super) fn directory_cycles(graph: &Graph) -> Vec<String> {
    let mut merged = Graph::new();
    for (from, to) in edges(graph).filter_map(siblings) {
        merged.entry(from).or_default().insert(to);
    }
    let directories: BTreeSet<&[String]> = graph.keys().map(|module| &module[..module.len() - 1]).collect();
    let mut found = Vec::new();
    for import in edges(graph) {
        let Some((from, to)) = siblings(import) else { continue };
        let leads_back = |module: &Module| {
            directories.contains(module.as_slice()) && reachable(&merged, module).contains(&from)
        };
        if reachable(&merged, &to).into_iter().any(leads_back) {
            found.push(format!("{} ({})", describe((&from, &to)), describe(import)));
        }
    }
    found.sort();
    found
}

fn edges(graph: &Graph) -> impl Iterator<Item = (&Module, &Module)> {
    graph.iter().flat_map(|(from, used)| used.iter().map(move |to| (from, to)))
}

/// Returns the siblings that contain the two modules, or `None` if one module contains the other.
fn siblings((from, to): (&Module, &Module)) -> Option<(Module, Module)> {
    let level = from.iter().zip(to).position(|(left, right)| left != right)?;
    Some((from[..=level].to_vec(), to[..=level].to_vec()))
}

/// Returns `start` and its direct and indirect dependencies.
fn reachable<'a>(graph: &'a Graph, start: &'a Module) -> BTreeSet<&'a Module> {
    let mut visited = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(module) = pending.pop() {
        if visited.insert(module) {
            pending.extend(graph.get(module).into_iter().flatten());
        }
    }
    visited
}

fn describe((from, to): (&Module, &Module)) -> String {
    format!("{} -> {}", from.join("::"), to.join("::"))
}
