//! Shows how a rollout changes a value.

use crate::support::connect::{plain_text, preview_value};
use rumormill_api::diff::{Edit, lines};
use rumormill_api::exact::Json;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Number of unchanged lines before and after each change, as in `diff -u`.
const CONTEXT_LINES: usize = 3;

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
    let lines = lines(old, Some(new));
    let mut text = String::new();
    let mut is_in_gap = false;
    for (index, (edit, line)) in lines.iter().enumerate() {
        let nearby = &lines[index.saturating_sub(CONTEXT_LINES)..lines.len().min(index + CONTEXT_LINES + 1)];
        let is_omitted = nearby.iter().all(|(edit, _)| *edit == Edit::Kept);
        let sign = match edit {
            Edit::Kept => ' ',
            Edit::Removed => '-',
            Edit::Added => '+',
        };
        if !is_omitted {
            text += &format!("{sign} {line}\n");
        } else if !is_in_gap {
            text += "...\n";
        }
        is_in_gap = is_omitted;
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
