//! Checks the links and the length of the documentation.

use crate::project::Project;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const README_WORDS_MAX: usize = 900;
const GUIDE_WORDS_MAX: usize = 13_000;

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
    let text = fs::read_to_string(&file).unwrap_or_default();
    if anchor.is_empty() { file.exists() } else { anchors(&text).contains(anchor) }
}

/// Counts the words of prose, including headings and table cells. Code blocks, images and markup do not count.
fn word_count(markdown: &str) -> usize {
    prose(markdown)
        .filter(|line| !line.starts_with("![") && !line.starts_with("<img "))
        .flat_map(str::split_whitespace)
        .filter(|word| word.chars().any(char::is_alphanumeric))
        .count()
}

#[test]
fn only_prose_counts_as_words() {
    assert_eq!(word_count("# A title\n\n- See [the guide](guide.md).\n"), 5);
    assert_eq!(word_count("Before\n```sh\nrumormill run\n```\nafter\n"), 2);
    assert_eq!(word_count("| One | Two |\n|---|---|\n"), 2);
    assert_eq!(word_count("![A picture](a.png)\n<img src=\"a.png\" alt=\"A picture\">\n"), 0);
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
    for (path, text) in text_files(project.root()).iter().filter(|(path, _)| path.ends_with(".md")) {
        if let Some(page) = path.strip_prefix("docs/").filter(|page| *page != "README.md") {
            assert!(page.contains('/'), "{path} belongs in one of the manual's directories");
            assert!(links(&contents).contains(&page), "the contents omit {path}");
        }
        if path == "README.md" {
            assert!(word_count(text) <= README_WORDS_MAX, "the README has {} words", word_count(text));
        }
    }
    let (guide, _) = contents.split_once("## Reference").unwrap();
    let guide_words: usize =
        links(guide).iter().map(|page| word_count(&fs::read_to_string(docs.join(page)).unwrap())).sum();
    assert!(guide_words <= GUIDE_WORDS_MAX, "the guide has {guide_words} words");
}

/// Interactive zsh passes `#` and the words after it to the command.
#[test]
fn shell_commands_have_no_trailing_comments() {
    let project = Project::find().unwrap();
    for (path, text) in text_files(project.root()).iter().filter(|(path, _)| path.ends_with(".md")) {
        let blocks = text.split("```").filter_map(|block| block.strip_prefix("sh\n"));
        // A here-document is the content of a file.
        for line in blocks.filter(|block| !block.contains("<<")).flat_map(str::lines) {
            assert!(!line.trim_start().contains(" # "), "{path}: move the comment into the text: {line}");
        }
    }
}

#[test]
fn guide_to_own_state_quotes_compiled_code() {
    let project = Project::find().unwrap();
    let read = |path: &str| fs::read_to_string(project.root().join(path)).unwrap();
    let code = |text: &str| text.replace("///", "").split_whitespace().collect::<String>();
    let sources = ["examples/bloom/filter.rs", "examples/bloom/main.rs", "src/replica/builder.rs"];
    let compiled: String = sources.map(|source| code(&read(&format!("crates/replica/{source}")))).concat();
    let page = read("docs/embed/own-state.md");
    let blocks: Vec<&str> = page.split("```").filter_map(|block| block.strip_prefix("rust\n")).collect();
    assert!(!blocks.is_empty());
    for part in blocks.iter().flat_map(|block| block.split("\n\n")) {
        assert!(compiled.contains(&code(part)), "this code of the guide is not compiled:\n{part}");
    }
}
