//! Generates the third-party notices: the licence texts of all code that is linked into a release.
//!
//! The texts are read from the crates' sources and from the toolchains, so they match the versions in use.

use super::release::read;
use crate::{process, project::Project, tools::targets};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// The name of the notices in every artifact. Maturin packs files whose names start with `LICENSE`.
pub(super) const FILE: &str = "LICENSE-THIRD-PARTY.txt";

/// The dashboard's package and target.
const DASHBOARD: (&str, &str) = ("rumormill-web", targets::BROWSER);

/// The libraries that Zig links into a static binary, with their licence files in Zig's directory.
const RUNTIME: [(&str, &str); 3] = [
    ("musl", "lib/libc/musl/COPYRIGHT"),
    ("LLVM libunwind", "lib/libunwind/LICENSE.TXT"),
    ("Zig runtime libraries", "LICENSE"),
];

/// The licences that the Rust standard library's own notice names without including their texts.
const STANDARD_LIBRARY: [&str; 5] = ["Apache-2.0", "MIT", "Unicode-3.0", "BSD-2-Clause", "LLVM-exception"];

/// Returns the notices for the dashboard alone.
pub(super) fn of_dashboard(project: &Project) -> Result<String> {
    Ok(collect(project, &[DASHBOARD])?.render())
}

/// Returns the notices for a binary that uses the host's C library.
pub(super) fn of_host_binary(project: &Project) -> Result<String> {
    let host = process::stdout_of("rustc", &["--print", "host-tuple"]).context("failed to run rustc")?;
    Ok(collect(project, &[("rumormill-node", &host), DASHBOARD])?.render())
}

/// Returns the notices for a binary that the Zig installation in `zig` links statically for `target`.
pub(super) fn of_static_binary(project: &Project, target: &str, zig: &Path) -> Result<String> {
    let mut notices = collect(project, &[("rumormill-node", target), DASHBOARD])?;
    for (name, path) in RUNTIME {
        notices.add(name, &[read(&zig.join(path))?]);
    }
    Ok(notices.render())
}

/// Collects the notices of the standard library and of the crates that `roots` link. A root is a package and
/// its target.
fn collect(project: &Project, roots: &[(&str, &str)]) -> Result<Notices> {
    let sysroot = process::stdout_of("rustc", &["--print", "sysroot"]).context("failed to run rustc")?;
    let rust_document = |name: &str| {
        read(&Path::new(&sysroot).join("share/doc/rust").join(name))
            .context("the Rust toolchain has no licence files; install it with rustup")
    };
    let apache = rust_document("licenses/Apache-2.0.txt")?;
    let crates = linked_crates(project, roots)?;
    let mut notices = Notices::default();
    for package in &crates {
        notices.add(&format!("{} ({})", package.id, package.licence), &package.resolve(&crates, &apache)?);
    }
    let mut texts = vec![notices.convert_html(&rust_document("COPYRIGHT-library.html")?)];
    for licence in STANDARD_LIBRARY {
        texts.push(rust_document(&format!("licenses/{licence}.txt"))?);
    }
    notices.add("The Rust standard library", &texts);
    Ok(notices)
}

/// A third-party crate.
struct Crate {
    /// The name and version, as `cargo tree` prints them.
    id: String,
    /// The SPDX licence expression.
    licence: String,
    repository: Option<String>,
    /// The contents of its licence files.
    texts: Vec<String>,
}

