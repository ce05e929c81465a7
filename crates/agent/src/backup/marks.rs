//! The field `backup` of a file's first and last lines, which names its cluster and shows that it is whole.

use rumormill_api::restores::{ClusterId, Lineage};
use rumormill_core::hash;
use serde::{Deserialize, Serialize};
use std::mem;

/// The value of that field. In a backup with one line, it has both parts. Later releases can add others.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Mark {
    /// On the first line: the IDs of the cluster. The list is empty if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster: Option<Vec<ClusterId>>,
    /// On the first line, unless the backup has all keys: the prefixes of those that it has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    prefixes: Vec<String>,
    /// On the last line: the number of lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lines: Option<u64>,
}

/// Adds the marks to the lines of a backup. It withholds the latest line, so an output without [`finish`](Self::finish) is never whole.
pub struct MarkWriter {
    /// The mark of the first line, until that has been passed on.
    first_mark: Mark,
    /// Empty before the first line.
    latest_line: String,
    line_count: u64,
}

/// The marks of a file, which can consist of several backups.
#[derive(Debug, Clone, Default)]
pub struct Marks {
    cluster: Vec<ClusterId>,
    /// The IDs that a restore of this file records. Those of a backup depend on its prefixes, so that the restore of a part does not count
    /// as that of the whole cluster.
    pub restored_ids: Vec<ClusterId>,
    first_count: u64,
    last_count: u64,
    declared_line_count: u64,
    line_count: u64,
}

/// The part that a backup lacks.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum MissingLines {
    #[error("the backup is cut off, because its last line is missing")]
    Last,
    #[error("the backup lacks its first line")]
    First,
    #[error("the backup has only {found} of its {declared} lines")]
    Others { found: u64, declared: u64 },
}

impl MarkWriter {
    /// `prefixes` are those of the keys that the backup covers.
    pub fn new(cluster: Vec<ClusterId>, prefixes: &[String]) -> Self {
        let prefixes = if prefixes == [""] { Vec::new() } else { prefixes.to_vec() };
        let first_mark = Mark { cluster: Some(cluster), prefixes, lines: None };
        Self { first_mark, latest_line: String::new(), line_count: 0 }
    }

    /// Takes whole lines, and returns the text to write.
    pub fn pass(&mut self, lines: &str) -> String {
        let mut text = String::with_capacity(lines.len());
        for line in lines.lines() {
            if self.line_count > 0 {
                push_line(&self.latest_line, &mem::take(&mut self.first_mark), &mut text);
            }
            line.clone_into(&mut self.latest_line);
            self.line_count += 1;
        }
        text
    }

    /// Returns the rest of the text.
    pub fn finish(self) -> String {
        let mut text = String::new();
        if self.line_count > 0 {
            push_line(
                &self.latest_line,
                &Mark { lines: Some(self.line_count), ..self.first_mark },
                &mut text,
            );
        }
        text
    }
}

fn push_line(line: &str, mark: &Mark, text: &mut String) {
    if *mark == Mark::default() {
        text.push_str(line);
    } else {
        // The field comes last, so that every line starts with its key.
        text.push_str(line.strip_suffix('}').expect("a line is an object"));
        text.push_str(",\"backup\":");
        text.push_str(&serde_json::to_string(mark).expect("a mark always encodes"));
        text.push('}');
    }
    text.push('\n');
}

impl Marks {
    pub(super) fn add_line(&mut self, mark: Mark) {
        self.line_count += 1;
        if let Some(cluster) = mark.cluster {
            let narrow = |ClusterId(id), prefix: &String| ClusterId(hash::part(prefix, &[id.into()]) as u32);
            self.restored_ids.extend(cluster.iter().map(|id| mark.prefixes.iter().fold(*id, narrow)));
            self.first_count += 1;
            self.cluster.extend(cluster);
        }
        if let Some(count) = mark.lines {
            self.last_count += 1;
            self.declared_line_count = self.declared_line_count.saturating_add(count);
        }
    }

    /// Returns `true` if the file names neither this cluster nor one from which its keys were restored.
    pub fn is_foreign_to(&self, lineage: &Lineage) -> bool {
        !self.cluster.is_empty()
            && !lineage.continues(&self.cluster)
            && !lineage.continues(&self.restored_ids)
    }

    /// Checks that the file has all lines that its marks declare. A file without marks, as from 0.8.0, passes.
    pub fn check(&self) -> Result<(), MissingLines> {
        if self.last_count < self.first_count {
            Err(MissingLines::Last)
        } else if self.first_count < self.last_count {
            Err(MissingLines::First)
        } else if self.line_count < self.declared_line_count {
            Err(MissingLines::Others { found: self.line_count, declared: self.declared_line_count })
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::Backup;

    fn write(keys: &[&str]) -> String {
        let mut writer = MarkWriter::new(vec![ClusterId(7)], &[]);
        let line = |key| format!("{{\"key\":\"{key}\",\"kind\":\"register\",\"value\":{{}}}}\n");
        let text: String = keys.iter().flat_map(|key| [writer.pass(&line(key)), writer.pass("")]).collect();
        text + &writer.finish()
    }

    fn marks(text: &str) -> Marks {
        Backup::parse(text, |_| unreachable!("the text has no chunk")).expect("well-formed lines").marks
    }

    #[test]
    fn format_is_stable() {
        assert_eq!(write(&[]), "");
        assert_eq!(
            write(&["a"]),
            concat!(r#"{"key":"a","kind":"register","value":{},"backup":{"cluster":[7],"lines":1}}"#, "\n")
        );
    }

    #[test]
    fn backup_of_a_prefix_does_not_count_as_full_next_to_a_full_one() {
        let mut writer = MarkWriter::new(vec![ClusterId(8)], &["b".to_owned()]);
        let part = writer.pass(r#"{"key":"b","kind":"register","value":1}"#) + &writer.finish();
        let restored_ids = marks(&(write(&["a"]) + &part)).restored_ids;
        assert_eq!(restored_ids, [ClusterId(7), marks(&part).restored_ids[0]]);
        assert!(!restored_ids.contains(&ClusterId(8)));
    }

    #[test]
    fn lines_can_be_reordered_and_joined_but_not_removed() {
        let text = write(&["a", "b", "c", "d"]);
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let other = write(&["e"]);
        for (selected, appended, expected) in [
            (&[0, 1, 2, 3][..], "", Ok(())),
            (&[3, 2, 1, 0], "", Ok(())),
            (&[0, 1, 2, 3], &other, Ok(())),
            (&[0], "", Err(MissingLines::Last)),
            (&[0, 1, 2], &other, Err(MissingLines::Last)),
            (&[1, 2, 3], "", Err(MissingLines::First)),
            (&[0, 2, 3], "", Err(MissingLines::Others { found: 3, declared: 4 })),
        ] {
            let text = selected.iter().map(|index| lines[*index]).collect::<String>() + appended;
            assert_eq!(marks(&text).check(), expected, "{text}");
        }
        assert_eq!(marks(&text).cluster, [ClusterId(7)]);
    }
}
