//! Renders the differences between two values, line by line, or between two bundles, file by file.

use crate::format::counted;
use crate::live::api::Api;
use crate::live::model::bundle::Bundle;
use crate::live::model::values::{as_text, document, escape_direction, is_sensitive, shown_key};
use crate::live::panel::bundle_files::BundleFiles;
use crate::live::screen::Screen;
use rumormill_api::diff::{self, Edit};
use rumormill_api::exact::Json;
use rumormill_api::history::VersionView;
use std::ops::Range;
use yew::prelude::*;

/// Maximum number of rendered lines.
const LINES_MAX: usize = 1_000;

/// Number of unchanged lines that are shown on each side of a change.
const CONTEXT: usize = 2;

/// A value of `None` is absent or deleted.
#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct DiffProps {
    pub old: Option<Json>,
    pub new: Option<Json>,
    #[prop_or("live-diff")]
    pub testid: &'static str,
}

/// Renders the differences between two versions of a key.
pub(in crate::live) fn between(
    screen: &Screen,
    old: Option<&VersionView>,
    new: Option<&VersionView>,
) -> Html {
    let key = new.or(old).map_or("", |version| &version.key);
    let value = |version: Option<&VersionView>| version?.value.clone();
    html! {
        <>
            if old.is_some_and(|old| old.binary) { <p class="muted">{ "The old value is binary." }</p> }
            if new.is_some_and(|new| new.binary) { <p class="muted">{ "The new value is binary." }</p> }
            { of_key(screen.bundle_api(), key, value(old), value(new)) }
        </>
    }
}

/// Renders the differences between two values of `key`, each of which can be a bundle. A secret appears only on request.
pub(in crate::live) fn of_key(
    bundle_api: Option<Api>,
    key: &str,
    old: Option<Json>,
    new: Option<Json>,
) -> Html {
    let diff = unmasked(bundle_api, key, old, new);
    if !is_sensitive(key) {
        return diff;
    }
    html! { <details key={key} data-testid="live-secret-diff"><summary>{ "Show the secret values" }</summary>{ diff }</details> }
}

fn unmasked(bundle_api: Option<Api>, key: &str, old: Option<Json>, new: Option<Json>) -> Html {
    let old_bundle = old.as_ref().and_then(Bundle::parse);
    let new_bundle = new.as_ref().and_then(Bundle::parse);
    let title = match (&old_bundle, &new_bundle) {
        (None, None) => return html! { <Diff {old} {new} /> },
        (Some(old), Some(new)) => {
            format!("Bundle {} replaces {}", shown_key(&new.revision), shown_key(&old.revision))
        }
        (None, Some(new)) => format!("Bundle {} is added", shown_key(&new.revision)),
        (Some(old), None) => format!("Bundle {} is removed", shown_key(&old.revision)),
    };
    let old = if old_bundle.is_some() { None } else { old };
    let new = if new_bundle.is_some() { None } else { new };
    let base = old_bundle.map(|bundle| bundle.archive).unwrap_or_default();
    html! {
        <div class="live-bundle-diff" data-testid="live-bundle-diff">
            <p class="live-label">{ title }</p>
            if let Some(Bundle { archive, .. }) = new_bundle { <BundleFiles api={bundle_api} name={key.to_owned()} {archive} {base} /> }
            if old.is_some() || new.is_some() { <Diff {old} {new} /> }
        </div>
    }
}

