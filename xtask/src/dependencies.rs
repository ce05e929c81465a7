//! Checks the dependencies between workspace packages against a table of allowed ones. The tests also compare
//! the dependencies between the modules of `core` and of `agent` with their layers in ARCHITECTURE.md.

use anyhow::{Context, Result, bail};
use serde_json::Value;

/// Every workspace package, with the workspace packages that it may depend on. This covers normal, dev and
/// build dependencies on all targets. Unlisted dependencies and unlisted packages are errors.
const ALLOWED: [(&str, &[&str]); 17] = [
    // The engine has no workspace dependencies, even in its tests.
    ("rumormill-core", &[]),
    // `sim` is used only by tests that run whole clusters on faulty disks.
    ("rumormill-disk", &["rumormill-core", "rumormill-sim"]),
    ("rumormill-api", &["rumormill-core"]),
    ("rumormill-rollout", &["rumormill-core"]),
    ("rumormill-agent", &["rumormill-core", "rumormill-rollout", "rumormill-api"]),
    // `agent` and `api` are used only by the swarm for the whole product, which is a test.
    ("rumormill-sim", &["rumormill-core", "rumormill-rollout", "rumormill-api", "rumormill-agent"]),
    ("rumormill-demo", &["rumormill-core", "rumormill-api", "rumormill-agent"]),
    // Contains only static files.
    ("rumormill-page", &[]),
    // A program with its own state must compile neither the agent nor the disk. The tests enable features through a dependency on
    // the package itself.
    ("rumormill-replica", &["rumormill-replica", "rumormill-core", "rumormill-api", "rumormill-page"]),
    // `sim` is used only by the `sim` subcommand, and `testkit` only by tests. The tests enable a feature through a
    // dependency on the node itself. The node must not depend on `web`.
    (
        "rumormill-node",
        &[
            "rumormill-node",
            "rumormill-core",
            "rumormill-disk",
            "rumormill-api",
            "rumormill-rollout",
            "rumormill-agent",
            "rumormill-sim",
            "rumormill-replica",
            "rumormill-testkit",
        ],
    ),
    // Must not depend on `node`, nor on `agent`, which would add a second copy of the engine to the page. `demo` is
    // used only by tests.
    (
        "rumormill-web",
        &["rumormill-core", "rumormill-rollout", "rumormill-api", "rumormill-sim", "rumormill-demo"],
    ),
    // Tests the binary and the dashboard as black boxes. A dependency on `node` would compile it twice.
    (
        "rumormill-e2e",
        &["rumormill-core", "rumormill-api", "rumormill-replica", "rumormill-sim", "rumormill-testkit"],
    ),
    // Runs any version of the binary, so it must not depend on `node`.
    ("rumormill-testkit", &["rumormill-core", "rumormill-api"]),
    // An application needs no other package.
    ("rumormill-dependent", &["rumormill-node", "rumormill-core"]),
    // Only selects features, and compiles none of these.
    ("rumormill-features", &["rumormill-core", "rumormill-e2e", "rumormill-node", "rumormill-web"]),
    ("xtask", &[]),
    ("xtask-launcher", &["rumormill-page"]),
];

