//! Converts values to and from the text that users type and read. Values stay in the JSON text form that the
//! node sent and are never converted to floating point, so numbers keep every digit.

use crate::live::model::bundle::Bundle;
use rumormill_api::exact::Json;
use serde_json::{Value, value::RawValue};

/// Maximum length of JSON that is displayed on one line, in bytes.
const UNINDENTED_BYTES_MAX: usize = 60;

/// Parses user input as JSON, or as a plain string if it is not valid JSON. The result is normalised in the
/// same form as on a node.
pub fn value_from(typed: &str) -> Json {
    match RawValue::from_string(typed.to_owned()) {
        // If the JSON is not a valid store value, send it unchanged so that the node rejects it.
        Ok(raw) => Json(rumormill_core::Value::raw(&raw).map_or(raw, |value| value.to_raw())),
        Err(_) => Value::from(typed).into(),
    }
}

/// The JSON type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonType {
    Null,
    Boolean,
    Number,
    String,
    Array,
    Object,
}

pub fn json_type(value: &Json) -> JsonType {
    match value.0.get().bytes().next() {
        Some(b'n') => JsonType::Null,
        Some(b't' | b'f') => JsonType::Boolean,
        Some(b'"') => JsonType::String,
        Some(b'[') => JsonType::Array,
        Some(b'{') => JsonType::Object,
        _ => JsonType::Number,
    }
}

/// Returns the HTML `dir` attribute for a value. Values other than strings are always left-to-right, even if
/// they contain right-to-left text.
pub fn direction(value: &Json) -> &'static str {
    if json_type(value) == JsonType::String { "auto" } else { "ltr" }
}

/// Returns the elements of a JSON array, or an empty vector for any other value.
pub fn array_elements(value: &Json) -> Vec<Json> {
    serde_json::from_str(value.0.get()).unwrap_or_default()
}

/// Formats a value as a user would type it. This is the inverse of `value_from`.
pub fn input_text(value: &Json) -> String {
    let text = serde_json::from_str::<String>(value.0.get()).ok();
    // A text field converts carriage returns to line feeds, so a string that contains one must stay in
    // JSON form.
    let is_plain = |text: &String| !text.contains('\r') && serde_json::from_str::<&RawValue>(text).is_err();
    text.filter(is_plain).unwrap_or_else(|| value.0.get().to_owned())
}

/// Formats a value for display. Unlike `input_text`, this also quotes a string whose start or end would
/// be invisible.
pub fn display_text(value: &Json) -> String {
    shown_key(&input_text(value))
}

/// Formats the value of `key` for any place where the user has not asked to see it. A secret is masked.
pub fn summary_text(key: &str, value: &Json) -> String {
    mask(key, unmasked_summary(value))
}

/// Returns `text`, which is a form of the value of `key`, unless that is a secret.
pub fn mask(key: &str, text: String) -> String {
    if is_sensitive(key) { "••••••".to_owned() } else { text }
}

/// Like `display_text`, but formats a bundle as its revision.
fn unmasked_summary(value: &Json) -> String {
    match Bundle::parse(value) {
        Some(bundle) => format!("Bundle {}", shown_key(&bundle.revision)),
        None => display_text(value),
    }
}

/// Returns the forms of a value that a search matches against: as displayed, indented, and with escape
/// sequences resolved. The iterator is lazy, so a form is built only if the previous ones did not match.
pub fn searchable(value: &Json) -> impl Iterator<Item = String> {
    let forms: [fn(&Json) -> Option<String>; 3] = [
        |value| Some(unmasked_summary(value)),
        indented,
        |value| {
            let unescaped =
                || display_text(value).replace("\\\"", "\"").replace("\\\\", "\\").replace('\n', "↵");
            value.0.get().contains('\\').then(unescaped)
        },
    ];
    // The Base64 of a bundle would match most short words.
    let count = if Bundle::parse(value).is_some() { 1 } else { forms.len() };
    forms.into_iter().take(count).filter_map(move |form| form(value))
}

/// Formats a key for display. It is quoted if it is empty, or starts or ends with whitespace other than a
/// line feed.
pub fn shown_key(text: &str) -> String {
    let is_blank = |end: Option<char>| end.is_none_or(|end| end.is_whitespace() && end != '\n');
    let hides = is_blank(text.chars().next()) || is_blank(text.chars().next_back());
    if hides { escape_direction(&Value::from(text).to_string()) } else { escape_direction(text) }
}

/// Escapes the Unicode direction controls, which are invisible and reorder the text that follows them.
pub fn escape_direction(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        match letter {
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                escaped.extend(letter.escape_unicode())
            }
            _ => escaped.push(letter),
        }
    }
    escaped
}

/// Returns `true` if a key's name suggests a secret. Only the editor shows its value unasked, in case the screen is shared.
pub fn is_sensitive(key: &str) -> bool {
    let name = key.to_ascii_lowercase().replace(['_', '-'], "");
    ["secret", "password", "token", "credential", "apikey", "privatekey"]
        .iter()
        .any(|word| name.contains(word))
}

