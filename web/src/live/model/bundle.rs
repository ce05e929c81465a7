//! Recognises the values that `rumormill deploy` writes, and reads the node's diffs of their files.

use rumormill_api::diff::Edit;
use rumormill_api::exact::Json;
use serde::Deserialize;

/// The formats of plain bundles, of those with marks, and of those with chunks.
const FORMATS: [&str; 3] = ["1", "2", "3"];

/// The fields of a bundle that the dashboard uses.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Bundle {
    pub revision: String,
    /// The compressed files in Base64, or the hash of their manifest. Only the node unpacks them.
    pub archive: String,
}

impl Bundle {
    /// Returns `None` if the value is not a bundle of a known format.
    pub fn parse(value: &Json) -> Option<Self> {
        let text = value.0.get();
        // `deploy` writes the format first. Other writes, such as a copy with `set`, sort the fields.
        let has_format = |format: &str| {
            let sorted_fields = format!(r#"","bundle":{format},"created_us":"#);
            let is_sorted_bundle = text.starts_with(r#"{"archive":"#) && text.contains(&sorted_fields);
            is_sorted_bundle || text.starts_with(&format!(r#"{{"bundle":{format},"#))
        };
        if !(text.starts_with('{') && FORMATS.into_iter().any(has_format)) {
            return None;
        }
        serde_json::from_str(text).ok()
    }
}

/// Returns the lines of one file's unified diff, without the headers that repeat its path. Other headers have no edit.
pub fn diff_lines(diff: &str) -> Vec<(Option<Edit>, &str)> {
    let mut lines = Vec::new();
    let mut is_in_hunk = false;
    for line in diff.split_terminator('\n') {
        is_in_hunk |= line.starts_with("@@");
        if !is_in_hunk && ["diff ", "--- ", "+++ "].iter().any(|header| line.starts_with(header)) {
            continue;
        }
        lines.push(match line.split_at_checked(1) {
            Some(("+", text)) => (Some(Edit::Added), text),
            Some(("-", text)) => (Some(Edit::Removed), text),
            Some((" ", text)) => (Some(Edit::Kept), text),
            _ => (None, line),
        });
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::model::values::{summary_text, value_from};

    #[test]
    fn only_a_bundle_is_summarised_by_its_revision() {
        let bundle = r#"{"bundle":1,"revision":"v1","created_us":1,"archive":"H4sI"}"#;
        assert_eq!(summary_text("k", &value_from(bundle)), "Bundle v1");
        let unsorted = |text: &str| serde_json::from_str::<Json>(text).unwrap();
        assert_eq!(summary_text("k", &unsorted(bundle)), "Bundle v1");
        for format in [":2,", ":3,"] {
            let bundle = bundle.replacen(":1,", format, 1);
            assert_eq!(summary_text("k", &value_from(&bundle)), "Bundle v1");
            assert_eq!(summary_text("k", &unsorted(&bundle)), "Bundle v1");
        }
        let as_string = serde_json::to_string(bundle).unwrap();
        for other in [as_string, bundle.replace(":1,", ":12,"), bundle.replace("archive", "items")] {
            assert_eq!(summary_text("k", &unsorted(&other)), other);
            assert_eq!(Bundle::parse(&value_from(&other)), None);
        }
    }

    #[test]
    fn content_that_resembles_a_header_is_kept() {
        let diff =
            "diff --git a/x b/x\nnew mode 100755\n--- a/x\n+++ b/x\n@@ -1,2 +1,2 @@\n é\n--- old\n+++ new\n";
        let expected = [
            (None, "new mode 100755"),
            (None, "@@ -1,2 +1,2 @@"),
            (Some(Edit::Kept), "é"),
            (Some(Edit::Removed), "-- old"),
            (Some(Edit::Added), "++ new"),
        ];
        assert_eq!(diff_lines(diff), expected);
    }
}
