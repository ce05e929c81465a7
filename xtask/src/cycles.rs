//! Tests that modules have no dependency cycles. Modules in a cycle cannot be read, moved or tested separately.

mod graph;
mod source;

use crate::project::Project;
use graph::{directory_cycles, file_cycles};
use source::Crate;
use std::collections::BTreeMap;
use std::path::Path;

/// The crates, or modules of crates, in which even single files must not form a cycle.
const CHECKED_BY_FILE: [(&str, &[&str]); 12] = [
    ("crates/agent/src", &[]),
    ("crates/api/src", &[]),
    ("crates/demo/src", &[]),
    ("crates/replica/src", &[]),
    ("crates/sim/src", &["product"]),
    ("node/src", &[]),
    ("node/src/bin/rumormill", &[]),
    ("core/src", &["broadcast"]),
    ("core/src", &["membership"]),
    ("core/src", &["wire"]),
    ("web/src", &[]),
    ("xtask/src", &[]),
];

#[test]
fn no_package_has_a_cycle_between_directories() {
    let metadata = Project::find().unwrap().metadata().unwrap();
    let mut imports = Vec::new();
    for package in metadata["packages"].as_array().unwrap() {
        for target in package["targets"].as_array().unwrap() {
            let root = Path::new(target["src_path"].as_str().unwrap());
            // A root with another name is a crate of one file.
            let has_directory = root.ends_with("lib.rs") || root.ends_with("main.rs");
            if has_directory && target["kind"][0] != "test" {
                let cycles = directory_cycles(&Crate::read(root.parent().unwrap()).imports());
                imports.extend(cycles.iter().map(|import| format!("{}: {import}", target["name"])));
            }
        }
    }
    assert!(imports.is_empty(), "these imports form dependency cycles:\n{}", imports.join("\n"));
}

#[test]
fn listed_modules_have_no_cycle_between_files() {
    let project = Project::find().unwrap();
    let mut imports = Vec::new();
    for (directory, within) in CHECKED_BY_FILE {
        let graph =
            Crate::read_including(&project.root().join(directory), within.first().copied()).direct_imports();
        imports.extend(file_cycles(graph, within).iter().map(|import| format!("{directory}: {import}")));
    }
    assert!(imports.is_empty(), "these imports form dependency cycles:\n{}", imports.join("\n"));
}

/// Returns a crate in which `top::a::x` imports `top::b`, which consists of `code`.
fn example(code: &str) -> Crate {
    let mut files = BTreeMap::new();
    for (path, text) in [
        ("", "mod top;\npub use top::a::y::{Y, Z as Renamed};"),
        ("top", "mod a;\nmod b;"),
        ("top/a", "mod x;\nmod y;"),
        ("top/a/x", "use crate::top::b::B;"),
        ("top/a/y", ""),
        ("top/b", code),
    ] {
        files.insert(path.split_terminator('/').map(str::to_owned).collect(), text.to_owned());
    }
    Crate::new(&files)
}

#[test]
fn directory_cycle_is_found_through_each_kind_of_import() {
    for code in [
        "use crate::top::a::y::Y;",
        "use super::{a::y as other};",
        "fn f() { super::a::y::f::<u8>() }",
        "use crate::Y;",
        "struct B(crate::Renamed);",
        "#[cfg(test)]\nmod tests;\nuse crate::Y;",
    ] {
        let expected = ["top::a -> top::b (top::a::x -> top::b)", "top::b -> top::a (top::b -> top::a::y)"];
        assert_eq!(directory_cycles(&example(code).imports()), expected, "{code}");
    }
}

#[test]
fn tests_and_comments_are_not_dependencies() {
    for code in ["/// See [`crate::Y`].", "#[cfg(test)]\nmod tests {\n    use crate::Y;\n}"] {
        assert!(directory_cycles(&example(code).imports()).is_empty(), "{code}");
    }
}

#[test]
fn files_that_import_each_other_are_a_cycle() {
    let graph = example("use super::a::x::X;").direct_imports();
    assert_eq!(file_cycles(graph, &["top"]), ["top::a::x -> top::b", "top::b -> top::a::x"]);
}