/// Returns the content of a string, or `None` for any other value.
pub fn as_text(value: &Json) -> Option<String> {
    serde_json::from_str(value.0.get()).ok()
}

/// Formats a value for editing or comparing: a string as its text, and anything else as JSON.
pub fn document(value: &Json) -> String {
    as_text(value).or_else(|| indented(value)).unwrap_or_else(|| value.0.get().to_owned())
}

/// Pretty-prints an array or object that is too long for one line. Returns `None` for any other value.
pub fn indented(value: &Json) -> Option<String> {
    let text = value.0.get();
    if text.len() <= UNINDENTED_BYTES_MAX || !matches!(json_type(value), JsonType::Array | JsonType::Object) {
        return None;
    }
    let mut lines = String::new();
    let mut depth = 0_usize;
    let mut before = ' ';
    let mut is_in_text = false;
    let mut is_escaped = false;
    for letter in text.chars() {
        if !is_in_text {
            let opens = matches!(before, '[' | '{');
            let closes = matches!(letter, ']' | '}');
            depth = (depth + usize::from(opens)).saturating_sub(closes.into());
            if opens != closes || before == ',' {
                lines += "\n";
                lines += &"  ".repeat(depth);
            } else if before == ':' {
                lines += " ";
            }
            before = letter;
        }
        is_in_text ^= letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        lines.push(letter);
    }
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn input_is_parsed_as_json_or_else_as_a_string() {
        let check = |typed: &str, expected: Value| assert_eq!(value_from(typed), expected.into(), "{typed}");
        check("hello world", json!("hello world"));
        check("\"hello\"", json!("hello"));
        check(" 42 ", json!(42));
        check("{\"a\": [1, null]}", json!({ "a": [1, null] }));
        check("{\"a\": ", json!("{\"a\": "));
        check("true", json!(true));
        check("", json!(""));
        check(" two \n lines\n", json!(" two \n lines\n"));
    }

    #[test]
    fn additional_search_forms_exist_only_if_they_differ() {
        let read = |value: Value| searchable(&value.into()).collect::<Vec<_>>();
        assert_eq!(read(json!({ "a": "b" })), [r#"{"a":"b"}"#]);
        assert_eq!(read(json!("one\ntwo")), ["one\ntwo", "one↵two"]);
        assert_eq!(read(json!(["C:\\"])), [r#"["C:\\"]"#, r#"["C:\"]"#]);
    }

    #[test]
    fn numbers_keep_every_digit() {
        let exact = r#"{"id":[123456789012345678901234567890,3.14159265358979323846],"near":0.10000000000000000001,"x":3e-400}"#;
        let value = value_from(exact);
        assert_eq!(display_text(&value), exact);
        assert_eq!(value_from(&indented(&value).expect("the value should be long enough to indent")), value);
    }

    #[test]
    fn long_json_is_indented_like_serde_json() {
        let value = json!({ "a\"{,": ["x:\\", {}, [], [1, { "b": null }]], "long": "y".repeat(UNINDENTED_BYTES_MAX) });
        assert_eq!(indented(&value.clone().into()), Some(format!("{value:#}")));
        assert_eq!([json!([1, 2]), value["long"].clone()].map(|short| indented(&short.into())), [None, None]);
    }

    #[test]
    fn displayed_value_round_trips_through_input() {
        let check = |value: Value, expected: &str| {
            let value = value.into();
            assert_eq!(display_text(&value), expected);
            assert_eq!(value_from(expected), value, "{expected}");
            assert_eq!(value_from(&input_text(&value)), value, "{expected}");
        };
        check(json!(8080), "8080");
        check(json!("8080"), "\"8080\"");
        check(json!(-5), "-5");
        check(json!(225.133_787_479_639_98), "225.13378747963998");
        check(json!(1.602_176_634e-19), "1.602176634e-19");
        check(json!(true), "true");
        check(json!("true"), "\"true\"");
        check(json!(12_345_678_901_234_567_890_u64), "12345678901234567890");
        check(json!("a b"), "a b");
        check(json!(""), "\"\"");
        check(json!("   "), "\"   \"");
        check(json!("one\ntwo\n"), "one\ntwo\n");
        check(json!({ "a": [1] }), "{\"a\":[1]}");
        check(json!("a\r\nb"), r#""a\r\nb""#);
        check(json!(null), "null");
        assert_eq!(
            input_text(&json!("a ").into()),
            "a ",
            "trailing whitespace is not quoted in an input field"
        );
        assert_eq!([shown_key("city"), shown_key("city ")], ["city", "\"city \""]);
    }

    #[test]
    fn direction_controls_are_escaped() {
        assert_eq!(shown_key("a\u{202e}txt.exe"), r"a\u{202e}txt.exe");
    }
}
