//! Formats the changed lines of a text in the unified format.

use similar::algorithms::{Capture, Compact, Replace, myers};
use similar::{DiffOp, DiffTag, group_diff_ops};
use std::ops::Range;
use std::time::Instant;

/// Number of unchanged lines around each change, as in `git diff`.
const CONTEXT_LINES: usize = 3;

/// Returns the hunks that turn `old` into `new`. If the search reaches `deadline`, they are correct but may not be minimal.
pub(super) fn format_hunks(old: &str, new: &str, deadline: Instant) -> String {
    let old: Vec<&str> = split_lines(old).collect();
    let new: Vec<&str> = split_lines(new).collect();
    let mut text = String::new();
    for hunk in group_diff_ops(find_changes(&old, &new, deadline), CONTEXT_LINES) {
        let (Some(first), Some(last)) = (hunk.first(), hunk.last()) else { continue };
        let old_range = format_range(first.old_range().start..last.old_range().end);
        let new_range = format_range(first.new_range().start..last.new_range().end);
        text += &format!("@@ -{old_range} +{new_range} @@\n");
        for change in hunk {
            if change.tag() == DiffTag::Equal {
                push_lines(&mut text, ' ', &old[change.old_range()]);
            } else {
                push_lines(&mut text, '-', &old[change.old_range()]);
                push_lines(&mut text, '+', &new[change.new_range()]);
            }
        }
    }
    text
}

/// Returns the lines with their endings. A single carriage return ends a line too, because a terminal would otherwise print the
/// rest of the line over its sign.
pub(super) fn split_lines(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let length = match text.find(['\r', '\n']) {
            Some(at) if text[at..].starts_with("\r\n") => at + 2,
            Some(at) => at + 1,
            None if text.is_empty() => return None,
            None => text.len(),
        };
        let (line, rest) = text.split_at(length);
        text = rest;
        Some(line)
    })
}

fn find_changes(old: &[&str], new: &[&str], deadline: Instant) -> Vec<DiffOp> {
    // The library's simpler functions would compile all of its algorithms.
    let mut changes = Compact::new(Replace::new(Capture::new()), old, new);
    let Ok(()) = myers::diff_deadline(&mut changes, old, 0..old.len(), new, 0..new.len(), Some(deadline));
    changes.into_inner().into_inner().into_ops()
}

fn format_range(lines: Range<usize>) -> String {
    match lines.len() {
        0 => format!("{},0", lines.start),
        1 => (lines.start + 1).to_string(),
        count => format!("{},{count}", lines.start + 1),
    }
}

fn push_lines(text: &mut String, sign: char, lines: &[&str]) {
    for line in lines {
        text.push(sign);
        text.push_str(line);
        if !line.ends_with(['\r', '\n']) {
            text.push_str("\n\\ No newline at end of file\n");
        }
    }
}
