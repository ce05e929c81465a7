//! One row of a list of key changes: a single change with its diff, or a burst. Both can be undone.

use crate::format::counted;
use crate::live::api::{segment, use_get};
use crate::live::model::keys_tab::changes::{Undo, common_prefix};
use crate::live::model::values::{array_elements, shown_key};
use crate::live::msg::{Modal, Msg};
use crate::live::panel::cells::{self, key_link, note};
use crate::live::panel::diff;
use crate::live::screen::Screen;
use crate::ui::{Button, Tone};
use rumormill_api::history::{KeyHistory, VersionState, VersionView};
use rumormill_core::ordered::Set;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of changes that an expanded burst lists. The filters find the others.
const EXPANDED_MAX: usize = 50;

/// Renders the rows of a list, and remembers which of them the user has expanded.
pub(super) struct Rows {
    screen: Rc<Screen>,
    /// The IDs of the rows that are not in their initial state.
    toggled: UseStateHandle<Set<String>>,
}

#[hook]
pub(super) fn use_rows(screen: &Rc<Screen>) -> Rows {
    Rows { screen: Rc::clone(screen), toggled: use_state(Set::new) }
}

impl Rows {
    /// Renders a single change or a burst. `shows_diff` expands a single change initially.
    pub(super) fn row(&self, changes: &[&VersionView], shows_diff: bool) -> Html {
        if let [change] = changes { self.single(change, shows_diff) } else { self.burst(changes) }
    }

    fn single(&self, change: &VersionView, shows_diff: bool) -> Html {
        let screen = &self.screen;
        let row_id = format!("{} {}", change.id, change.key);
        let is_expanded = self.toggled.contains(&row_id) != shows_diff;
        let is_lost = change.state == VersionState::Lost;
        let undo = Undo::Change { key: change.key.clone(), id: change.id.clone() };
        html! {
            <li key={row_id.as_str()} class="live-change" data-testid="live-change">
                <div class="live-change-text">
                    <p>{ key_link(screen, &change.key) }if !is_expanded { { preview(change) } }</p>
                    <p class="muted">
                        { origin(screen, &[change]) }
                        if is_lost { { cells::chip(Tone::Warn, "lost a conflict") } }
                        if change.state == VersionState::Replaced { { cells::chip(Tone::Still, "replaced") } }
                    </p>
                </div>
                <div class="buttons">
                    { self.toggle("Diff", &row_id, is_expanded) }
                    if !is_lost { { self.undo_button(undo) } }
                    { Undo::of_prefix(&screen.link.changes.prefix, &[change]).map(|undo| self.undo_button(undo)) }
                </div>
                if is_expanded { <ChangeDiff screen={Rc::clone(screen)} name={change.key.clone()} id={change.id.clone()} /> }
            </li>
        }
    }

    fn burst(&self, changes: &[&VersionView]) -> Html {
        let row_id = format!("burst {}", changes[changes.len() - 1].id);
        let is_expanded = self.toggled.contains(&row_id);
        // A rollback must not extend beyond the filter.
        let prefix = common_prefix(changes).max(&self.screen.link.changes.prefix);
        html! {
            <li key={row_id.as_str()} class="live-change" data-testid="live-burst">
                <div class="live-change-text">
                    <div>
                        <b>{ counted(changes.len(), "change", "changes") }</b>
                        if !prefix.is_empty() { { " under " }<span class="mono">{ shown_key(prefix) }</span> }
                    </div>
                    <p class="muted">{ origin(&self.screen, changes) }</p>
                </div>
                <div class="buttons">
                    { self.toggle("List", &row_id, is_expanded) }
                    { Undo::of_prefix(prefix, changes).map(|undo| self.undo_button(undo)) }
                </div>
                if is_expanded {
                    <ul class="live-list">{ for changes.iter().take(EXPANDED_MAX).map(|change| self.single(change, false)) }</ul>
                    if let Some(next) = changes.get(EXPANDED_MAX) { <p>{ self.older(next) }</p> }
                }
            </li>
        }
    }

    /// Renders the link to the changes from `next` on.
    pub(super) fn older(&self, next: &VersionView) -> Html {
        let mut link = self.screen.link.to_changes_before(next.at_us + 1);
        link.changes = self.screen.link.changes.clone();
        cells::more("Older changes", &link)
    }

    fn toggle(&self, label: &'static str, row_id: &str, is_expanded: bool) -> Html {
        let toggled = self.toggled.clone();
        let row_id = row_id.to_owned();
        let onclick = Callback::from(move |()| {
            let mut next = (*toggled).clone();
            if !next.remove(&row_id) {
                next.insert(row_id.clone());
            }
            toggled.set(next);
        });
        html! { <Button {label} pressed={is_expanded} testid="live-change-expand" {onclick} /> }
    }

    fn undo_button(&self, undo: Undo) -> Html {
        let (label, testid) = match undo {
            Undo::Change { .. } | Undo::Restore { .. } => ("Undo this change", "live-undo"),
            Undo::Prefix { .. } => ("Undo under prefix", "live-undo-prefix"),
        };
        let onclick = self.screen.send(move || Msg::Modal(Some(Modal::Undo(undo.clone()))));
        html! { <Button {label} {testid} {onclick} /> }
    }
}

/// Renders the start of a version's value on one line.
pub(super) fn preview(version: &VersionView) -> Html {
    match &version.value {
        None => html! { <i>{ "deleted" }</i> },
        Some(value) if version.binary => {
            html! { <i>{ format!("binary, {} bytes", array_elements(value).len()) }</i> }
        }
        Some(value) => {
            html! { <span class="mono live-preview">{ cells::preview(&version.key, value) }</span> }
        }
    }
}

/// Renders the time, the token and the node of changes.
fn origin(screen: &Screen, changes: &[&VersionView]) -> Html {
    let newest = changes[0];
    let token = newest.token.as_ref().filter(|name| !name.is_empty());
    let nodes: Set<_> = changes.iter().filter_map(|change| change.node.as_ref()).collect();
    let place = match nodes.first() {
        None => String::new(),
        Some(node) if nodes.len() == 1 => format!(" on {node}"),
        Some(_) => format!(" on {} nodes", nodes.len()),
    };
    html! {
        <span>
            { cells::time(screen, newest.at_us) }
            if let Some(name) = token { { " by " }<b>{ name }</b> }
            { place }
        </span>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
struct VersionProps {
    screen: Rc<Screen>,
    /// The key.
    name: String,
    /// The ID of the version.
    id: String,
}

#[component]
fn ChangeDiff(VersionProps { screen, name, id }: &VersionProps) -> Html {
    const UNKNOWN: &str =
        "The previous value is not recorded. The key’s history lists the versions that are.";
    let route = format!("history/keys/{}?limit=1000", segment(name));
    let response = use_get::<KeyHistory>(screen.history_api(), route, screen.store_revision);
    let history = match response.as_deref() {
        Some(Ok(history)) => history,
        Some(Err(why)) => return note(why),
        None => return note("Loading…"),
    };
    let change = history.versions.iter().find(|version| version.id == *id);
    match history.predecessor(id) {
        Ok(previous) => diff::between(screen, previous, change),
        Err(_) => html! { <>{ note(UNKNOWN) }{ diff::between(screen, None, change) }</> },
    }
}
