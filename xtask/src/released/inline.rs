//! Makes the code that `node` re-exports from other packages its own, in the copy that the API comparison reads.
//!
//! cargo-semver-checks does not follow a re-export from another package. It would report the released types that live
//! there as missing, and would not compare their variants, fields and traits.

use anyhow::{Context, Result};
use std::collections::BTreeMap;

const DEPENDENCIES: &str = "\n[dependencies]\n";

/// Each package that becomes a private module of `node`: its directory, and the name of that module.
const PACKAGES: [(&str, &str); 2] = [("crates/agent", "agent"), ("crates/replica", "replica")];

/// Changes the files of the project, which are keyed by their relative paths.
pub(super) fn inline_reexports(files: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    let mut changed = BTreeMap::new();
    for (path, bytes) in files.iter().filter(|(path, _)| path.ends_with(".rs")) {
        if let Some((path, code)) = move_into_node(path, str::from_utf8(bytes)?) {
            changed.insert(path, redirect_paths(code));
        }
    }
    let read =
        |path: &str| Ok::<_, anyhow::Error>(str::from_utf8(files.get(path).context("a file is missing")?)?);
    let mut manifest = read("node/Cargo.toml")?.to_owned();
    let root = changed.get_mut("node/src/lib.rs").context("node has no library")?;
    // Some items and match arms are unused within one package.
    *root = format!("#![allow(warnings)]\n{root}");
    for (directory, module) in PACKAGES {
        *root += &format!("mod {module};\n");
        manifest = add_dependencies(&manifest, read(&format!("{directory}/Cargo.toml"))?)?;
    }
    manifest = manifest
        .replace("\n[features]\ndefault = [", "\n[features]\nobservers = []\ndefault = [\"observers\", ");
    changed.insert("node/src/assets/no-page.html".into(), read("crates/replica/assets/no-page.html")?.into());
    changed.insert("node/Cargo.toml".into(), manifest);
    files.extend(changed.into_iter().map(|(path, text)| (path, text.into_bytes())));
    Ok(())
}

/// Returns the path and the code that a file has in `node`, if it belongs there.
fn move_into_node(path: &str, code: &str) -> Option<(String, String)> {
    for (directory, module) in PACKAGES {
        if let Some(name) = path.strip_prefix(&format!("{directory}/src/")) {
            let name = if name == "lib.rs" { "mod.rs" } else { name };
            return Some((
                format!("node/src/{module}/{name}"),
                code.replace("crate::", &format!("crate::{module}::")),
            ));
        }
    }
    path.starts_with("node/src/").then(|| (path.to_owned(), code.to_owned()))
}

fn redirect_paths(mut code: String) -> String {
    for (_, module) in PACKAGES {
        code = code.replace(&format!("rumormill_{module}::"), &format!("crate::{module}::"));
    }
    code
}

/// Adds the dependencies of the manifest `other` that `manifest` does not have.
fn add_dependencies(manifest: &str, other: &str) -> Result<String> {
    let (_, table) = other.split_once(DEPENDENCIES).context("the package has no dependencies")?;
    let mut added = DEPENDENCIES.to_owned();
    for line in table.lines().take_while(|line| !line.starts_with('[')) {
        let mut regular = manifest.lines().take_while(|line| *line != "[dev-dependencies]");
        if regular.all(|existing| key_of(existing) != key_of(line)) {
            added += &format!("{}\n", line.replace(", optional = true", ""));
        }
    }
    Ok(manifest.replacen(DEPENDENCIES, &added, 1))
}

fn key_of(line: &str) -> &str {
    line.split([' ', '.']).next().unwrap_or_default()
}
