//! Compares two values line by line.

use similar::algorithms::{Capture, Replace, myers};
use similar::{DiffOp, DiffTag, group_diff_ops};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Edit {
    Kept,
    Removed,
    Added,
}

/// Changed lines, and the unchanged lines around them.
#[derive(Debug)]
pub struct Hunk<'a> {
    /// Whether unchanged lines are omitted before this hunk.
    pub has_gap_before: bool,
    pub lines: Vec<(Edit, &'a str)>,
    /// Whether unchanged lines are omitted after this hunk.
    pub has_gap_after: bool,
}

/// Returns the lines of both texts in order, each with its edit. `None` means a missing value.
pub fn lines<'a>(old: Option<&'a str>, new: Option<&'a str>) -> Vec<(Edit, &'a str)> {
    let old = split_lines(old);
    let new = split_lines(new);
    mark_lines(&find_changes(&old, &new), &old, &new)
}

/// Like [`lines`], but keeps only `context_lines` unchanged lines before and after each change.
pub fn hunks<'a>(old: Option<&'a str>, new: Option<&'a str>, context_lines: usize) -> Vec<Hunk<'a>> {
    let old = split_lines(old);
    let new = split_lines(new);
    let groups = group_diff_ops(find_changes(&old, &new), context_lines);
    let hunk = |changes: &Vec<DiffOp>| Hunk {
        has_gap_before: changes.first().is_some_and(|first| first.old_range().start > 0),
        lines: mark_lines(changes, &old, &new),
        has_gap_after: changes.last().is_some_and(|last| last.old_range().end < old.len()),
    };
    groups.iter().map(hunk).collect()
}

fn split_lines(text: Option<&str>) -> Vec<&str> {
    text.iter().flat_map(|text| text.split('\n')).collect()
}

/// The search is bounded as in git, so the changes of a large and very different text may not be minimal.
fn find_changes(old: &[&str], new: &[&str]) -> Vec<DiffOp> {
    // The library's simpler functions would compile all of its algorithms into the dashboard.
    let mut changes = Replace::new(Capture::new());
    let Ok(()) = myers::diff(&mut changes, old, 0..old.len(), new, 0..new.len());
    changes.into_inner().into_ops()
}

fn mark_lines<'a>(changes: &[DiffOp], old: &[&'a str], new: &[&'a str]) -> Vec<(Edit, &'a str)> {
    let mut lines = Vec::new();
    let mut push = |edit, texts: &[&'a str]| lines.extend(texts.iter().map(|text| (edit, *text)));
    for change in changes {
        if change.tag() == DiffTag::Equal {
            push(Edit::Kept, &old[change.old_range()]);
        } else {
            push(Edit::Removed, &old[change.old_range()]);
            push(Edit::Added, &new[change.new_range()]);
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(old: Option<&str>, new: Option<&str>) -> String {
        lines(old, new)
            .into_iter()
            .map(|(edit, line)| format!("{}{line}", [' ', '-', '+'][edit as usize]))
            .collect()
    }

    #[test]
    fn only_changed_lines_are_marked() {
        assert_eq!(marked(Some("a\nb\nc\nd\ne"), Some("a\nx\nc\ne\nf")), " a-b+x c-d e+f");
        assert_eq!(marked(Some("a\na"), Some("a")), " a-a");
        assert_eq!([marked(None, Some("")), marked(Some("a"), None)], ["+", "-a"]);
    }

    #[test]
    fn longest_value_is_compared_with_its_reverse() {
        // Each line occurs in both texts, so only the bound on the search avoids a quadratic cost.
        let mut numbers: Vec<_> = (0..16_000).map(|number| format!("{:x}", number % 4_096)).collect();
        let old = numbers.join("\n");
        numbers.reverse();
        let new = numbers.join("\n");
        let diff = lines(Some(&old), Some(&new));
        assert_eq!(diff.iter().filter(|(edit, _)| *edit != Edit::Removed).count(), numbers.len());
    }

    #[test]
    fn large_diff_still_reproduces_both_texts() {
        let [old, new] = [3, 7].map(|step| {
            (0..5_000).map(|line| (line * step + step).to_string()).collect::<Vec<_>>().join("\n")
        });
        let diff = lines(Some(&old), Some(&new));
        let without = |edit| {
            diff.iter()
                .filter(|(other, _)| *other != edit)
                .map(|(_, line)| *line)
                .collect::<Vec<_>>()
                .join("\n")
        };
        assert_eq!((without(Edit::Added), without(Edit::Removed)), (old.clone(), new.clone()));
    }
}
