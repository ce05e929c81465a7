//! Tests that groups of modules have no dependency cycles. Modules in a cycle cannot be read, moved or
//! tested separately. Dependencies are found from `use` declarations and `crate::` paths.

use crate::project::Project;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The path of a module from the crate root.
type Module = Vec<String>;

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
        let code: Vec<&str> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        // A visibility such as `pub(in crate::lab)` is not a dependency.
        found.insert(module, code.join("\n").replace("pub(in crate::", "pub(in "));
    }
}

/// Expands a use tree: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn paths(tree: &str) -> Vec<String> {
    let Some((before, group)) = tree.split_once('{') else { return vec![tree.trim().to_owned()] };
    let (mut depth, mut parts) = (0, vec![String::new()]);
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
fn used(module: &Module, code: &str, all: &BTreeMap<Module, String>) -> BTreeSet<Module> {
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

#[track_caller]
fn check(crate_root: &str, within: &[&str]) {
    let directory = Project::find().unwrap().root().join(crate_root).join(within.join("/"));
    let within: Module = within.iter().map(|name| (*name).to_owned()).collect();
    let mut all = BTreeMap::new();
    files(&directory, &within, &mut all);
    assert!(all.len() > 2, "too few modules were found");
    let mut left: BTreeMap<&Module, BTreeSet<Module>> =
        all.iter().map(|(module, code)| (module, used(module, code, &all))).collect();
    while !left.is_empty() {
        let before: BTreeSet<Module> = left.keys().map(|module| (*module).clone()).collect();
        left.retain(|_, used| !used.is_disjoint(&before));
        assert!(
            left.len() < before.len(),
            "these modules are in a dependency cycle or depend on one: {left:#?}"
        );
    }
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
fn draw_and_lab_modules_have_no_dependency_cycle() {
    check("web/src", &["draw"]);
    check("web/src", &["lab"]);
}

#[test]
fn use_tree_is_expanded() {
    assert_eq!(paths("crate::{a, b::{self, C}}"), ["crate::a", "crate::b::self", "crate::b::C"]);
}
