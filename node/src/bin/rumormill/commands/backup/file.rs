//! Parses and validates a backup file.

use crate::support::input::describe_json_error;
use rumormill_agent::backup::{BackupLine, array_elements, counter_value};
use rumormill_api::exact::Json;
use rumormill_core::Kind;
use rumormill_core::store::{self, Key};
use rumormill_node::write::OWN_PREFIX;

/// Maximum number of errors reported for an invalid file.
const ERRORS_MAX: usize = 10;

/// Parses a backup. Accepts JSON Lines, pretty-printed objects, or a single array.
pub(super) fn parse_backup(text: &str) -> Result<Vec<BackupLine>, String> {
    let mut lines = Vec::new();
    let mut errors = Vec::new();
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Json>();
    let mut number = 1;
    let mut counted = 0;
    loop {
        let begun = text.len() - text[values.byte_offset()..].trim_start().len();
        number += text[counted..begun].matches('\n').count();
        counted = begun;
        let keys = match values.next() {
            None => break,
            Some(Ok(value)) => array_elements(&value).unwrap_or_else(|| vec![value]),
            Some(Err(error)) => {
                errors.push(format!("the entry at line {number} is not valid JSON ({error})"));
                break;
            }
        };
        for key in keys {
            match serde_json::from_str::<BackupLine>(key.0.get())
                .map_err(|error| describe_json_error(&error))
                .and_then(validate_line)
            {
                Ok(line) => lines.push(line),
                Err(why) => errors.push(format!("line {number} is not a valid backup entry: {why}")),
            }
        }
    }
    let more = errors.len().saturating_sub(ERRORS_MAX);
    errors.truncate(ERRORS_MAX);
    match errors.is_empty() {
        true => Ok(lines),
        false if more == 0 => Err(errors.join("; ")),
        false => Err(format!("{}; and {more} more", errors.join("; "))),
    }
}

/// Validates an entry and normalises its value, so that it compares equal to the node's encoding.
fn validate_line(mut line: BackupLine) -> Result<BackupLine, String> {
    Key::new(&line.key).map_err(|error| error.to_string())?;
    // The restore verifies a chunk by its hash, and the node validates a leaf.
    if line.chunk_hash().is_some() || line.leaf_record().is_some() {
        return Ok(line);
    }
    if line.key.starts_with(OWN_PREFIX) && line.revoked_token().is_none() {
        return Err(format!("'{}' is a reserved key", line.key));
    }
    let value = match serde_json::from_str::<Vec<u8>>(line.value.0.get()) {
        _ if !line.binary => store::Value::raw(&line.value.0),
        Ok(bytes) if line.kind == Kind::Register => store::Value::bytes(&bytes),
        _ => return Err(format!("'{}' is binary, so it must be a register with a list of bytes", line.key)),
    };
    let value = value.map_err(|error| format!("'{}': {error}", line.key))?;
    line.value = Json(value.to_raw());
    let expected = match (line.kind, &line.value) {
        (Kind::Counter, value) if counter_value(value).is_none() => "a whole number",
        (Kind::Set, value) if array_elements(value).is_none() => "a list",
        (Kind::MultiValue, value) if array_elements(value).is_none_or(|values| values.is_empty()) => {
            "a list of at least one value"
        }
        _ => return Ok(line),
    };
    Err(format!("'{}' is a {}, so its value must be {expected}", line.key, line.kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_is_parsed_in_any_json_layout() {
        let value: Json = serde_json::from_str("1").expect("JSON");
        let line = |key: &str| BackupLine {
            key: key.into(),
            kind: Kind::Register,
            value: value.clone(),
            expires_us: None,
            binary: false,
        };
        let expected = vec![line("a"), line("b")];
        for text in [
            "{\"key\":\"a\",\"kind\":\"register\",\"value\":1}\n\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}\n\n",
            "{\n  \"key\": \"a\",\n  \"kind\": \"register\",\n  \"value\": 1\n}\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}",
            "[{\"key\":\"a\",\"kind\":\"register\",\"value\":1}, {\"key\":\"b\",\"kind\":\"register\",\"value\":1}]",
        ] {
            assert_eq!(parse_backup(text), Ok(expected.clone()), "{text}");
        }
        assert_eq!(parse_backup("\n"), Ok(Vec::new()));
    }

    #[test]
    fn invalid_entry_is_reported_with_its_line() {
        for (text, expected) in [
            (
                "\n{\"key\":\"a\",\"kind\":\"counter\",\"value\":1.5}",
                "line 2 is not a valid backup entry: 'a' is a counter, so",
            ),
            ("{\"key\":\"a\",\"kind\":\"set\",\"value\":1}", "must be a list"),
            (r#"{"key":"a","kind":"register","value":[256],"binary":true}"#, "a list of bytes"),
            (r#"{"key":"a","kind":"set","value":[1],"binary":true}"#, "must be a register"),
            ("{\"key\":\"a\",\"kind\":\"multi-value\",\"value\":[]}", "at least one value"),
            ("{\"key\":\"a\",\"kind\":\"register\"}", "missing field `value`"),
            ("{\"key\":\"\",\"kind\":\"register\",\"value\":1}", "line 1"),
            ("{\"key\":\"rumormill:x\",\"kind\":\"register\",\"value\":1}", "a reserved key"),
            ("{}\n{}\n{}", "line 1 is not a valid backup entry: missing field `key`; line 2"),
            ("{\"key\":\"a\",\n\"kind\"", "the entry at line 1 is not valid JSON"),
        ] {
            let error = parse_backup(text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
