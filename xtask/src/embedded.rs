//! Checks the node's library as a dependent sees it.
//!
//! In the workspace, an example can use the node's own dependencies, and the features that its tests enable. This check
//! therefore copies the documentation's examples into a crate outside the workspace, and runs them there.

use crate::{
    finish, process,
    project::{self, Project},
};
use anyhow::{Result, ensure};
use std::{fs, path::Path, process::Command};

/// The pages whose Rust blocks are whole files. A block that starts with `#[cfg(test)]` continues the previous one.
const PAGES: [&str; 2] = ["docs/embed/library.md", "docs/reference/library.md"];

/// The pages whose Rust blocks are programs that check their own result and exit. They run as documentation tests.
const READMES: [&str; 2] = ["README.md", "node/README.md"];

/// The dependencies of the guide. They have fewer features here, so that the workspace's lock file covers them.
const MANIFEST: &str = r#"[workspace]

[package]
name = "dependent"
edition = "2024"

[dependencies]
rumormill-node = { path = 'NODE', default-features = false, features = ["consul", "testing"] }
axum = { version = "0.8", default-features = false, features = ["http1", "tokio"] }
serde = { version = "1", features = ["derive"] }
tokio = { version = "1", features = ["macros", "rt-multi-thread", "signal"] }

# Only the nightly test of serde's data model uses these.
rumormill-core = { path = 'NODE/../core', optional = true }
serde_json = { version = "1", features = ["preserve_order"], optional = true }

[features]
preserve_order = ["dep:rumormill-core", "dep:serde_json"]

[[test]]
name = "data_model"
path = 'NODE/tests/node/library/data_model.rs'
required-features = ["preserve_order"]

# Equal settings let cargo reuse the workspace's build of most dependencies.
[profile.dev]
debug = false
package."*".debug-assertions = false
"#;

pub(crate) fn check(project: &Project) -> Result<()> {
    // The features that the dependent enables could hide a missing one.
    for package in ["rumormill-node", "rumormill-replica"] {
        let library = ["--package", package, "--lib", "--no-default-features"];
        process::run(project.cargo().args(["check", "--quiet", "--locked"]).args(library))?;
    }

    let directory = project.target().join("dependent");
    write_dependent(project.root(), &directory)?;
    process::run(test_command(project, &directory).arg("--lib"))?;
    process::run(test_command(project, &directory).arg("--doc"))?;
    if project::is_nightly() {
        process::run(
            test_command(project, &directory).args(["--features=preserve_order", "--test=data_model"]),
        )?;
    }
    Ok(())
}

/// Returns the command that tests the dependent. It cannot run offline: cargo also resolves optional dependencies, and
/// `preserve_order` needs packages that the workspace's lock file does not list.
fn test_command(project: &Project, directory: &Path) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--quiet", "--manifest-path"]).arg(directory.join("Cargo.toml"));
    command.arg("--target-dir").arg(project.target());
    command
}

fn write_dependent(root: &Path, directory: &Path) -> Result<()> {
    let mut source = String::from("#![allow(dead_code)]\n#![doc = include_str!(\"comments.md\")]\n");
    for (page_number, page) in PAGES.iter().enumerate() {
        let files = rust_files(&fs::read_to_string(root.join(page))?);
        ensure!(!files.is_empty(), "{page} has no Rust");
        for (number, file) in files.iter().enumerate() {
            source += &format!("mod page_{page_number}_block_{number} {{\n{file}}}\n");
        }
    }
    let library = root.join("node/src");
    let mut comments = String::new();
    for path in finish::files(&library)? {
        if path.extension().is_some_and(|extension| extension == "rs")
            && !path.starts_with(library.join("bin"))
        {
            comments += &doc_examples(&fs::read_to_string(path)?);
        }
    }
    for page in READMES {
        let programs = rust_files(&fs::read_to_string(root.join(page))?);
        ensure!(!programs.is_empty(), "{page} has no Rust");
        for program in programs {
            comments += &format!("```\n{program}```\n\n");
        }
    }
    fs::create_dir_all(directory.join("src"))?;
    fs::write(directory.join("src/lib.rs"), source)?;
    fs::write(directory.join("src/comments.md"), comments)?;
    fs::write(directory.join("Cargo.toml"), MANIFEST.replace("NODE", &root.join("node").to_string_lossy()))?;
    fs::copy(root.join("Cargo.lock"), directory.join("Cargo.lock"))?;
    Ok(())
}

fn rust_files(page: &str) -> Vec<String> {
    let mut files: Vec<String> = Vec::new();
    for block in page.split("```").skip(1).step_by(2).filter(|block| block.starts_with("rust")) {
        let (_, code) = block.split_once('\n').unwrap_or_default();
        match files.last_mut() {
            Some(file) if code.starts_with("#[cfg(test)]") => file.push_str(code),
            _ => files.push(code.to_owned()),
        }
    }
    files
}

/// Returns the code blocks in the documentation comments of a source file, as Markdown.
fn doc_examples(source: &str) -> String {
    let mut comments = String::new();
    for line in source.lines().map(str::trim_start) {
        if let Some(text) = line.strip_prefix("///").or_else(|| line.strip_prefix("//!")) {
            comments += text.strip_prefix(' ').unwrap_or(text);
            comments.push('\n');
        }
    }
    comments.split("```").skip(1).step_by(2).map(|block| format!("```{block}```\n\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_block_continues_the_previous_file() {
        let page = "```rust\na\n```\n```sh\nb\n```\n```rust\n#[cfg(test)]\nc\n```\n```rust,no_run\nd\n```";
        assert_eq!(rust_files(page), ["a\n#[cfg(test)]\nc\n", "d\n"]);
    }

    #[test]
    fn examples_are_copied_without_their_prose() {
        let source = "//! Text.\n//! ```\n//! a();\n//! ```\nfn f() {}\n    /// ```no_run\n    /// # b();\n    /// ```";
        assert_eq!(doc_examples(source), "```\na();\n```\n\n```no_run\n# b();\n```\n\n");
    }
}
