//! The recorded versions of the selected key.

use super::change_row::preview;
use crate::live::api::{segment, use_get};
use crate::live::model::keys_tab::changes::Undo;
use crate::live::msg::{Modal, Msg};
use crate::live::panel::cells::{self, node_link, note};
use crate::live::panel::diff;
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, Panel, Tone};
use rumormill_api::history::{KeyHistory, VersionState, VersionView};
use rumormill_core::Kind;
use yew::prelude::*;

/// Maximum number of versions of one key that are listed. `rumormill history` lists all of them.
const VERSIONS_MAX: usize = 50;

#[component]
pub(super) fn KeyVersions(ScreenProps { screen }: &ScreenProps) -> Html {
    let view = screen.view();
    let key = screen.link.key.clone().unwrap_or_default();
    let has_history = view.entries_of(&key).all(|entry| entry.kind == Kind::Register);
    let api = if has_history { screen.admin_api().cloned() } else { None };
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
        Some(Ok(KeyHistory { enabled: false, .. })) => note("The connected node records no history."),
        Some(Ok(KeyHistory { versions, .. })) if versions.is_empty() => note(
            screen
                .view()
                .absence("No versions are recorded. Counters, sets and values with a TTL have no history."),
        ),
        Some(Ok(KeyHistory { versions, .. })) => {
            let shown_at =
                versions.iter().position(|version| Some(&version.id) == selected.as_ref()).unwrap_or(0);
            let row = |(at, version): (usize, &VersionView)| {
                let select = selected.setter();
                let id = version.id.clone();
                html! {
                    <key={version.id.as_str()}>
                        <tr data-testid="live-version" class={(at == shown_at).then_some("is-open")}>
                            { version_cells(screen, version) }
                            <td class="live-actions">
                                <button type="button" class="button" aria-pressed={(at == shown_at).to_string()} data-testid={format!("live-diff-{at}")}
                                    onclick={move |_| select.set((at > 0).then(|| id.clone()))}>{ "Diff" }</button>
                                if version.state != VersionState::Current { { restore_button(screen, version, at) } }
                            </td>
                        </tr>
                        if at == shown_at { <tr><td colspan="6" class="live-detail">{ diff::between(screen, previous(versions, at), Some(version)) }</td></tr> }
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

/// Renders a version's time, state, value, node and token.
fn version_cells(screen: &Screen, version: &VersionView) -> Html {
    let state = match version.state {
        VersionState::Current => cells::chip(Tone::Good, "current"),
        VersionState::Lost => cells::chip(Tone::Warn, "lost a conflict"),
        _ => cells::chip(Tone::Still, "replaced"),
    };
    html! {
        <>
            <td>{ cells::time(screen, version.at_us) }</td>
            <td>{ state }</td>
            <td class="live-version-value">{ preview(version) }</td>
            <td>{ version.node.as_ref().map_or("unknown".into(), |node| node_link(screen, node)) }</td>
            <td>{ version.token.as_deref().map_or("unknown", |name| if name.is_empty() { "–" } else { name }) }</td>
        </>
    }
}

/// Returns the version that the one at index `at` replaced, if it is known.
fn previous(versions: &[VersionView], at: usize) -> Option<&VersionView> {
    versions[at + 1..].iter().find(|version| version.state != VersionState::Lost)
}

fn restore_button(screen: &Screen, version: &VersionView, at: usize) -> Html {
    let undo = Undo::Restore { key: version.key.clone(), id: version.id.clone(), at_us: version.at_us };
    let onclick = screen.send(move || Msg::Modal(Some(Modal::Undo(undo.clone()))));
    html! { <Button label="Restore this version" testid={format!("live-rollback-{at}")} {onclick} /> }
}
