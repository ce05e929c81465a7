//! The history of registers: the versions of one key, and the recent changes of all keys.

use crate::format::when;
use crate::live::api::{segment, use_get};
use crate::live::model::diff::{self, Edit};
use crate::live::model::link::{Link, Tab};
use crate::live::model::values::{indented, parts, shown};
use crate::live::panel::cells::{self, first_line, key_link, node_link, note};
use crate::live::panel::confirm::Confirm;
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Panel, Tone};
use rumormill_api::history::{ChangeList, KeyHistory, VersionState, VersionView};
use rumormill_core::Kind;
use serde_json::json;
use yew::prelude::*;

/// The number of the latest changes that are listed. The event table follows them.
const LATEST_CHANGES: usize = 8;

/// The number of changes on each page of older ones.
const OLDER_CHANGES: usize = 30;

/// Maximum number of versions of one key that are listed. `rumormill history` lists all of them.
const VERSIONS_MAX: usize = 50;

/// Maximum number of lines in a diff.
const LINES_MAX: usize = 1_000;

const DISABLED: &str = "The connected node records no history.";

#[component]
pub(super) fn KeyVersions(ScreenProps { screen }: &ScreenProps) -> Html {
    let (view, key) = (screen.view(), screen.link.key.clone().unwrap_or_default());
    let has_history = view.has_facts() && view.entries_of(&key).all(|entry| entry.kind == Kind::Register);
    let api = screen.admin_api().filter(|_| has_history).cloned();
    let history =
        use_get::<KeyHistory>(api, format!("history/keys/{}", segment(&key)), screen.store_revision);
    // The ID of the version whose diff is shown, if it is not the newest.
    let selected = use_state(|| None::<String>);
    let content = match history.as_deref() {
        _ if !has_history || screen.api.is_none() => return Html::default(),
        _ if screen.admin_api().is_none() => {
            note("The history needs the admin role, because it contains deleted values.")
        }
        None => note("Loading…"),
        Some(Err(why)) => note(format!("Failed to load the history: {why}")),
        Some(Ok(KeyHistory { enabled: false, .. })) => note(DISABLED),
        Some(Ok(KeyHistory { versions, .. })) if versions.is_empty() => {
            note("No versions are recorded. Values with a TTL have no history.")
        }
        Some(Ok(KeyHistory { versions, .. })) => {
            let shown_at =
                versions.iter().position(|version| Some(&version.id) == selected.as_ref()).unwrap_or(0);
            let row = |(at, version): (usize, &VersionView)| {
                let (select, id) = (selected.setter(), version.id.clone());
                html! {
                    <key={version.id.as_str()}>
                        <tr data-testid="live-version" class={(at == shown_at).then_some("is-open")}>
                            { version_cells(screen, version) }
                            <td class="live-actions">
                                <button type="button" class="button" aria-pressed={(at == shown_at).to_string()} data-testid={format!("live-diff-{at}")}
                                    onclick={move |_| select.set((at > 0).then(|| id.clone()))}>{ "Diff" }</button>
                                if version.state != VersionState::Current { { rollback(screen, version, &versions[0], at) } }
                            </td>
                        </tr>
                        if at == shown_at { <tr><td colspan="6" class="live-detail">{ changes(previous(versions, at), version) }</td></tr> }
                        if version.gap_before { <tr><td colspan="6" class="muted live-detail">{ "Versions may be missing here." }</td></tr> }
                    </>
                }
            };
            let rows = versions.iter().enumerate().take(VERSIONS_MAX).map(row).collect();
            html! {
                <>
                    { cells::table("Versions, newest first", "live-version-table", &["Time", "State", "Value", "Node", "Token", "Actions"], rows) }
                    if versions.len() > VERSIONS_MAX { { note(format!("The command rumormill history lists {} older versions.", versions.len() - VERSIONS_MAX)) } }
                </>
            }
        }
    };
    html! { <Panel title="History" testid="live-history">{ content }</Panel> }
}

