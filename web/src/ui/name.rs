//! A searchable list that shows more rows on demand and keeps names on one line.

use super::button::{Button, ButtonKind};
use super::notice::Empty;
use super::table::{Column, Table};
use crate::browser::element;
use crate::format::group;
use yew::prelude::*;

/// The number of rows shown initially, and added by each click on "Show more".
const ROWS: usize = 200;

/// The search field is hidden for lists with at most this many rows.
const UNSEARCHED_MAX: usize = 8;

/// The number of trailing characters that stay visible when a long name is shortened. Names often share a
/// prefix, so their ends distinguish them.
const TAIL: usize = 13;

/// The state of a searchable list: the search text, and the number of rows to show.
#[derive(Debug)]
pub struct List {
    /// The table's `data-testid`. The search field and the "Show more" button append `-search` and `-more` to
    /// it.
    testid: &'static str,
    state: UseStateHandle<(String, usize)>,
    letters: String,
}

#[hook]
pub fn use_list(testid: &'static str) -> List {
    let state = use_state(|| (String::new(), ROWS));
    List { testid, letters: state.0.trim().to_lowercase(), state }
}

impl List {
    /// Renders the search field for a list of `rows` rows.
    pub fn search(&self, rows: usize, label: &'static str) -> Html {
        let state = self.state.clone();
        let oninput = Callback::from(move |event: InputEvent| state.set((element::value(&event), ROWS)));
        html! {
            if rows > UNSEARCHED_MAX || !self.state.0.is_empty() {
                <input class="input panel-filter" type="search" placeholder="Search" aria-label={label} value={self.state.0.clone()}
                    {oninput} data-testid={format!("{}-search", self.testid)} autocomplete="off" spellcheck="false" />
            }
        }
    }

    /// Returns `true` if any of `texts` contains the user's search text, ignoring case.
    pub fn finds(&self, texts: &[&str]) -> bool {
        self.letters.is_empty() || texts.iter().any(|text| text.to_lowercase().contains(&self.letters))
    }

    /// Renders the rows in `found`, which matched the search, as a table. Rows beyond the current limit are
    /// hidden behind a "Show more" button.
    pub fn table<R>(
        &self,
        caption: &'static str,
        columns: Vec<Column>,
        mut found: impl Iterator<Item = R>,
        row: impl FnMut(R) -> Html,
    ) -> Html {
        let rows = found.by_ref().take(self.state.1).map(row).collect();
        self.framed(caption, columns, rows, found.count())
    }

    fn framed(&self, caption: &'static str, columns: Vec<Column>, rows: Vec<Html>, left: usize) -> Html {
        if rows.is_empty() {
            let title = format!("No results for “{}”", self.state.0);
            return html! { <Empty {title}><p>{ "Try a shorter search." }</p></Empty> };
        }
        let state = self.state.clone();
        let onclick = Callback::from(move |()| state.set((state.0.clone(), state.1 + ROWS)));
        html! {
            <>
                <Table {caption} {columns} testid={self.testid}>{ for rows }</Table>
                if left > 0 {
                    <Button label={format!("Show more ({} remaining)", group(left as u64))} kind={ButtonKind::Quiet}
                        testid={format!("{}-more", self.testid)} {onclick} />
                }
            </>
        }
    }
}

/// Renders a name on one line, eliding the middle if it does not fit.
pub fn one_line(name: &str) -> Html {
    let (head, tail) = name.split_at(tail_start(name).unwrap_or(name.len()));
    html! { <span class="one-line" title={name.to_owned()}>{ in_parts(head) }{ in_parts(tail) }</span> }
}

/// Renders a name with each piece of right-to-left text in its own `<bdi>` element. Otherwise the browser
/// would reorder adjacent digits and punctuation, and different names could look identical.
pub fn in_parts(name: &str) -> Html {
    html! {
        <bdi dir="ltr">{ for parts(name).into_iter().map(|part| match part.starts_with(is_right_to_left) {
            true => html! { <bdi>{ part }</bdi> },
            false => part.into(),
        }) }</bdi>
    }
}

/// Splits a name into pieces of right-to-left text, including their inner spaces, and the other text between
/// those pieces.
fn parts(mut name: &str) -> Vec<&str> {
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
    starts.filter(is_cut).last().filter(|_| name.chars().count() > 2 * TAIL)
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
        assert_eq!(parts("b/שלום רב 1/עולם"), ["b/", "שלום רב", " 1/", "עולם", ""]);
    }
}
