//! The Key/Value tab: the key tree, and the selected key's editor, history and replication.

use super::deployments;
use super::editor::Editor;
use super::history::KeyVersions;
use super::key_list::KeyList;
use super::overview::sample_offer;
use super::replication::replication;
use super::rollouts;
use crate::format::age;
use crate::live::model::bundle::Bundle;
use crate::live::model::labels;
use crate::live::model::link::Tab;
use crate::live::model::values::{array_elements, display_text, shown_key};
use crate::live::msg::Msg;
use crate::live::panel::bundle_files::BundleFiles;
use crate::live::panel::cells::{self, node_link, note};
use crate::live::panel::confirm::{Confirm, Done, irreversible_notice};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, IconName, Tone, isolate_bidi};
use rumormill_api::Role;
use rumormill_api::exact::{Command, EntryView, Json};
use rumormill_core::Kind;
use rumormill_core::store::RESERVED_PREFIX;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of set elements or conflicting values that get their own button.
const PARTS_MAX: usize = 200;

/// Renders the tab. It stays mounted while it is hidden, so that it keeps unsaved input.
#[component]
pub(in crate::live) fn KeysTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let view = screen.view();
    let is_shown = screen.link.tab == Tab::Keys;
    let key = if is_shown { screen.link.key.as_deref() } else { None };
    let is_reserved = key.is_some_and(|key| key.starts_with(RESERVED_PREFIX));
    let is_hidden = is_reserved || key.is_some_and(|key| !screen.claims.covers(key));
    html! {
        <div class={classes!("live-keys", key.map(|_| "has-selection"))} hidden={!is_shown}>
            <KeyList model={screen.model.clone()} revision={view.entries_revision} condition={view.condition().kind} link={screen.link.clone()} on={screen.on.clone()} />
            <div class="live-key-detail">
                if is_shown { { sample_offer(screen) } }
                <section class="panel live-key" aria-label="Editor" data-testid="live-key-panel">
                    { heading(screen, key) }
                    { key.map(|key| view.entries_of(key).map(|entry| contents(screen, entry)).collect::<Html>()) }
                    if is_reserved {
                        { note("This key is reserved for the nodes.") }
                    } else if is_hidden {
                        { note("This key is outside the token’s scope.") }
                    } else if key.is_some_and(|key| view.entries_of(key).next().is_none()) {
                        { note(view.absence("This key has no value.")) }
                    }
                    <div hidden={is_hidden}><Editor screen={Rc::clone(screen)} /></div>
                </section>
                if let Some(key) = key && !is_hidden {
                    { deployments::machines(screen, key) }
                    { rollouts::panel(screen, "Latest rollout", &|rollout| rollout.key == key) }
                    <KeyVersions screen={Rc::clone(screen)} />
                    if view.condition().is_well() || view.entries_of(key).next().is_some() { { replication(screen, key) } }
                }
            </div>
        </div>
    }
}

fn heading(screen: &Screen, key: Option<&str>) -> Html {
    let Some(key) = key else {
        return html! { <header class="live-heading"><h2>{ "New key" }</h2></header> };
    };
    let view = screen.view();
    // A counter may change continuously, so a change does not block its deletion.
    let guard: String = view
        .entries_of(key)
        .filter(|entry| entry.kind != Kind::Counter)
        .map(|entry| entry.value.0.get())
        .collect();
    let action = write_action(screen, Command::Delete { key: key.to_owned() });
    html! {
        <header class="live-heading">
            <h2 class="mono" data-testid="live-key-title">{ isolate_bidi(&shown_key(key)) }</h2>
            <div class="buttons">
                <a class="button" href={screen.link.to(Tab::Keys).href()} data-testid="live-new-key">{ if screen.can_write { "New key" } else { "Close" } }</a>
                if screen.claims.role >= Role::Write && view.entries_of(key).next().is_some() {
                    <Confirm key={key} label="Delete" icon={IconName::Trash} question={format!("Delete {}?", shown_key(key))} testid="live-delete" {guard} {action}
                        is_blocked={!screen.can_write}>
                        <p>{ if screen.can_write { "The key is deleted on all nodes." } else { "Nothing is deleted, because there is no connection." } }</p>
                        { for view.entries_of(key).filter_map(labels::missing_history).map(irreversible_notice) }
                    </Confirm>
                }
            </div>
        </header>
    }
}

