//! Arranges keys in a tree of prefixes that end in `/`.

use rumormill_api::exact::EntryView;

/// One visible line of the tree.
#[derive(Debug, Clone, PartialEq)]
pub struct Line<'a> {
    /// The prefix, or the key.
    pub path: &'a str,
    /// The part of `path` after its parent prefix.
    pub name: &'a str,
    pub depth: usize,
    pub item: Item<'a>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Item<'a> {
    /// A prefix, and the number of entries below it.
    Prefix {
        count: usize,
        is_open: bool,
    },
    Entry(&'a EntryView),
}

/// Returns the visible lines for `entries`, which must be sorted by key. `is_open` tells whether a prefix is
/// expanded.
pub fn lines<'a>(
    entries: impl Iterator<Item = &'a EntryView>,
    is_open: &dyn Fn(&str) -> bool,
) -> Vec<Line<'a>> {
    let mut lines: Vec<Line<'a>> = Vec::new();
    // The indexes in `lines` of the visible prefixes of the previous entry, outermost first.
    let mut parents: Vec<usize> = Vec::new();
    for entry in entries {
        let key = entry.key.as_str();
        parents.retain(|at| key.starts_with(lines[*at].path));
        loop {
            let parent = parents.last().map(|at| &lines[*at]);
            if parent.is_some_and(|parent| matches!(parent.item, Item::Prefix { is_open: false, .. })) {
                break;
            }
            let start = parent.map_or(0, |parent| parent.path.len());
            let depth = parents.len();
            let Some(length) = key[start..].find('/') else {
                // A key that ends in a slash is listed below the prefix of the same name.
                let name = if start == key.len() { key } else { &key[start..] };
                lines.push(Line { path: key, name, depth, item: Item::Entry(entry) });
                break;
            };
            let path = &key[..=start + length];
            parents.push(lines.len());
            lines.push(Line {
                path,
                name: &path[start..],
                depth,
                item: Item::Prefix { count: 0, is_open: is_open(path) },
            });
        }
        for at in &parents {
            if let Item::Prefix { count, .. } = &mut lines[*at].item {
                *count += 1;
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::entry;

    #[test]
    fn closed_prefixes_hide_and_count_their_keys() {
        let entries =
            ["app", "app/", "app/db/host", "app/db/port", "app/name", "b//c", "top"].map(|key| entry(key, 0));
        let describe = |line: &Line<'_>| match line.item {
            Item::Prefix { count, .. } => format!("{} {} ({count})", line.depth, line.name),
            Item::Entry(_) => format!("{} {}", line.depth, line.name),
        };
        let tree: Vec<_> =
            lines(entries.iter(), &|prefix| prefix != "app/db/").iter().map(describe).collect();
        let expected =
            ["0 app", "0 app/ (4)", "1 app/", "1 db/ (2)", "1 name", "0 b/ (1)", "1 / (1)", "2 c", "0 top"];
        assert_eq!(tree, expected);
    }
}
