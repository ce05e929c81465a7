//! Tests that groups of modules have no dependency cycles. Modules in a cycle cannot be read, moved or
//! tested separately. Dependencies are found from `use` declarations and `crate::` paths.

use crate::project::Project;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The path of a module from the crate root.
type Module = Vec<String>;

/// The modules that each module refers to.
type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// Collects the code of every module in a directory, without tests, comments and crate roots.
fn files(folder: &Path, within: &[String], found: &mut BTreeMap<Module, String>) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let module = match name.as_str() {
            "mod" => within.to_vec(),
            // Skip crate roots, other crates and tests.
            "lib" | "main" | "bin" | "tests" => continue,
            _ if name.ends_with("_tests") => continue,
            _ => [within, &[name]].concat(),
        };
        if path.is_dir() {
            files(&path, &module, found);
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod").next().unwrap();
        let code = code.split("#[cfg(test)]\npub(crate) mod").next().unwrap();
        let code: Vec<&str> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        // A visibility such as `pub(in crate::lab)` is not a dependency.
        found.insert(module, code.join("\n").replace("pub(in crate::", "pub(in "));
    }
}

/// Expands a use tree: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn paths(tree: &str) -> Vec<String> {
    let Some((before, group)) = tree.split_once('{') else { return vec![tree.trim().to_owned()] };
    let mut depth = 0;
    let mut parts = vec![String::new()];
    for sign in group.trim_end().strip_suffix('}').unwrap().chars() {
        match sign {
            ',' if depth == 0 => parts.push(String::new()),
            _ => {
                depth += i32::from(sign == '{') - i32::from(sign == '}');
                parts.last_mut().unwrap().push(sign);
            }
        }
    }
    let parts = parts.iter().filter(|part| !part.trim().is_empty());
    parts.flat_map(|part| paths(part)).map(|path| format!("{}{path}", before.trim())).collect()
}

/// Returns the other modules that a module refers to.
fn imported_modules(module: &Module, code: &str, all: &BTreeMap<Module, String>) -> BTreeSet<Module> {
    let is_statement = |at: usize| {
        let before = code[..at].rsplit('\n').next().unwrap_or_default().trim();
        matches!(before, "" | "pub") || (before.starts_with("pub(") && before.ends_with(')'))
    };
    let uses = code.match_indices("use ").filter(|(at, _)| is_statement(*at));
    let uses = uses.map(|(at, word)| paths(code[at + word.len()..].split(';').next().unwrap_or_default()));
    let named = code.split("crate::").skip(1).map(|rest| {
        let path = rest.split(|sign: char| !(sign.is_alphanumeric() || "_:".contains(sign)));
        format!("crate::{}", path.take(1).collect::<String>())
    });
    let resolve = |path: String| {
        let names: Vec<&str> = path.split("::").collect();
        let above = names.iter().take_while(|name| **name == "super").count();
        let from = if names[0] == "crate" { 0 } else { module.len().checked_sub(above)? };
        let names = names[above + usize::from(names[0] == "crate")..].iter().map(|name| (*name).to_owned());
        let mut target: Module = module[..from].iter().cloned().chain(names).collect();
        while !all.contains_key(&target) {
            target.pop()?;
        }
        Some(target)
    };
    let used = uses.flatten().chain(named).filter_map(resolve);
    used.filter(|used| used != module).collect()
}

/// Returns the dependencies of each module in a directory.
fn dependencies(crate_root: &str, within: &[&str]) -> Graph {
    let directory = Project::find().unwrap().root().join(crate_root).join(within.join("/"));
    let within: Module = within.iter().map(|name| (*name).to_owned()).collect();
    let mut all = BTreeMap::new();
    files(&directory, &within, &mut all);
    assert!(all.len() > 2, "too few modules were found");
    all.iter().map(|(module, code)| (module.clone(), imported_modules(module, code, &all))).collect()
}

/// Merges each top-level module with its submodules.
fn top_level(graph: &Graph) -> Graph {
    let mut merged = Graph::new();
    for (module, used) in graph {
        let others = used.iter().filter(|other| other[0] != module[0]);
        merged.entry(module[..1].to_vec()).or_default().extend(others.map(|other| other[..1].to_vec()));
    }
    merged
}

#[track_caller]
fn assert_acyclic(mut graph: Graph) {
    loop {
        // A module can be in a cycle only if it both has a dependency and is one.
        let modules: BTreeSet<Module> = graph.keys().cloned().collect();
        let imported: BTreeSet<Module> = graph.values().flatten().cloned().collect();
        graph.retain(|module, used| {
            used.retain(|other| modules.contains(other));
            !used.is_empty() && imported.contains(module)
        });
        if graph.len() == modules.len() {
            break;
        }
    }
    assert!(graph.is_empty(), "these modules form a dependency cycle: {graph:?}");
}

#[track_caller]
fn check(crate_root: &str, within: &[&str]) {
    assert_acyclic(dependencies(crate_root, within));
}

#[test]
fn node_modules_have_no_dependency_cycle() {
    check("node/src", &[]);
    check("node/src/bin/rumormill", &[]);
}

#[test]
fn broadcast_and_wire_modules_have_no_dependency_cycle() {
    check("core/src", &["broadcast"]);
    check("core/src", &["wire"]);
}

#[test]
fn web_modules_have_no_dependency_cycle() {
    let graph = dependencies("web/src", &[]);
    assert_acyclic(top_level(&graph));
    assert_acyclic(graph);
}

#[test]
#[should_panic(expected = "dependency cycle")]
fn directories_that_import_each_other_are_a_cycle() {
    let imports = [(["a", "x"], ["b", "x"]), (["b", "y"], ["a", "y"])];
    let mut graph = Graph::new();
    for (from, to) in imports {
        graph.insert(from.map(String::from).to_vec(), BTreeSet::from([to.map(String::from).to_vec()]));
    }
    assert_acyclic(top_level(&graph));
}

#[test]
fn use_tree_is_expanded() {
    assert_eq!(paths("crate::{a, b::{self, C}}"), ["crate::a", "crate::b::self", "crate::b::C"]);
}
