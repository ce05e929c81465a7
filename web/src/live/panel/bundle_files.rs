//! Renders the files that differ between two bundles. The connected node compares them.

use crate::live::api::{Api, parse, segment};
use crate::live::model::bundle::diff_lines;
use crate::live::model::values::{escape_direction, shown_key};
use crate::live::panel::cells::note;
use rumormill_api::deployments::{BundleDiff, FileDiff};
use rumormill_api::diff::Edit;
use rumormill_core::ordered::Set;
use serde_json::json;
use std::{cell::Cell, rc::Rc};
use yew::prelude::*;

/// Number of changed files that are expanded initially.
const EXPANDED_MAX: usize = 3;

/// Maximum number of rendered lines of one file.
const LINES_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct BundleFilesProps {
    pub api: Option<Api>,
    /// The key.
    pub name: String,
    pub archive: String,
    /// The old archive, or an empty string to list all files.
    pub base: String,
}

#[component]
pub(in crate::live) fn BundleFiles(props: &BundleFilesProps) -> Html {
    let response = use_diff(props);
    // The paths of the files that are not in their initial state.
    let toggled = use_state(Set::<String>::new);
    let files = match &*response {
        _ if props.api.is_none() => {
            return note("To see the files, connect to a real node.");
        }
        None => return note("Loading…"),
        Some(Err(why)) => return note(format!("Failed to load the files: {why}")),
        Some(Ok(diff)) if diff.files.is_empty() => return note("No files differ."),
        Some(Ok(diff)) => &diff.files,
    };
    let has_base = !props.base.is_empty();
    let row = |(index, file): (usize, &FileDiff)| {
        let is_expanded = toggled.contains(&file.path) != (has_base && index < EXPANDED_MAX);
        let toggled = toggled.clone();
        let path = file.path.clone();
        let onclick = Callback::from(move |event: MouseEvent| {
            event.prevent_default();
            let mut next = (*toggled).clone();
            if !next.remove(&path) {
                next.insert(path.clone());
            }
            toggled.set(next);
        });
        html! {
            <details open={is_expanded} data-testid="live-file">
                <summary {onclick}><bdi class="mono">{ shown_key(&file.path) }</bdi>if has_base { { format!(" ({})", file.change) } }</summary>
                if is_expanded { { file_diff(&file.diff) } }
            </details>
        }
    };
    html! { <div class="live-files">{ for files.iter().enumerate().map(row) }</div> }
}

/// Requests the diff whenever the properties change. The state is `None` while the request is pending.
#[hook]
fn use_diff(props: &BundleFilesProps) -> UseStateHandle<Option<Result<BundleDiff, String>>> {
    let response = use_state(|| None);
    let set_response = response.setter();
    use_effect_with(props.clone(), move |BundleFilesProps { api, name, archive, base }| {
        set_response.set(None);
        let is_obsolete = Rc::new(Cell::new(false));
        if let Some(api) = api {
            let is_obsolete = Rc::clone(&is_obsolete);
            let done = Callback::from(move |body| {
                if !is_obsolete.get() {
                    set_response.set(Some(parse(body)));
                }
            });
            let body = json!({ "archive": archive, "base": base });
            api.send("POST", &format!("diffs/{}", segment(name)), Some(body), done);
        }
        move || is_obsolete.set(true)
    });
    response
}

fn file_diff(diff: &str) -> Html {
    let lines = diff_lines(diff);
    let rows = lines.iter().take(LINES_MAX).map(|(edit, text)| {
        let (tag, sign) = match edit {
            None => ("i", ""),
            Some(Edit::Kept) => ("span", "  "),
            Some(Edit::Removed) => ("del", "- "),
            Some(Edit::Added) => ("ins", "+ "),
        };
        html! { <@{tag}>{ sign }{ escape_direction(text) }</@> }
    });
    html! {
        <div class="live-diff mono">
            { for rows }
            if lines.len() > LINES_MAX { <i>{ format!("{} more lines are not shown", lines.len() - LINES_MAX) }</i> }
        </div>
    }
}
