//! Recognises common mistakes in templates, most of which were ported from consul-template, confd or Ansible.

use serde_json::value::RawValue;

pub(super) const GO_TEMPLATE: &str = "this looks like a Go template, but `render` uses Jinja; \
     docs/discover/moving-from-consul.md#templates lists the equivalents for consul-template, confd and envconsul";

pub(super) const TEXT_AS_DATA: &str = "the template seems to use text as a boolean, a number or an object; \
     the text \"false\" is true, and text has no fields and no numeric order; add `| fromjson` where it reads that value";

pub(super) const UNCLEAR_BOOLEAN: &str =
    "`bool` received text other than true, yes, on, 1, false, no, off or 0";

pub(super) const ROUNDED_NUMBERS: &str = "the template calculates with a number that has more digits than a 64-bit \
     float keeps; to accept the rounding, add `| float` where it calculates or compares";

/// The text of the comment with which a template accepts partial listings. Every release renders a comment.
pub(super) const PARTIAL_DATA_COMMENT: &str = "allow-partial-data";

pub(super) const EMPTY_NAME: &str =
    "has an entry with an empty name, such as a folder from Consul; skip it with `if name`";

pub(super) const SERVICE_QUERY: &str = "service() takes only a name, so filter its result by `labels`";

/// Returns `true` if an action in `source` starts like one of Go's.
pub(super) fn is_go_template(source: &str) -> bool {
    source.split("{{").skip(1).any(|action| {
        let action = action.trim_start_matches(['-', ' ']);
        let (word, rest) = action.split_once([' ', '}']).unwrap_or_default();
        let is_call = word.chars().all(char::is_alphanumeric) && rest.starts_with(['"', '$']);
        action.starts_with(['.', '$', '/']) || matches!(word, "range" | "with" | "end") || is_call
    })
}

/// Returns `true` if `source` has the [`PARTIAL_DATA_COMMENT`].
pub(super) fn allows_partial_data(source: &str) -> bool {
    let mut comments = source.split("{#").skip(1).filter_map(|rest| rest.split_once("#}"));
    comments.any(|(comment, _)| comment.trim_matches(['-', '+']).trim() == PARTIAL_DATA_COMMENT)
}

/// Returns the JSON that a stored string contains, unless that is another string.
pub(super) fn json_in_text(text: &str) -> Option<&RawValue> {
    let json: &RawValue = serde_json::from_str(text).ok()?;
    (!json.get().starts_with('"')).then_some(json)
}

/// Returns `true` if two outputs differ in more than the quotes, the spacing and the order with which values are printed.
pub(super) fn differ_in_content(a: &str, b: &str) -> bool {
    let content = |text: &str| {
        let mut characters: Vec<char> =
            text.chars().filter(|character| character.is_alphanumeric()).collect();
        characters.sort_unstable();
        characters
    };
    a != b && content(a) != content(b)
}

/// Returns `true` if `source` contains `text` in quotes.
pub(super) fn has_literal(source: &str, text: &str) -> bool {
    source.contains(&format!("'{text}'")) || source.contains(&format!("\"{text}\""))
}