#[component]
pub(in crate::live) fn Diff(DiffProps { old, new, testid }: &DiffProps) -> Html {
    let type_change = match [old, new].map(|value| value.as_ref().map(as_text)) {
        [Some(Some(_)), Some(None)] => Some("The type changes from a string to JSON."),
        [Some(None), Some(Some(_))] => Some("The type changes from JSON to a string."),
        _ => None,
    };
    let [old, new] = [old, new].map(|value| value.as_ref().map(document));
    let lines = diff::lines(old.as_deref(), new.as_deref());
    let counterparts = counterparts(&lines);
    let mut rows = Vec::new();
    let mut old_number = 0_usize;
    let mut new_number = 0_usize;
    let mut skipped = 0;
    let gap = |count| html! { <i>{ counted(count, "unchanged line", "unchanged lines") }</i> };
    for (index, &(edit, text)) in lines.iter().enumerate() {
        old_number += usize::from(edit != Edit::Added);
        new_number += usize::from(edit != Edit::Removed);
        let nearby = &lines[index.saturating_sub(CONTEXT)..lines.len().min(index + CONTEXT + 1)];
        if nearby.iter().all(|(edit, _)| *edit == Edit::Kept) {
            skipped += 1;
            continue;
        }
        if skipped > 0 {
            rows.push(gap(std::mem::take(&mut skipped)));
        }
        if rows.len() >= LINES_MAX {
            rows.push(html! { <i>{ format!("{} more lines are not shown", lines.len() - index) }</i> });
            break;
        }
        let (tag, sign, number) = match edit {
            Edit::Kept => ("span", "  ", new_number),
            Edit::Removed => ("del", "- ", old_number),
            Edit::Added => ("ins", "+ ", new_number),
        };
        let content = match counterparts[index].and_then(|other| changed_range(text, other)) {
            Some(Range { start, end }) => html! {
                <>{ escape_direction(&text[..start]) }<mark>{ escape_direction(&text[start..end]) }</mark>{ escape_direction(&text[end..]) }</>
            },
            None => escape_direction(text).into(),
        };
        rows.push(html! { <@{tag} data-line={number.to_string()}>{ sign }{ content }</@> });
    }
    if skipped > 0 {
        rows.push(gap(skipped));
    }
    html! {
        <div class="live-diff mono" data-testid={*testid} tabindex="0" role="group" aria-label="Differences">
            if let Some(text) = type_change { <i>{ text }</i> }
            { for rows }
        </div>
    }
}

/// Returns, for each line, the line that it replaces or that replaces it. Lines are paired only if a block of removed
/// lines is followed by as many added ones.
fn counterparts<'a>(lines: &[(Edit, &'a str)]) -> Vec<Option<&'a str>> {
    let mut counterparts = Vec::new();
    for block in lines.chunk_by(|(first, _), (second, _)| (*first == Edit::Kept) == (*second == Edit::Kept)) {
        let removed_count = block.iter().take_while(|(edit, _)| *edit == Edit::Removed).count();
        let (removed, added) = block.split_at(removed_count);
        if removed.len() == added.len() && added.iter().all(|(edit, _)| *edit == Edit::Added) {
            counterparts.extend(added.iter().chain(removed).map(|(_, text)| Some(*text)));
        } else {
            counterparts.resize(counterparts.len() + block.len(), None);
        }
    }
    counterparts
}

/// Returns the bytes of `text` between the start and the end that it shares with `other`. Returns `None` if the lines
/// share neither, or if `other` only adds characters.
fn changed_range(text: &str, other: &str) -> Option<Range<usize>> {
    let start = shared_bytes(text.chars(), other.chars());
    let end = text.len() - shared_bytes(text[start..].chars().rev(), other[start..].chars().rev());
    let changed_bytes = end - start;
    (changed_bytes > 0 && changed_bytes < text.len()).then_some(start..end)
}

fn shared_bytes(first: impl Iterator<Item = char>, second: impl Iterator<Item = char>) -> usize {
    first.zip(second).take_while(|(first, second)| first == second).map(|(letter, _)| letter.len_utf8()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_changed_characters_are_marked() {
        for (text, other, expected) in [
            ("size: 20}", "size: 0}", Some("2")),
            ("size: 0}", "size: 20}", None),
            ("größe: é1", "größe: è1", Some("é")),
            ("aaa", "aa", Some("a")),
            ("red", "blue", None),
        ] {
            assert_eq!(changed_range(text, other).map(|range| &text[range]), expected, "{text}");
        }
    }

    #[test]
    fn lines_are_paired_only_in_blocks_of_equal_length() {
        let lines = diff::lines(Some("a\nb\nsame\nc"), Some("A\nB\nsame\nC\nD"));
        assert_eq!(
            counterparts(&lines),
            [Some("A"), Some("B"), Some("a"), Some("b"), None, None, None, None]
        );
    }
}
