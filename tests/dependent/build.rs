//! Writes each example as a module of `examples.rs`.

use std::path::{Path, PathBuf};
use std::{env, fs};

/// The pages whose Rust blocks are whole files.
const PAGES: [&str; 2] = ["docs/embed/library.md", "docs/reference/library.md"];

/// The pages whose Rust blocks are programs that check their own result and exit.
const READMES: [&str; 2] = ["README.md", "node/README.md"];

const RUN_MAIN: &str = "#[test]\nfn runs() {\n    main().unwrap();\n}\n";

fn main() {
    let root = Path::new("../..");
    let mut modules = Vec::new();
    for page in PAGES {
        modules.extend(rust_files(&read(&root.join(page))));
    }
    for page in READMES {
        let programs = rust_files(&read(&root.join(page)));
        modules.extend(programs.into_iter().map(|program| program + RUN_MAIN));
    }
    // These are only compiled, because they run as the node's documentation tests.
    let comments = doc_comments(&root.join("node/src"));
    modules.extend(rust_files(&comments).iter().map(|example| as_function(example)));

    let mut source = String::new();
    for (number, code) in modules.iter().enumerate() {
        source += &format!("mod example_{number} {{\n{code}}}\n");
    }
    let directory = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    fs::write(directory.join("examples.rs"), source).expect("failed to write the examples");
}

fn read(path: &Path) -> String {
    println!("cargo::rerun-if-changed={}", path.display());
    fs::read_to_string(path).unwrap_or_else(|error| panic!("failed to read {}: {error}", path.display()))
}

/// Returns the Rust blocks of a Markdown text, which must have one. A block that starts with `#[cfg(test)]` continues the previous one.
fn rust_files(markdown: &str) -> Vec<String> {
    let mut files: Vec<String> = Vec::new();
    for block in markdown.split("```").skip(1).step_by(2) {
        let Some(("" | "no_run" | "rust" | "rust,no_run", code)) = block.split_once('\n') else { continue };
        match files.last_mut() {
            Some(file) if code.starts_with("#[cfg(test)]") => file.push_str(code),
            _ => files.push(code.to_owned()),
        }
    }
    assert!(!files.is_empty(), "this text has no Rust: {markdown:.80}");
    files
}

/// Returns the text of the documentation comments in a directory, except those of the binary.
fn doc_comments(directory: &Path) -> String {
    let entries = fs::read_dir(directory).expect("failed to list the sources");
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.expect("failed to list the sources").path()).collect();
    paths.sort();
    let mut comments = String::new();
    for path in paths {
        if path.is_dir() && !path.ends_with("bin") {
            comments += &doc_comments(&path);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            comments += &comment_text(&read(&path));
        }
    }
    comments
}

/// Returns the text of the documentation comments in a source file.
fn comment_text(source: &str) -> String {
    let mut comments = String::new();
    for line in source.lines().map(str::trim_start) {
        if let Some(text) = line.strip_prefix("///").or_else(|| line.strip_prefix("//!")) {
            comments += text.strip_prefix(' ').unwrap_or(text);
            comments.push('\n');
        }
    }
    comments
}

/// Wraps an example in a function, and includes the lines that rustdoc hides.
fn as_function(example: &str) -> String {
    let lines: Vec<&str> = example.lines().map(|line| line.strip_prefix("# ").unwrap_or(line)).collect();
    format!("fn example() -> impl std::process::Termination {{\n{}\n}}\n", lines.join("\n"))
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
        assert_eq!(rust_files(&comment_text(source)), ["a();\n", "# b();\n"]);
    }
}
