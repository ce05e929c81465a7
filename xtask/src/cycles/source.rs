//! Reads the modules of a crate, and finds their dependencies from `use` declarations and from paths that start with
//! `crate` or `super`. The code must be formatted with rustfmt.

use super::graph::{Graph, Module};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The code of each module of a crate, without tests and comments.
pub(super) struct Crate {
    modules: BTreeMap<Module, String>,
}

impl Crate {
    /// Reads the crate whose root file is in `directory`.
    pub(super) fn read(directory: &Path) -> Self {
        Self::read_including(directory, None)
    }

    /// Like [`Self::read`], but includes the top-level module `name` even if only tests compile it.
    pub(super) fn read_including(directory: &Path, name: Option<&str>) -> Self {
        let mut files = BTreeMap::new();
        read_files(directory, &[], &mut files);
        if let Some(name) = name {
            files.entry(Module::new()).or_default().push_str(&format!("mod {name};\n"));
        }
        Self::new(&files)
    }

    pub(super) fn new(files: &BTreeMap<Module, String>) -> Self {
        let mut modules: BTreeMap<Module, String> = BTreeMap::new();
        for (module, text) in files {
            // A parent precedes its children, and its code does not declare the test modules.
            let is_declared = module.split_last().is_none_or(|(name, parent)| {
                modules.get(parent).is_some_and(|code| code.contains(&format!("mod {name};")))
            });
            if is_declared {
                modules.insert(module.clone(), product_code(text));
            }
        }
        assert!(!modules.is_empty(), "the crate root was not found");
        Self { modules }
    }

    /// Returns the modules that each module names.
    pub(super) fn direct_imports(&self) -> Graph {
        self.graph(&BTreeMap::new())
    }

    /// Like [`Self::direct_imports`], but also follows the re-exports of the crate root.
    pub(super) fn imports(&self) -> Graph {
        let mut exports = BTreeMap::new();
        for path in used_paths(&self.modules[&Module::new()]) {
            let name = path.trim_end_matches("::self").rsplit([':', ' ']).next().unwrap();
            exports.insert(name.to_owned(), absolute(&[], &path));
        }
        self.graph(&exports)
    }

    fn graph(&self, exports: &BTreeMap<String, Vec<String>>) -> Graph {
        let mut graph = Graph::new();
        for (module, code) in self.modules.iter().filter(|(module, _)| !module.is_empty()) {
            let used = graph.entry(module.clone()).or_default();
            for path in used_paths(code).into_iter().chain(inline_paths(code)) {
                let mut target = absolute(module, &path);
                if let Some(exported) = target.first().and_then(|name| exports.get(name))
                    && !self.modules.contains_key(&target[..1])
                {
                    target = [exported, &target[1..]].concat();
                }
                while !self.modules.contains_key(&target) {
                    target.pop();
                }
                if !target.is_empty() && target != *module {
                    used.insert(target);
                }
            }
        }
        graph
    }
}

fn read_files(directory: &Path, parent: &[String], files: &mut BTreeMap<Module, String>) {
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        let module = match path.file_stem().unwrap().to_str().unwrap() {
            "mod" | "lib" | "main" => parent.to_vec(),
            name => [parent, &[name.to_owned()]].concat(),
        };
        if path.is_dir() {
            read_files(&path, &module, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.entry(module).or_default().push_str(&fs::read_to_string(&path).unwrap());
        }
    }
}

/// Removes comments, and the top-level items that only tests compile.
fn product_code(text: &str) -> String {
    let mut code = Vec::new();
    let mut is_test = false;
    for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
        if line == "#[cfg(test)]" || line.starts_with("#[cfg(all(test,") {
            is_test = true;
        } else if !is_test {
            code.push(line);
        } else if !line.starts_with(' ') && line.ends_with([';', '}']) {
            is_test = false;
        }
    }
    code.join("\n")
}

/// Returns the paths in `use` declarations.
fn used_paths(code: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for (at, keyword) in code.match_indices("use ") {
        let before = code[..at].rsplit('\n').next().unwrap().trim();
        if matches!(before, "" | "pub") || (before.starts_with("pub(") && before.ends_with(')')) {
            let tree = code[at + keyword.len()..].split(';').next().unwrap();
            paths.extend(expand(tree));
        }
    }
    paths
}

/// Returns the paths in expressions and types.
fn inline_paths(code: &str) -> Vec<String> {
    // A visibility such as `pub(in crate::lab)` is not a dependency.
    let code = code.replace("pub(in crate::", "pub(in ");
    let words = code.split(|sign: char| !(sign.is_alphanumeric() || "_:".contains(sign)));
    let paths = words.filter(|word| word.starts_with("crate::") || word.starts_with("super::"));
    // The prefix of a use tree ends with the separator, and so does a path before its type arguments.
    let is_complete = |path: &&str| !path.ends_with("::") || code.contains(&format!("{path}<"));
    paths.filter(is_complete).map(str::to_owned).collect()
}

/// Expands a use tree: `a::{b, c::d}` becomes `a::b` and `a::c::d`.
fn expand(tree: &str) -> Vec<String> {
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
    parts.flat_map(|part| expand(part)).map(|path| format!("{}{path}", before.trim())).collect()
}

/// Converts a path that appears in `module` to a path from the crate root.
fn absolute(module: &[String], path: &str) -> Vec<String> {
    let mut names = module.to_vec();
    for name in path.split(" as ").next().unwrap().split("::") {
        match name {
            "crate" => names.clear(),
            "super" => drop(names.pop()),
            "self" => {}
            _ => names.push(name.to_owned()),
        }
    }
    names
}

#[test]
fn use_tree_is_expanded() {
    assert_eq!(expand("crate::{a, b::{self, C}}"), ["crate::a", "crate::b::self", "crate::b::C"]);
}
