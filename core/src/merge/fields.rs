//! Finds the fields of a JSON value that a type drops when it decodes and encodes that value.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use serde_json::Value;

/// Returns the path of a field that contains data in `stored`, and that `kept` lacks.
///
/// Paths omit the positions in arrays, because a type such as a hash set reorders its elements.
pub(super) fn find_dropped_field(stored: &Value, kept: &Value) -> Option<String> {
    let mut stored_paths = BTreeSet::new();
    let mut kept_paths = BTreeSet::new();
    collect_paths(stored, "", &mut stored_paths);
    collect_paths(kept, "", &mut kept_paths);
    stored_paths.difference(&kept_paths).next().cloned()
}

fn collect_paths(value: &Value, path: &str, paths: &mut BTreeSet<String>) {
    match value {
        Value::Array(elements) => {
            for element in elements {
                collect_paths(element, path, paths);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields.iter().filter(|(_, field)| has_data(field)) {
                let field_path = format!("{path}/{name}");
                collect_paths(field, &field_path, paths);
                paths.insert(field_path);
            }
        }
        _ => {}
    }
}

fn has_data(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Array(elements) => !elements.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => true,
    }
}