/// Lists the latest changes of all keys, or those before the time in the URL.
#[component]
pub(super) fn RecentChanges(ScreenProps { screen }: &ScreenProps) -> Html {
    let before_us = screen.link.before_us;
    let route = format!(
        "history/changes?limit={}{}",
        if before_us.is_some() { OLDER_CHANGES } else { LATEST_CHANGES },
        before_us.map(|us| format!("&before_us={us}")).unwrap_or_default()
    );
    let api = screen.admin_api().filter(|_| screen.view().has_facts()).cloned();
    let is_available = api.is_some();
    let list = use_get::<ChangeList>(api, route, screen.store_revision);
    let link = |label: &'static str, before_us| {
        let link = Link { before_us, ..screen.link.to(Tab::Events) };
        html! { <a class="live-more" href={link.href()}>{ label }</a> }
    };
    let (content, older) = match list.as_deref() {
        _ if !is_available && before_us.is_none() => return Html::default(),
        _ if !is_available => {
            (note("The history needs the admin role, and a node of version 0.2.0 or later."), None)
        }
        None => (note("Loading…"), None),
        Some(Err(why)) => (note(format!("Failed to load the history: {why}")), None),
        Some(Ok(ChangeList { enabled: false, .. })) => (note(DISABLED), None),
        Some(Ok(ChangeList { changes, .. })) if changes.is_empty() => {
            (note("No changes are recorded."), None)
        }
        Some(Ok(ChangeList { changes, next_before_us, .. })) => {
            let row = |version: &VersionView| html! { <tr data-testid="live-change"><td>{ key_link(screen, &version.key) }</td>{ version_cells(screen, version) }</tr> };
            let columns = ["Key", "Time", "State", "Value", "Node", "Token"];
            (
                cells::table(
                    "Key changes, newest first",
                    "live-change-table",
                    &columns,
                    changes.iter().map(row).collect(),
                ),
                *next_before_us,
            )
        }
    };
    let title = before_us.map_or("Recent key changes".to_owned(), |us| {
        format!("Key changes before {}", when(us, screen.now_us))
    });
    let actions =
        html! { <>{ before_us.map(|_| link("Latest", None)) }{ older.map(|us| link("Older", Some(us))) }</> };
    let omitted = note(
        "Counters, sets and values with a TTL have no history. The event table lists their recent changes.",
    );
    html! { <Panel {title} testid="live-changes" {actions}>{ content }{ omitted }</Panel> }
}

/// Renders a version's time, state, value, node and token.
fn version_cells(screen: &Screen, version: &VersionView) -> Html {
    let state = match version.state {
        VersionState::Current => cells::chip(Tone::Good, "current"),
        VersionState::Lost => cells::chip(Tone::Warn, "lost a conflict"),
        _ => cells::chip(Tone::Still, "replaced"),
    };
    let value = match &version.value {
        None => html! { <i>{ "deleted" }</i> },
        Some(value) if version.binary => html! { <i>{ format!("binary, {} bytes", parts(value).len()) }</i> },
        Some(value) => {
            html! { <span class="mono live-preview">{ cells::value(value, &first_line(&shown(value))) }</span> }
        }
    };
    html! {
        <>
            <td>{ cells::time(screen, version.at_us) }</td>
            <td>{ state }</td>
            <td class="live-version-value">{ value }</td>
            <td>{ version.node.as_ref().map_or("unknown".into(), |node| node_link(screen, node)) }</td>
            <td>{ version.token.as_deref().map_or("unknown", |name| if name.is_empty() { "–" } else { name }) }</td>
        </>
    }
}

/// Returns the version that the one at index `at` replaced, if it is known.
fn previous(versions: &[VersionView], at: usize) -> Option<&VersionView> {
    versions[at + 1..].iter().find(|version| version.state != VersionState::Lost)
}

/// Renders the differences between two versions.
fn changes(old: Option<&VersionView>, new: &VersionView) -> Html {
    let text = |version: &VersionView| {
        let value = version.value.as_ref()?;
        Some(if version.binary {
            format!("binary {}", shown(value))
        } else {
            indented(value).unwrap_or_else(|| shown(value))
        })
    };
    let (old, new) = (old.and_then(text), text(new));
    let lines = diff::lines(old.as_deref(), new.as_deref());
    let line = |&(edit, line): &(Edit, &str)| match edit {
        Edit::Kept => html! { <span>{ "  " }{ line }</span> },
        Edit::Removed => html! { <del>{ "- " }{ line }</del> },
        Edit::Added => html! { <ins>{ "+ " }{ line }</ins> },
    };
    // A long value is shown from just before its first change.
    let first = lines
        .iter()
        .position(|(edit, _)| *edit != Edit::Kept)
        .filter(|_| lines.len() > LINES_MAX)
        .unwrap_or(0);
    html! {
        <div class="live-diff mono" data-testid="live-diff" tabindex="0" role="group" aria-label="Differences">
            { for lines.iter().skip(first.saturating_sub(3)).take(LINES_MAX).map(line) }
            { (lines.len() > LINES_MAX).then(|| format!("Showing {LINES_MAX} of {} lines.", lines.len())) }
        </div>
    }
}

fn rollback(screen: &Screen, version: &VersionView, current: &VersionView, at: usize) -> Html {
    let Some(api) = screen.admin_api().cloned() else { return Html::default() };
    let (route, body) =
        (format!("rollback/keys/{}", segment(&version.key)), json!({ "version": version.id }));
    let action = Callback::from(move |done| api.send("POST", &route, Some(body.clone()), done));
    let question = format!("Roll back {} to {}?", version.key, when(version.at_us, screen.now_us));
    html! {
        <Confirm label="Roll back" {question} testid={format!("live-rollback-{at}")} guard={current.id.clone()} {action}>
            <p>{ format!("The rollback writes version {} again, which makes these changes on all nodes:", version.id) }</p>
            { changes(Some(current), version) }
        </Confirm>
    }
}
