//! `--print-config`: prints every key with its value and origin, either as an equivalent YAML configuration
//! or as JSON.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use unicode_width::UnicodeWidthStr;

/// The value, if any, and the origin of every key.
pub(crate) type Origins = BTreeMap<String, (Option<Value>, String)>;

/// Formats the configuration as YAML, with the origins as comments.
pub(crate) fn as_yaml(origins: &Origins) -> String {
    let line = |(key, (value, _)): (&String, &(Option<Value>, String))| match value {
        // JSON values are valid YAML.
        Some(value) => format!("{key}: {value}"),
        None => format!("# {key}:"),
    };
    let lines: Vec<String> = origins.iter().map(line).collect();
    let width = lines.iter().map(|line| line.width()).max().unwrap_or(0).min(60);
    let origins = origins.values().map(|(_, origin)| origin);
    let annotate = |(line, origin): (&String, &String)| {
        let padding = " ".repeat(width.saturating_sub(line.width()));
        format!("{line}{padding}  # {origin}\n")
    };
    lines.iter().zip(origins).map(annotate).collect()
}

/// Returns a JSON object that maps each key to its value and origin.
pub(crate) fn as_json(origins: &Origins) -> Value {
    origins
        .iter()
        .map(|(key, (value, origin))| (key.clone(), json!({ "value": value, "origin": origin })))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_align_after_wide_characters() {
        let setting = |key: &str, value| (key.to_owned(), (Some(json!(value)), "default".to_owned()));
        let origins = Origins::from([setting("a", "日本"), setting("b", "x")]);
        assert_eq!(as_yaml(&origins), "a: \"日本\"  # default\nb: \"x\"     # default\n");
    }
}
