//! Compares the output of commands with the `text` block that follows them in the guide.
//!
//! In such a block, `…` matches any text within a line. On a line of its own, it matches any number of lines. The
//! widths of columns are ignored, and so are the values of timestamps, hashes and ages.

use crate::LIMIT;
use std::thread::sleep;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A block of commands of the guide, and the output that the guide shows for it.
pub(crate) struct Example {
    /// The commands. Their stderr is redirected to stdout, because a terminal shows both.
    pub(crate) script: String,
    expected: &'static str,
}

impl Example {
    /// Returns the first `sh` block of `page` that contains `part`. Panics unless the next block is its output.
    #[track_caller]
    pub(crate) fn find(page: &'static str, part: &str) -> Self {
        let mut blocks = page.split("```").skip(1).step_by(2);
        let commands = blocks.find_map(|block| block.strip_prefix("sh\n").filter(|code| code.contains(part)));
        let commands = commands.expect("the page has that command");
        let expected = blocks.next().and_then(|block| block.strip_prefix("text\n"));
        Self {
            script: format!("exec 2>&1\n{commands}"),
            expected: expected.expect("the page shows its output"),
        }
    }

    /// Passes the script to `run`, and asserts that the result matches the guide.
    #[track_caller]
    pub(crate) fn check(&self, run: impl FnOnce(&str) -> String) {
        self.assert_output(&run(&self.script));
    }

    /// Like [`Self::check`], but repeats the script until the output matches, and ignores its exit status.
    #[track_caller]
    pub(crate) fn check_eventually(&self, run: impl Fn(&str) -> String) {
        let script = format!("({}) || true", self.script);
        let deadline = Instant::now() + LIMIT;
        let mut output = run(&script);
        while !output_matches(&output, self.expected) && Instant::now() < deadline {
            sleep(POLL_INTERVAL);
            output = run(&script);
        }
        self.assert_output(&output);
    }

    #[track_caller]
    pub(crate) fn assert_output(&self, output: &str) {
        let Self { script, expected } = self;
        assert!(output_matches(output, expected), "{script}\nprinted:\n{output}\nexpected:\n{expected}");
    }
}

/// Returns `true` if `output` matches a `text` block of the guide.
pub(crate) fn output_matches(output: &str, expected: &str) -> bool {
    let lines: Vec<_> = output.lines().map(normalize).collect();
    let patterns: Vec<_> = expected.lines().map(normalize).collect();
    lines_match(&lines, &patterns)
}

fn lines_match(lines: &[String], patterns: &[String]) -> bool {
    let Some((pattern, remaining_patterns)) = patterns.split_first() else {
        return lines.is_empty();
    };
    if pattern == "…" {
        return (0..=lines.len()).any(|start| lines_match(&lines[start..], remaining_patterns));
    }
    let Some((line, remaining_lines)) = lines.split_first() else {
        return false;
    };
    line_matches(line, pattern) && lines_match(remaining_lines, remaining_patterns)
}

/// Returns `true` if `line` equals `pattern`, in which `…` matches any text.
fn line_matches(line: &str, pattern: &str) -> bool {
    let Some((literal, remaining_pattern)) = pattern.split_once('…') else {
        return line == pattern;
    };
    let Some(rest) = line.strip_prefix(literal) else {
        return false;
    };
    (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|tail| line_matches(tail, remaining_pattern))
}

/// Separates the words of a line by single spaces, and replaces the values that differ between runs.
fn normalize(line: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    for word in line.split_whitespace() {
        if word == "ago"
            && let [.., number, unit] = words.as_mut_slice()
            && number.parse::<u64>().is_ok()
        {
            *number = "<number>".to_owned();
            *unit = "<unit>".to_owned();
        }
        words.push(mask(word));
    }
    words.join(" ")
}

/// Replaces a timestamp, a revision or a version with a placeholder.
fn mask(word: &str) -> String {
    let value = word.trim_end_matches([',', ';']);
    let shape = value.replace(|character: char| character.is_ascii_digit(), "0");
    if matches!(shape.as_str(), "0000-00-00T00:00:00Z" | "0000-00-00T00:00:00.000000Z") {
        word.replace(value, "<time>")
    } else if matches!(value.len(), 12 | 16) && value.chars().all(|character| character.is_ascii_hexdigit()) {
        word.replace(value, "<hash>")
    } else {
        word.to_owned()
    }
}

pub(crate) fn comparison_ignores_only_what_varies() {
    for (output, expected, is_match) in [
        ("a   b", "a b", true),
        ("a b", "a c", false),
        ("a\nb", "a", false),
        ("a", "a\nb", false),
        ("a b\nc", "a …", false),
        ("a\nb\nc\nd", "a\n…\nd", true),
        ("a\nd", "a\n…\nd", true),
        ("a\nb", "a\n…\nd", false),
        ("up 2 min ago", "up 5 s ago", true),
        ("2 keys", "5 keys", false),
        ("06c74fe456a8;", "a24d0bca2d43;", true),
        ("unknown", "a24d0bca2d43", false),
        ("2027-01-02T15:14:10.927686Z", "2026-03-04T01:02:03.000001Z", true),
    ] {
        assert_eq!(output_matches(output, expected), is_match, "{output:?} and {expected:?}");
    }
}
