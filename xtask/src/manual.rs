//! Checks the links and the length of the documentation.

use crate::project::Project;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const GENERATED: [&str; 4] = [
    "docs/reference/cli.md",
    "docs/reference/http-api.md",
    "docs/internals/benchmarks.md",
    "docs/internals/simulations.md",
];

/// Returns the path and the content of each tracked text file, except the files of earlier releases and the built dashboard.
fn text_files(root: &Path) -> Vec<(String, String)> {
    let listing = Command::new("git").args(["ls-files", "-z"]).current_dir(root).output().unwrap();
    assert!(listing.status.success(), "{listing:?}");
    let paths = String::from_utf8(listing.stdout).unwrap();
    let is_current = |path: &&str| !path.contains("released/0.") && !path.contains("crates/page/files/");
    let read = |path: &str| Some((path.to_owned(), fs::read_to_string(root.join(path)).ok()?));
    paths.split_terminator('\0').filter(is_current).filter_map(read).collect()
}

/// Returns the lines outside code blocks.
fn prose(markdown: &str) -> impl Iterator<Item = &str> {
    markdown.split("```").step_by(2).flat_map(str::lines)
}

fn links(markdown: &str) -> Vec<&str> {
    let mut targets = Vec::new();
    for line in prose(markdown) {
        for (start, end) in [("](", ')'), (" src=\"", '"'), (" srcset=\"", '"')] {
            targets.extend(line.split(start).skip(1).filter_map(|rest| Some(rest.split_once(end)?.0)));
        }
    }
    targets.retain(|target| !target.contains("://"));
    targets
}

/// Returns the pages of the manual that a message, a comment or a unit names.
fn mentions(source: &str) -> Vec<&str> {
    let is_in_link = |character: char| character.is_ascii_alphanumeric() || "/-_.#".contains(character);
    let words = source.split(|character| !is_in_link(character)).map(|word| word.trim_end_matches('.'));
    words.filter(|word| word.starts_with("docs/") && word.contains(".md")).collect()
}

/// Returns the anchors that GitHub derives from the headings.
fn anchors(markdown: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in prose(markdown).filter(|line| line.starts_with('#')) {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        anchors.insert(
            title
                .chars()
                .filter(|character| character.is_alphanumeric() || "-_".contains(*character))
                .collect(),
        );
    }
    anchors
}

/// Returns `true` if the target of a link in `page` exists. Its path is relative to `directory`.
fn exists(target: &str, page: &Path, directory: &Path) -> bool {
    let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
    let file: PathBuf = if path.is_empty() { page.to_owned() } else { directory.join(path) };
    if anchor.is_empty() {
        file.exists()
    } else {
        fs::read_to_string(file).is_ok_and(|text| anchors(&text).contains(anchor))
    }
}

fn word_count(text: &str) -> usize {
    text.split_whitespace().count()
}

#[test]
fn every_link_has_a_target() {
    let project = Project::find().unwrap();
    let root = project.root();
    let mut broken = Vec::new();
    let mut count = 0;
    for (path, text) in text_files(root) {
        let page = root.join(&path);
        let (targets, directory) = if path.ends_with(".md") {
            (links(&text), page.parent().unwrap())
        } else {
            (mentions(&text), root)
        };
        count += targets.len();
        broken.extend(
            targets
                .into_iter()
                .filter(|target| !exists(target, &page, directory))
                .map(|target| format!("{path}: {target}")),
        );
    }
    assert!(count > 300, "only {count} links were found");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn manual_lists_every_page_and_stays_short() {
    let project = Project::find().unwrap();
    let docs = project.root().join("docs");
    let contents = fs::read_to_string(docs.join("README.md")).unwrap();
    let mut total_words = 0;
    for (path, text) in text_files(project.root()).iter().filter(|(path, _)| path.ends_with(".md")) {
        if let Some(page) = path.strip_prefix("docs/").filter(|page| *page != "README.md") {
            assert!(links(&contents).contains(&page), "the contents omit {path}");
        }
        if path == "README.md" {
            assert!(word_count(text) <= 700, "the README has {} words", word_count(text));
        }
        if path != "CHANGELOG.md" && !GENERATED.contains(&path.as_str()) {
            total_words += word_count(text);
        }
    }
    assert!(total_words <= 48_000, "the documentation has {total_words} words");
    let (guide, _) = contents.split_once("## Reference").unwrap();
    let guide_words: usize =
        links(guide).iter().map(|page| word_count(&fs::read_to_string(docs.join(page)).unwrap())).sum();
    assert!(guide_words <= 11_000, "the guide has {guide_words} words");
}
