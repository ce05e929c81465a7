//! Shows how a rollout changes a value.

use crate::support::connect::{plain_text, preview_value};
use rumormill_api::diff::{Edit, hunks};
use rumormill_api::exact::Json;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Number of unchanged lines before and after each change, as in `diff -u`.
const CONTEXT_LINES: usize = 3;

/// The line that replaces omitted lines.
const GAP: &str = "...\n";

/// Returns the text of a string, the size and hash of a binary value, or one line for each field of other JSON.
pub(super) fn comparable_text(value: &Json, is_binary: bool) -> String {
    let json = value.0.get();
    if is_binary {
        return format!("{} with hash {:016x}", preview_value(value, true), xxh3_64(json.as_bytes()));
    }
    if json.starts_with('"') {
        return plain_text(value);
    }
    let mut lines = Vec::new();
    append_field_lines(value, "", &mut lines);
    lines.join("\n")
}

/// Appends lines such as `.limits.max = 5`. Values stay raw JSON, so numbers keep every digit.
fn append_field_lines(value: &Json, path: &str, lines: &mut Vec<String>) {
    let json = value.0.get();
    let fields: BTreeMap<String, Json> = serde_json::from_str(json).unwrap_or_default();
    let elements: Vec<Json> = serde_json::from_str(json).unwrap_or_default();
    if fields.is_empty() && elements.is_empty() {
        let path = if path.is_empty() { "." } else { path };
        lines.push(format!("{path} = {json}"));
    }
    for (name, field) in &fields {
        let is_word = name.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-');
        let path = if is_word { format!("{path}.{name}") } else { format!("{path}.{name:?}") };
        append_field_lines(field, &path, lines);
    }
    for (index, element) in elements.iter().enumerate() {
        append_field_lines(element, &format!("{path}[{index}]"), lines);
    }
}

/// Returns the changed lines with their context.
pub(super) fn format_changed_lines(old: Option<&str>, new: &str) -> String {
    if old == Some(new) {
        return "(no difference)".to_owned();
    }
    let mut text = String::new();
    for (index, hunk) in hunks(old, Some(new), CONTEXT_LINES).into_iter().enumerate() {
        if index == 0 && hunk.has_gap_before {
            text += GAP;
        }
        for (edit, line) in hunk.lines {
            let sign = match edit {
                Edit::Kept => ' ',
                Edit::Removed => '-',
                Edit::Added => '+',
            };
            text += &format!("{sign} {line}\n");
        }
        if hunk.has_gap_after {
            text += GAP;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_unchanged_lines_are_omitted() {
        assert_eq!(
            format_changed_lines(Some("1\n2\n3\n4\n5\nold"), "1\n2\n3\n4\n5\nnew"),
            "...\n  3\n  4\n  5\n- old\n+ new\n"
        );
        assert_eq!(
            format_changed_lines(
                Some("a\n1\n2\n3\n4\n5\n6\n7\nb\n1\n2\n3\n4"),
                "1\n2\n3\n4\n5\n6\n7\n1\n2\n3\n4"
            ),
            "- a\n  1\n  2\n  3\n...\n  5\n  6\n  7\n- b\n  1\n  2\n  3\n...\n"
        );
    }

    #[test]
    fn json_has_one_line_for_each_field() {
        let value = serde_json::from_str(r#"{"a": [0.10000000000000000001, {}], "b.c": "x"}"#).expect("JSON");
        assert_eq!(
            comparable_text(&value, false),
            ".a[0] = 0.10000000000000000001\n.a[1] = {}\n.\"b.c\" = \"x\""
        );
    }
}
