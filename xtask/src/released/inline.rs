//! Makes `agent` a private module of `node` in the copy that the API comparison reads.
//!
//! cargo-semver-checks does not follow a re-export from another package. It would report the released types that live in
//! `agent` as missing, and would not compare their variants, fields and traits.

use anyhow::{Context, Result};
use std::collections::BTreeMap;

const DEPENDENCIES: &str = "\n[dependencies]\n";

/// Changes the files of the project, which are keyed by their relative paths.
pub(super) fn inline_agent(files: &mut BTreeMap<String, Vec<u8>>) -> Result<()> {
    let mut changed = BTreeMap::new();
    for (path, bytes) in files.iter().filter(|(path, _)| path.ends_with(".rs")) {
        let code = str::from_utf8(bytes)?;
        if let Some(name) = path.strip_prefix("crates/agent/src/") {
            let name = if name == "lib.rs" { "mod.rs" } else { name };
            changed.insert(format!("node/src/agent/{name}"), code.replace("crate::", "crate::agent::"));
        } else if path.starts_with("node/src/") {
            changed.insert(path.clone(), code.replace("rumormill_agent::", "crate::agent::"));
        }
    }
    let root = changed.get_mut("node/src/lib.rs").context("node has no library")?;
    // Some of the agent's items and match arms are unused within one package.
    *root = format!("#![allow(warnings)]\n{root}mod agent;\n");

    let read =
        |path| Ok::<_, anyhow::Error>(str::from_utf8(files.get(path).context("a manifest is missing")?)?);
    changed.insert(
        "node/Cargo.toml".into(),
        add_dependencies(read("node/Cargo.toml")?, read("crates/agent/Cargo.toml")?)?,
    );
    files.extend(changed.into_iter().map(|(path, text)| (path, text.into_bytes())));
    Ok(())
}

/// Adds the dependencies of the manifest `other` that `manifest` does not have.
fn add_dependencies(manifest: &str, other: &str) -> Result<String> {
    let (_, table) = other.split_once(DEPENDENCIES).context("the agent has no dependencies")?;
    let mut added = DEPENDENCIES.to_owned();
    for line in table.lines().take_while(|line| !line.starts_with('[')) {
        if manifest.lines().all(|existing| key_of(existing) != key_of(line)) {
            added += &format!("{line}\n");
        }
    }
    Ok(manifest.replacen(DEPENDENCIES, &added, 1))
}

fn key_of(line: &str) -> &str {
    line.split([' ', '.']).next().unwrap_or_default()
}