/// Checks the output of `cargo metadata --no-deps`. The error lists every forbidden dependency.
pub(crate) fn check(metadata: &Value) -> Result<()> {
    let packages = metadata["packages"].as_array().context("cargo metadata lists no packages")?;
    let name = |value: &Value| value["name"].as_str().unwrap_or_default().to_owned();
    let siblings: Vec<String> = packages.iter().map(name).collect();
    let mut violations = Vec::new();
    for package in packages {
        let from = name(package);
        let Some((_, allowed)) = ALLOWED.iter().find(|(listed, _)| *listed == from) else {
            violations.push(format!(
                "{from} has no entry in xtask/src/dependencies.rs; list its allowed dependencies there"
            ));
            continue;
        };
        for dependency in package["dependencies"].as_array().into_iter().flatten() {
            let to = name(dependency);
            if !siblings.contains(&to) || allowed.contains(&to.as_str()) {
                continue;
            }
            let kind = dependency["kind"].as_str().unwrap_or("normal");
            violations.push(format!("{from} must not depend on {to} ({kind} dependency)"));
        }
    }
    if !violations.is_empty() {
        bail!("found forbidden dependencies; see ARCHITECTURE.md:\n  {}", violations.join("\n  "));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::project::Project;
    use serde_json::json;
    use std::collections::{BTreeMap, BTreeSet};
    use std::fs;
    use std::path::{Path, PathBuf};

    fn package(name: &str, dependencies: &[(&str, Option<&str>)]) -> Value {
        let dependencies: Vec<Value> =
            dependencies.iter().map(|(name, kind)| json!({ "name": name, "kind": kind })).collect();
        json!({ "name": name, "dependencies": dependencies })
    }

    #[track_caller]
    fn assert_violation(packages: &[Value], expected: &str) {
        let error = check(&json!({ "packages": packages })).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }

    #[test]
    fn workspace_has_only_allowed_dependencies() {
        check(&Project::find().unwrap().metadata().unwrap()).unwrap();
    }

    #[test]
    fn forbidden_dependency_is_reported() {
        let core = package("rumormill-core", &[("serde", None)]);
        let node = package("rumormill-node", &[("rumormill-core", None)]);
        let web = package("rumormill-web", &[("rumormill-node", None)]);
        assert_violation(
            &[core, node, web],
            "rumormill-web must not depend on rumormill-node (normal dependency)",
        );
    }

    #[test]
    fn forbidden_dev_dependency_is_reported() {
        let core = package("rumormill-core", &[("rumormill-sim", Some("dev"))]);
        let sim = package("rumormill-sim", &[("rumormill-core", None)]);
        assert_violation(&[core, sim], "rumormill-core must not depend on rumormill-sim (dev dependency)");
    }

    #[test]
    fn unlisted_package_is_reported() {
        assert_violation(&[package("rumormill-extra", &[])], "has no entry");
    }

    type Graph = BTreeMap<String, BTreeSet<String>>;

    fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
        fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
    }

    /// Returns the lines of a file, or of all files in a directory, without those that are comments.
    fn read_code(path: &Path) -> String {
        if path.is_dir() {
            return entries(path).map(|path| read_code(&path)).collect();
        }
        let text = fs::read_to_string(path).unwrap();
        text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//")).collect()
    }

    /// Returns the code of each top-level module whose file or directory is selected.
    fn read_modules(src: &Path, is_selected: fn(&Path) -> bool) -> BTreeMap<String, String> {
        let paths = entries(src).filter(|path| is_selected(path));
        paths.map(|path| (path.file_stem().unwrap().to_str().unwrap().to_owned(), read_code(&path))).collect()
    }

    /// Returns the dependencies between modules, from the `crate::` paths in their code.
    fn module_dependencies(modules: &BTreeMap<String, String>) -> Graph {
        let mut dependencies = Graph::new();
        for (module, code) in modules {
            for path in code.split("crate::").skip(1) {
                let used = path.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap();
                if used != module && modules.contains_key(used) {
                    dependencies.entry(module.clone()).or_default().insert(used.to_owned());
                }
            }
        }
        dependencies
    }

    /// Parses the edges of the diagram, which are lines such as `a --> b & c`.
    fn parse_diagram(text: &str) -> Graph {
        let lines = text.lines().filter_map(|line| line.trim().split_once(" --> "));
        lines.map(|(from, to)| (from.to_owned(), to.split(" & ").map(str::to_owned).collect())).collect()
    }

    #[test]
    fn core_modules_match_diagram_and_have_no_cycle() {
        let root = Project::find().unwrap().root().to_owned();
        // All modules can use `base`, so the diagram omits it.
        let modules = read_modules(&root.join("core/src"), Path::is_dir);
        let mut dependencies = module_dependencies(&modules);
        dependencies.retain(|_, used| {
            used.remove("base");
            !used.is_empty()
        });
        assert_eq!(dependencies, parse_diagram(&fs::read_to_string(root.join("ARCHITECTURE.md")).unwrap()));
        let mut left = dependencies;
        while !left.is_empty() {
            let before = left.clone();
            left.retain(|_, used| used.iter().any(|used| before.contains_key(used)));
            assert!(left.len() < before.len(), "dependency cycle among {:?}", left.keys());
        }
    }

    /// Returns the code of the agent's top-level modules, and their names in the order of the table in ARCHITECTURE.md.
    fn read_agent() -> (BTreeMap<String, String>, Vec<String>) {
        let root = Project::find().unwrap().root().to_owned();
        let modules = read_modules(&root.join("crates/agent/src"), |path| !path.ends_with("lib.rs"));
        let page = fs::read_to_string(root.join("ARCHITECTURE.md")).unwrap();
        let (_, rest) = page.split_once("### The agent\n").expect("the section exists");
        let rows = rest.lines().take_while(|line| !line.starts_with('#'));
        let first_cells = rows.filter_map(|row| row.strip_prefix('|')?.split('|').next());
        let layers = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
        (modules, layers.map(str::to_owned).collect())
    }

    #[test]
    fn agent_modules_use_only_earlier_layers() {
        let (modules, layers) = read_agent();
        assert_eq!(BTreeSet::from_iter(&layers), modules.keys().collect());
        let position = |module: &String| layers.iter().position(|layer| layer == module);
        for (module, used) in module_dependencies(&modules) {
            for used in used {
                assert!(position(&used) < position(&module), "{module} uses the later layer {used}");
            }
        }
    }

    #[test]
    fn agent_has_at_most_15_top_level_entries() {
        let count = entries(&Project::find().unwrap().root().join("crates/agent/src")).count();
        assert!(count <= 15, "found {count} entries; add the new module to one of the layers");
    }

    #[test]
    fn fleet_is_used_only_through_its_exports() {
        let root = Project::find().unwrap().root().to_owned();
        // The compiler rejects a path through a private module.
        for line in read_code(&root.join("crates/agent/src/fleet/mod.rs")).lines() {
            let declares_file = line.contains("mod ") && line.ends_with(';');
            assert!(!(declares_file && line.starts_with("pub")), "this module must be private: {line}");
        }
        let (modules, layers) = read_agent();
        for layer in layers.iter().skip_while(|layer| *layer != "fleet").skip(1) {
            assert!(!modules[layer].contains("keys::fleet"), "{layer} must import the formats from `fleet`");
        }
    }
}
