//! Renders user-chosen names, which may be long or contain right-to-left text.

use yew::prelude::*;

/// The number of trailing characters that stay visible when a long name is shortened. Names often share a
/// prefix, so their ends distinguish them.
const TAIL: usize = 13;

/// Renders a name on one line, eliding the middle if it does not fit.
pub fn one_line(name: &str) -> Html {
    let (head, tail) = name.split_at(tail_start(name).unwrap_or(name.len()));
    html! { <span class="one-line" title={name.to_owned()}>{ isolate_bidi(head) }{ isolate_bidi(tail) }</span> }
}

/// Renders a name with each piece of right-to-left text in its own `<bdi>` element. Otherwise the browser
/// would reorder adjacent digits and punctuation, and different names could look identical.
pub fn isolate_bidi(name: &str) -> Html {
    html! {
        <bdi dir="ltr">{ for split_by_direction(name).into_iter().map(|part| match part.starts_with(is_right_to_left) {
            true => html! { <bdi>{ part }</bdi> },
            false => part.into(),
        }) }</bdi>
    }
}

/// Splits a name into pieces of right-to-left text, including their inner spaces, and the other text between
/// those pieces.
fn split_by_direction(mut name: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while let Some(start) = name.find(is_right_to_left) {
        let (before, rest) = name.split_at(start);
        let end = rest.find(|letter| !is_right_to_left(letter) && letter != ' ').unwrap_or(rest.len());
        let words = rest[..end].trim_end();
        parts.extend([before, words]);
        name = &rest[words.len()..];
    }
    parts.push(name);
    parts
}

fn is_right_to_left(letter: char) -> bool {
    ('\u{590}'..'\u{900}').contains(&letter)
}

/// Returns the byte offset of the end part that stays visible when a long name is shortened. A name with
/// right-to-left text is split only between words, because the halves of a split word would be displayed in
/// the wrong order.
fn tail_start(name: &str) -> Option<usize> {
    let is_plain = !name.chars().any(is_right_to_left);
    let is_cut = |at: &usize| is_plain || name[..*at].ends_with(|letter: char| letter.is_ascii_punctuation());
    let starts = name.char_indices().rev().take(TAIL).map(|(at, _)| at);
    if name.chars().count() > 2 * TAIL { starts.filter(is_cut).last() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_name_keeps_tail_and_right_to_left_words() {
        let tail = |name: &'static str| tail_start(name).map(|at| &name[at..]);
        assert_eq!(tail("config/production/json/item-0013"), Some("son/item-0013"));
        assert_eq!(tail("config/production/flags/עברית/פריט-0867"), Some("פריט-0867"));
        assert_eq!(tail("config/production/flags/אנציקלופדיההגדולה"), None);
        assert_eq!(tail("config/color"), None);
        assert_eq!(split_by_direction("b/שלום רב 1/עולם"), ["b/", "שלום רב", " 1/", "עולם", ""]);
    }
}
