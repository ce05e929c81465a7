//! Lists of key changes: the filtered list in the Events tab, and the changes that relate to an incident.

use super::change_row::{Rows, use_rows};
use crate::format::{counted, when};
use crate::live::api::use_get;
use crate::live::model::keys_tab::changes::{Filter, bursts};
use crate::live::model::link::Link;
use crate::live::model::values::{escape_direction, shown_key};
use crate::live::panel::cells::{more, note};
use crate::live::screen::{Screen, ScreenProps};
use crate::route::encode;
use crate::ui::{Choice, Panel, SelectField, TextField};
use rumormill_api::history::{ChangeList, Diagnosis, VersionState};
use std::rc::Rc;
use yew::prelude::*;

/// Number of rows in the list of the latest changes, which the event table follows, and on a page of older ones.
const LATEST_ROWS: usize = 8;
const OLDER_ROWS: usize = 30;

/// Time for which a partition may have existed before it was detected, in microseconds.
const UNDETECTED_US: u64 = 30_000_000;

/// Loads as many changes as the node returns in one response.
#[hook]
fn use_changes(
    screen: &Screen,
    prefix: &str,
    before_us: Option<u64>,
) -> Option<Rc<Result<ChangeList, String>>> {
    let mut route = format!("history/changes?limit=1000&prefix={}", encode(prefix));
    if let Some(before_us) = before_us {
        route += &format!("&before_us={before_us}");
    }
    use_get(screen.history_api(), route, screen.store_revision)
}

/// Lists the latest changes of all keys, or those before the time in the URL.
#[component]
pub(super) fn RecentChanges(ScreenProps { screen }: &ScreenProps) -> Html {
    let Link { before_us, changes: filter, .. } = &screen.link;
    let list = use_changes(screen, &filter.prefix, *before_us);
    let rows = use_rows(screen);
    let is_available = screen.history_api().is_some();
    let content = match list.as_deref() {
        _ if !is_available && before_us.is_none() => return Html::default(),
        _ if !is_available => note("The history needs the admin role."),
        None => note("Loading…"),
        Some(Err(why)) => note(format!("Failed to load the history: {why}")),
        Some(Ok(ChangeList { enabled: false, .. })) => note("The connected node records no history."),
        Some(Ok(list)) => filtered(screen, list, &rows),
    };
    let title = match before_us {
        Some(before_us) => format!("Key changes before {}", when(*before_us, screen.now_us)),
        None => "Recent key changes".to_owned(),
    };
    let latest = Link { before_us: None, ..screen.link.clone() };
    let actions = html! { if before_us.is_some() { { more("Latest", &latest) } } };
    html! { <Panel {title} testid="live-changes" {actions}>{ filter_fields(screen) }{ content }</Panel> }
}

fn filter_fields(screen: &Screen) -> Html {
    let Filter { prefix, node, token } = screen.link.changes.clone();
    let mut names: Vec<AttrValue> = screen.rows.iter().map(|row| row.id.to_string().into()).collect();
    if !node.is_empty() && names.iter().all(|name| *name != node) {
        names.push(node.clone().into());
    }
    let mut options = vec![Choice::new("", "Any")];
    options.extend(names.into_iter().map(|name| Choice::new(name.clone(), name)));
    html! {
        <div class="live-filters">
            <TextField label="Key prefix" id="live-filter-prefix" value={prefix} oninput={screen.filter(|link| &mut link.changes.prefix)} />
            <TextField label="Token name" id="live-filter-token" value={token} oninput={screen.filter(|link| &mut link.changes.token)} />
            <SelectField label="Node" id="live-filter-node" value={node} {options} onchange={screen.filter(|link| &mut link.changes.node)} />
        </div>
    }
}

fn filtered(screen: &Screen, list: &ChangeList, rows: &Rows) -> Html {
    let matching: Vec<_> = list.changes.iter().filter(|change| screen.link.changes.matches(change)).collect();
    let bursts = bursts(&matching);
    let limit = if screen.link.before_us.is_some() { OLDER_ROWS } else { LATEST_ROWS };
    let searched = counted(list.changes.len(), "change", "changes");
    html! {
        <>
            <ul class="live-list">{ for bursts.iter().take(limit).map(|burst| rows.row(burst, bursts.len() == 1)) }</ul>
            <p class="muted live-row">
                { format!("{} of {searched} match. Counters, sets and values with a TTL have no history.", matching.len()) }
                if let Some(next) = bursts.get(limit) {
                    { rows.older(next[0]) }
                } else if list.next_before_us.is_some() {
                    { more("Older changes", &Link { before_us: list.next_before_us, ..screen.link.clone() }) }
                }
            </p>
        </>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub(super) struct CandidatesProps {
    pub screen: Rc<Screen>,
    pub service: String,
}

/// Shows the node's diagnosis of a failing service.
#[component]
pub(super) fn Candidates(CandidatesProps { screen, service }: &CandidatesProps) -> Html {
    let api = screen.history_api();
    let route = format!("history/diagnosis?service={}", encode(service));
    // Instances fail and recover without a write.
    let revision = (screen.store_revision << 32) + screen.summary.instances.passing as u64;
    let response = use_get::<Diagnosis>(api, route, revision);
    let rows = use_rows(screen);
    let diagnosis = match response.as_deref() {
        None => return Html::default(),
        Some(Err(why)) => return note(format!("Failed to load the possible causes: {why}")),
        Some(Ok(diagnosis)) => diagnosis,
    };
    let mut parts = Vec::new();
    for edit in &diagnosis.edits {
        parts.push(note(format!("Possible cause: {}", escape_direction(edit))));
    }
    for rollout in &diagnosis.rollouts {
        parts.push(note(format!(
            "An instance failed with the value from the rollout of {}.",
            shown_key(&rollout.key)
        )));
    }
    for candidate in &diagnosis.candidates {
        parts.push(related(
            format!("Possible cause: {}", candidate.detail),
            rows.row(&[&candidate.change], true),
        ));
    }
    if parts.is_empty() && diagnosis.enabled {
        return note(format!("No recorded change is linked to this failure of {service}."));
    }
    parts.into_iter().collect()
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub(super) struct ConflictsProps {
    pub screen: Rc<Screen>,
    pub since_us: u64,
    pub until_us: u64,
}

/// Lists the writes from the time of a partition that lost a conflict.
#[component]
pub(super) fn Conflicts(ConflictsProps { screen, since_us, until_us }: &ConflictsProps) -> Html {
    let list = use_changes(screen, "", Some(*until_us));
    let rows = use_rows(screen);
    let Some(Ok(list)) = list.as_deref() else { return Html::default() };
    let during = list.changes.iter().filter(|change| change.at_us + UNDETECTED_US >= *since_us);
    let lost: Vec<_> = during.filter(|change| change.state == VersionState::Lost).collect();
    if lost.is_empty() {
        return Html::default();
    }
    let bound = if list.next_before_us > Some(*since_us) { "At least " } else { "" };
    let title = format!("{bound}{} lost a conflict", counted(lost.len(), "write", "writes"));
    related(title, lost.chunks(1).take(LATEST_ROWS).map(|change| rows.row(change, false)).collect())
}

fn related(title: String, items: Html) -> Html {
    html! { <div class="live-related"><p class="live-label">{ title }</p><ul class="live-list">{ items }</ul></div> }
}