/// Returns the action of a dialog that sends a write. The editor shows its outcome.
fn write_action(screen: &Screen, command: Command) -> Callback<Done> {
    let on = screen.on.clone();
    Callback::from(move |done: Done| {
        on.emit(Msg::Write((command.clone(), None)));
        done.emit(Ok(String::new()));
    })
}

/// Renders an entry's metadata, and the parts of its value that the editor does not show.
fn contents(screen: &Screen, entry: &EntryView) -> Html {
    let values = if matches!(entry.kind, Kind::Set | Kind::MultiValue) {
        array_elements(&entry.value)
    } else {
        Vec::new()
    };
    let is_conflict = entry.kind == Kind::MultiValue && values.len() > 1;
    let button = |label: &'static str, testid: String, command: Command| {
        let is_repeatable = matches!(command, Command::Increment { .. });
        html! { <Button {label} {testid} {is_repeatable} disabled={!screen.can_write} onclick={screen.send(move || Msg::Write((command.clone(), None)))} /> }
    };
    let part = |(at, value): (usize, &Json)| {
        let key = entry.key.clone();
        let copy = value.clone();
        let testid = format!("live-part-{at}");
        let action = match is_conflict {
            true => html! {
                <Confirm label="Keep" question={format!("Keep only this value of {}?", shown_key(&key))} {testid}
                    guard={entry.value.0.get().to_owned()} is_blocked={!screen.can_write}
                    action={write_action(screen, Command::Put { key: key.clone(), value: copy })}>
                    <p class="mono live-value">{ display_text(value) }</p>
                    { irreversible_notice(labels::MULTI_VALUE_WITHOUT_HISTORY) }
                </Confirm>
            },
            false => button("Remove", testid, Command::Remove { key, element: copy }),
        };
        html! { <li><span class="mono live-value">{ cells::value(value, &display_text(value)) }</span>{ action }</li> }
    };
    let expiry = entry
        .expires_us
        .map(|at_us| format!(" · expires in {}", age(at_us.saturating_sub(screen.now_us) / 1_000)));
    html! {
        <>
            <p class="muted" data-testid="live-key-facts">
                { labels::kind(entry.kind) }
                if let Some(at_us) = entry.stamp_us { { " · written " }{ cells::time(screen, at_us) } }
                if let Some(author) = &entry.author { { " on " }{ node_link(screen, author) } }
                { expiry }
            </p>
            if let Some(Bundle { revision, archive }) = Bundle::parse(&entry.value) {
                <div class="live-bundle" data-testid="live-bundle">
                    <b>{ format!("Bundle {}", shown_key(&revision)) }</b>
                    <BundleFiles api={screen.bundle_api()} name={entry.key.clone()} {archive} base="" />
                    { note("To change these files, use the command rumormill deploy apply.") }
                </div>
            }
            if entry.kind == Kind::Counter {
                <p class="live-row">
                    <b class="live-counter num">{ display_text(&entry.value) }</b>
                    { button("Add 1", "live-increment".into(), Command::Increment { key: entry.key.clone(), by: 1 }) }
                </p>
            }
            if is_conflict {
                <p data-testid="live-conflict">{ cells::chip(Tone::Warn, format!("Conflict: {} concurrent values", values.len())) }</p>
            }
            if is_conflict || entry.kind == Kind::Set {
                <ul class="live-list live-pairs">{ for values.iter().enumerate().take(PARTS_MAX).map(part) }</ul>
                if values.len() > PARTS_MAX {
                    <details><summary>{ format!("All {} values", values.len()) }</summary><p class="mono live-value">{ display_text(&entry.value) }</p></details>
                }
            }
        </>
    }
}
