//! The files that the dashboard is built from. They decide whether `dist/` and the prebuilt copy are up to date.

use crate::finish;
use anyhow::{Context, Result};
use sha2::{Digest, Sha256};
use std::{fs, path::Path};

const INPUTS: [&str; 13] = [
    "Cargo.toml",
    "Cargo.lock",
    "Trunk.toml",
    "index.html",
    "core",
    "crates/agent",
    "crates/api",
    "crates/demo",
    "crates/rollout",
    "crates/sim",
    "web",
    "xtask/src/finish.rs",
    "xtask/src/imports.rs",
];

/// The names of directories and files within the inputs that never affect the dashboard.
const EXCLUDED_NAMES: [&str; 5] = ["tests", "tests.rs", "benches", "examples", "clippy.toml"];

/// The modules that only tests use, although their names do not say so.
const TEST_MODULES: [&str; 4] = [
    "crates/sim/src/product",
    "web/src/learn/model/testing.rs",
    "web/src/live/fixtures.rs",
    "web/src/released.rs",
];

/// Returns one line for each input, with its path and its digest.
pub(crate) fn fingerprint(root: &Path) -> Result<String> {
    let mut lines = String::new();
    for input in INPUTS {
        lines += &format!("{input} {}\n", digest(&root.join(input), root)?);
    }
    Ok(lines)
}

/// Returns the digest of a file or directory below `root`, without its tests. It is the same in every clone.
pub(crate) fn digest(path: &Path, root: &Path) -> Result<String> {
    let mut files = if path.is_dir() { finish::all_files(path)? } else { vec![path.to_owned()] };
    files.sort();
    let mut hasher = Sha256::new();
    for file in files {
        let name = file.strip_prefix(root)?.to_string_lossy().replace('\\', "/");
        if is_excluded(&name) {
            continue;
        }
        let content = fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
        hasher.update(format!("{name} {}\n", content.len()));
        hasher.update(content);
    }
    Ok(hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
}

fn is_excluded(path: &str) -> bool {
    let is_excluded_name = |name: &str| {
        let is_document = name.ends_with(".md") || name.starts_with("LICENSE");
        // Editors and file managers leave hidden files.
        is_document || name.starts_with('.') || name.ends_with("_tests.rs") || EXCLUDED_NAMES.contains(&name)
    };
    path.split('/').any(is_excluded_name)
        || TEST_MODULES.iter().any(|module| Path::new(path).starts_with(module))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_covers_sources_but_not_tests() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let package = root.join("crates/sim");
        let digest_after_writing = |file: &str, text: &str| {
            let path = package.join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            digest(&package, root).unwrap()
        };
        let before = digest_after_writing("src/lib.rs", "one");
        for test in ["tests/a.rs", "src/a/tests.rs", "src/a_tests.rs", "src/product/a.rs", "README.md"] {
            assert_eq!(digest_after_writing(test, "a test"), before, "{test}");
        }
        assert_ne!(digest_after_writing("src/lib.rs", "two"), before);
    }

    #[test]
    fn listed_paths_exist() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        for path in INPUTS.into_iter().chain(TEST_MODULES) {
            assert!(root.join(path).exists(), "{path}");
        }
    }
}
