//! `--print-config`: prints every key with its value and origin, either as an equivalent YAML configuration
//! or as JSON.

use serde_json::{Value, json};
use std::collections::BTreeMap;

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
    let width = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0).min(60);
    let origins = origins.values().map(|(_, origin)| origin);
    lines.iter().zip(origins).map(|(line, origin)| format!("{line:width$}  # {origin}\n")).collect()
}

/// Returns a JSON object that maps each key to its value and origin.
pub(crate) fn as_json(origins: &Origins) -> Value {
    origins
        .iter()
        .map(|(key, (value, origin))| (key.clone(), json!({ "value": value, "origin": origin })))
        .collect()
}
