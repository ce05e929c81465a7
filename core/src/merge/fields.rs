//! Finds the fields of a JSON value that a type drops when it decodes and encodes that value.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use serde_json::Value;

/// The path of a field, and a string in it.
type Content<'a> = (String, Option<&'a str>);

/// Returns the path of a field or a string that `stored` has, and that `kept` lacks. A string is lost if an enum reads an unknown
/// variant as its fallback.
///
/// Paths omit the positions in arrays, because a type such as a hash set reorders its elements.
pub(super) fn find_dropped_field(stored: &Value, kept: &Value) -> Option<String> {
    let mut stored_contents = BTreeSet::new();
    let mut kept_contents = BTreeSet::new();
    collect_contents(stored, "", &mut stored_contents);
    collect_contents(kept, "", &mut kept_contents);
    stored_contents.difference(&kept_contents).next().map(|(path, _)| path.clone())
}

fn collect_contents<'a>(value: &'a Value, path: &str, contents: &mut BTreeSet<Content<'a>>) {
    match value {
        Value::Array(elements) => {
            for element in elements {
                collect_contents(element, path, contents);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields.iter().filter(|(_, field)| has_data(field)) {
                let field_path = format!("{path}/{name}");
                collect_contents(field, &field_path, contents);
                contents.insert((field_path, None));
            }
        }
        Value::String(text) => {
            contents.insert((path.into(), Some(text)));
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