impl Crate {
    /// Returns the texts to distribute with this crate. If it was published without any, they come from a
    /// crate in the same repository, or else the Apache License is chosen if the crate offers it. Unlike the
    /// MIT and BSD licences, that text has no copyright line to fill in.
    fn resolve(&self, all: &[Self], apache: &str) -> Result<Vec<String>> {
        let is_sibling = |other: &&Self| {
            self.repository.is_some()
                && (&other.repository, &other.licence) == (&self.repository, &self.licence)
        };
        let mut candidates = [self].into_iter().chain(all.iter().filter(is_sibling));
        if let Some(source) = candidates.find(|candidate| !candidate.texts.is_empty()) {
            return Ok(source.texts.clone());
        }
        let offers_apache =
            self.licence.replace('/', " OR ").split(" OR ").any(|id| id.trim() == "Apache-2.0");
        if offers_apache && !self.licence.contains(" AND ") {
            return Ok(vec![apache.to_owned()]);
        }
        bail!("{} ({}) contains no licence text; use a version that has one", self.id, self.licence)
    }
}

/// Returns the third-party crates that `roots` link, ordered by name. Build scripts and procedural macros
/// run only on the build machine, so they are excluded.
fn linked_crates(project: &Project, roots: &[(&str, &str)]) -> Result<Vec<Crate>> {
    let cargo = |arguments: &[&str]| {
        let output =
            project.cargo().args(arguments).arg("--locked").output().context("failed to run cargo")?;
        ensure!(output.status.success(), "cargo failed:\n{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    };
    let mut linked = BTreeSet::new();
    for (package, target) in roots {
        // Unlike `cargo metadata`, this resolves features for one package and target.
        let options = ["--edges", "normal,no-proc-macro", "--prefix", "none", "--color", "never"];
        let tree = cargo(&[&["tree", "--package", package, "--target", target], &options[..]].concat())?;
        linked.extend(tree.lines().map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")));
    }
    let metadata: Value = serde_json::from_str(&cargo(&["metadata", "--format-version", "1"])?)?;
    let mut crates = Vec::new();
    for package in metadata["packages"].as_array().context("cargo metadata lists no packages")? {
        let field = |name| package[name].as_str();
        let id = format!("{} v{}", field("name").unwrap_or_default(), field("version").unwrap_or_default());
        // Workspace members have no source.
        if !linked.remove(&id) || field("source").is_none() {
            continue;
        }
        let directory = field("manifest_path").and_then(|path| Path::new(path).parent());
        let files = licence_files(directory.with_context(|| format!("{id} has no directory"))?, false)?;
        crates.push(Crate {
            licence: field("license").with_context(|| format!("{id} declares no licence"))?.to_owned(),
            repository: field("repository").map(str::to_owned),
            texts: files.iter().map(|path| read(path)).collect::<Result<_>>()?,
            id,
        });
    }
    ensure!(linked.is_empty(), "cargo metadata does not describe {linked:?}");
    crates.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(crates)
}

/// Returns the licence files below `directory`, including those of vendored code. If `take_all` is set, the
/// directory itself is a collection of licences, such as `LICENSES/`.
fn licence_files(directory: &Path, take_all: bool) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let take = take_all || is_licence_name(&entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            files.extend(licence_files(&entry.path(), take)?);
        } else if take {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

fn is_licence_name(name: &str) -> bool {
    let name = name.trim_start_matches('.').to_ascii_lowercase();
    let prefixes = ["license", "licence", "unlicense", "copying", "copyright", "notice"];
    prefixes.iter().any(|prefix| name.starts_with(prefix)) && !name.ends_with(".rs")
}

/// A list of components that refer to numbered texts. Each distinct text is stored once.
#[derive(Default)]
struct Notices {
    components: Vec<String>,
    texts: Vec<String>,
}

impl Notices {
    fn add(&mut self, component: &str, texts: &[String]) {
        let numbers: BTreeSet<usize> = texts.iter().map(|text| self.intern_text(text)).collect();
        let references: Vec<String> = numbers.iter().map(|number| format!("[{number}]")).collect();
        self.components.push(format!("{component}: {}\n", references.join(" ")));
    }

    /// Returns the number of `text`, and stores the text if it is new. Differences in whitespace are ignored.
    fn intern_text(&mut self, text: &str) -> usize {
        let known = self.texts.iter().position(|known| known.split_whitespace().eq(text.split_whitespace()));
        1 + known.unwrap_or_else(|| {
            self.texts.push(text.replace("\r\n", "\n").trim_start_matches('\n').trim_end().to_owned());
            self.texts.len() - 1
        })
    }

    /// Converts the standard library's notice to plain text. The licences that it quotes in `<pre>` elements
    /// are replaced by references.
    fn convert_html(&mut self, html: &str) -> String {
        let mut text = String::new();
        for part in html.split('<') {
            let (tag, content) = part.split_once('>').unwrap_or(("", part));
            let content = decode_entities(content);
            text += &if tag == "pre" { format!("See [{}].", self.intern_text(&content)) } else { content };
        }
        text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
    }

    fn render(&self) -> String {
        let mut output = String::from(
            "Third-party notices\n\n\
             Rumormill contains the following third-party software. The numbers refer to the licence texts\n\
             and copyright notices below.\n\n",
        );
        output += &self.components.concat();
        for (text, number) in self.texts.iter().zip(1..) {
            output += &format!("\n{:=^80}\n\n{text}\n", format!(" [{number}] "));
        }
        output
    }
}

/// Decodes the character references that the standard library's notice uses.
fn decode_entities(html: &str) -> String {
    let entities = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")];
    entities.iter().fold(html.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(licence: &str, repository: Option<&str>, texts: &[&str]) -> Crate {
        Crate {
            id: "example v1.0.0".to_owned(),
            licence: licence.to_owned(),
            repository: repository.map(str::to_owned),
            texts: texts.iter().map(|&text| text.to_owned()).collect(),
        }
    }

    #[test]
    fn identical_texts_are_printed_once() {
        let mut notices = Notices::default();
        notices.add("a", &["shared text".to_owned(), "Copyright A".to_owned()]);
        notices.add("b", &["Copyright B".to_owned(), "  shared\r\ntext\n".to_owned()]);
        let output = notices.render();
        assert!(output.contains("\na: [1] [2]\nb: [1] [3]\n"), "{output}");
        assert_eq!(output.matches("shared").count(), 1, "{output}");
        assert!(output.ends_with("=\n\nCopyright B\n"), "{output}");
    }

    #[test]
    fn crate_without_licence_files_uses_a_sibling_or_the_apache_license() {
        let all = [package("MIT", None, &["unrelated"]), package("BSD-3-Clause", Some("repo"), &["sibling"])];
        let resolve = |licence, repository| package(licence, repository, &[]).resolve(&all, "apache");
        assert_eq!(resolve("BSD-3-Clause", Some("repo")).unwrap(), ["sibling"]);
        assert_eq!(resolve("MIT OR Apache-2.0", Some("repo")).unwrap(), ["apache"]);
        assert_eq!(resolve("MIT/Apache-2.0", None).unwrap(), ["apache"]);
        for licence in ["MIT", "ISC AND (MIT OR Apache-2.0 OR Zlib)"] {
            let error = resolve(licence, None).unwrap_err().to_string();
            assert!(error.contains("contains no licence text"), "{error}");
        }
    }

    #[test]
    fn html_notice_becomes_plain_text_with_references() {
        let mut notices = Notices::default();
        let html = "<h3>libc</h3>\n\n  <p><b>Authors:</b> A &#60;a&#62;</p>\n<pre>\n&#34;AS IS&#34;\n</pre>";
        assert_eq!(notices.convert_html(html), "libc\nAuthors: A <a>\nSee [1].");
        assert_eq!(notices.texts, ["\"AS IS\""]);
    }

    #[test]
    fn licence_files_are_recognised_by_name() {
        for name in ["LICENSE-MIT", "license.txt", "COPYING", "NOTICE", ".licenses", "UNLICENSE"] {
            assert!(is_licence_name(name), "{name}");
        }
        for name in ["README.md", "license.rs", "src"] {
            assert!(!is_licence_name(name), "{name}");
        }
    }
}
