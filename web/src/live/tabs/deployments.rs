//! The inventory: the revisions of each key, the machines that run them, and their incidents.

use crate::format::{age, counted};
use crate::live::api::{segment, use_get};
use crate::live::model::link::Tab;
use crate::live::model::overview_tab::remedy::Remedy;
use crate::live::model::sources::inventory::{by_revision, revision_label};
use crate::live::model::values::{escape_direction, shown_key};
use crate::live::panel::cells::{self, chip, key_link, more, node_link, note, period, some_of};
use crate::live::panel::command::ShellCommand;
use crate::live::screen::Screen;
use crate::ui::{Panel, Tone};
use rumormill_api::history::KeyHistory;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_core::NodeId;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of machines in an incident, and of revisions in the summary of a key.
const NAMED_MAX: usize = 3;

/// Maximum number of machines of one revision that are listed before the user expands the others.
const EXPANDED_MAX: usize = 5;

/// Renders a summary of up to `limit` keys, or nothing if no machine has reported.
pub(super) fn panel(screen: &Screen, limit: usize) -> Html {
    let deployments = &screen.view().queries.inventory.deployments;
    if deployments.is_empty() {
        return Html::default();
    }
    let row = |deployment: &DeploymentView| {
        let groups = by_revision(deployment);
        let revisions = groups.iter().map(|group| revision_title(deployment, group).into());
        let machines: Vec<_> = deployment.machines.iter().collect();
        html! {
            <li class="live-deployment">
                { heading(key_link(screen, &deployment.key), &machines) }
                <p class="muted">{ some_of(revisions, NAMED_MAX) }</p>
                { admission(deployment) }
            </li>
        }
    };
    html! {
        <Panel title="Deployments" testid="live-deployments">
            <ul class="live-list">{ for deployments.iter().take(limit).map(row) }</ul>
            if deployments.len() > limit { { more("All deployments", &screen.link.to(Tab::Events)) } }
        </Panel>
    }
}

/// Renders the machines that use `key` by revision, or nothing if there are none.
pub(super) fn machines(screen: &Screen, key: &str) -> Html {
    let deployments = &screen.view().queries.inventory.deployments;
    let Some(deployment) = deployments.iter().find(|deployment| deployment.key == key) else {
        return Html::default();
    };
    let row = |group: Vec<&MachineView>| {
        let (first, others) = group.split_at(group.len().min(EXPANDED_MAX));
        html! {
            <li key={format!("{:?}", group[0].revision)} class="live-deployment" data-testid="live-revision">
                { heading(revision_title(deployment, &group).into(), &group) }
                { machine_list(screen, first) }
                { remedies(screen, deployment, first) }
                if !others.is_empty() {
                    <details><summary>{ counted(MachineView::count(others.iter().copied()), "more machine", "more machines") }</summary>{ machine_list(screen, others) }</details>
                }
            </li>
        }
    };
    html! {
        <Panel title="Machines by revision" testid="live-machines">
            { load_error(screen) }
            { admission(deployment) }
            <ul class="live-list">{ for by_revision(deployment).into_iter().map(row) }</ul>
        </Panel>
    }
}

/// Renders up to `limit` incidents of deployments and of leaves.
pub(super) fn incidents(
    screen: &Rc<Screen>,
    is_wanted: &dyn Fn(&DeploymentIncident) -> bool,
    node: Option<&str>,
    limit: usize,
) -> Html {
    let inventory = &screen.view().queries.inventory;
    let row = |incident: &DeploymentIncident| {
        let is_named =
            |machine: &&MachineView| machine.is_drift && node.is_none_or(|node| node == machine.node);
        let deployment = inventory.deployments.iter().find(|deployment| deployment.key == incident.key);
        let (testid, details) = if incident.is_open_drift() {
            let details = deployment.map(|deployment| {
                let named: Vec<_> = deployment.machines.iter().filter(is_named).take(NAMED_MAX).collect();
                html! {
                    <>
                        { machine_list(screen, &named) }
                        { remedies(screen, deployment, &named) }
                    </>
                }
            });
            ("live-drift", details.unwrap_or_default())
        } else {
            ("live-deployment-incident", note(escape_direction(&incident.detail)))
        };
        let stall_remedy = if incident.is_open() && incident.kind == DeploymentIncident::STALL {
            deployment.and_then(Remedy::of_waiting_machines)
        } else {
            None
        };
        let label = if incident.is_open() {
            cells::severity(incident.severity())
        } else {
            chip(Tone::Still, "resolved")
        };
        html! {
            <li class="live-deployment" data-testid={testid}>
                <div class="live-incident-head"><h3>{ escape_direction(&incident.title) }</h3>{ label }</div>
                <p class="muted live-note">
                    { period(screen, incident.since_us, incident.until_us, false) }
                    if incident.is_open() { <Origin screen={Rc::clone(screen)} name={incident.key.clone()} /> }
                </p>
                { details }
                if let Some(found) = &stall_remedy { <div class="live-remedy">{ remedy(found) }</div> }
                { more("All machines", &screen.link.to_key(&incident.key)) }
            </li>
        }
    };
    let rows: Vec<_> =
        inventory.incidents.iter().filter(|incident| is_wanted(incident)).take(limit).map(row).collect();
    html! { if !rows.is_empty() { <ul class="live-list">{ for rows }</ul> } }
}

#[derive(PartialEq, Properties)]
struct OriginProps {
    screen: Rc<Screen>,
    /// The key.
    name: String,
}

/// Says when the key's present value was written, and by which token and node.
#[component]
fn Origin(OriginProps { screen, name }: &OriginProps) -> Html {
    let view = screen.view();
    let entry = view.register(name);
    let stamp_us = entry.and_then(|entry| entry.stamp_us);
    let route = format!("history/keys/{}?limit=1", segment(name));
    let history = use_get::<KeyHistory>(screen.history_api(), route, stamp_us.unwrap_or(0));
    let version = history.as_deref().and_then(|history| history.as_ref().ok()?.versions.first());
    // A commit has the timestamp of its rollout's start, and only the history has its real time.
    let Some(at_us) = version.map(|version| version.at_us).or(stamp_us) else { return Html::default() };
    let token = version.and_then(|version| version.token.as_ref()).filter(|token| !token.is_empty());
    html! {
        <>
            { " · deployed at " }{ cells::time(screen, at_us) }
            if let Some(token) = token { { " by " }<b>{ escape_direction(token) }</b> }
            { entry.and_then(|entry| entry.author.as_ref()).map(|node| format!(" on {node}")) }
        </>
    }
}

/// Renders the first remedy for each state among `machines`.
fn remedies(screen: &Screen, deployment: &DeploymentView, machines: &[&MachineView]) -> Html {
    let mut states = Vec::new();
    let mut items = Vec::new();
    for machine in machines {
        if !states.contains(&machine.state)
            && let Some(found) = Remedy::of_machine(deployment, machine, screen.view().instances())
        {
            states.push(machine.state);
            items.push(html! { <div class="live-remedy"><b>{ machine.state.as_str() }{ ": " }</b>{ remedy(&found) }</div> });
        }
    }
    items.into_iter().collect()
}

pub(super) fn remedy(Remedy { advice, command }: &Remedy) -> Html {
    html! {
        <>
            <span class="muted">{ advice.clone() }</span>
            if let Some(text) = command.clone() { <ShellCommand {text} testid="live-remedy" /> }
        </>
    }
}

/// Renders the reason that machines wait before they try a bundle.
pub(super) fn admission(deployment: &DeploymentView) -> Option<Html> {
    Some(note(escape_direction(&deployment.admission.as_ref()?.detail)))
}

pub(super) fn load_error(screen: &Screen) -> Html {
    match &screen.view().queries.inventory.error {
        Some(error) => {
            note(format!("Failed to load the inventory, so the present drift is unknown: {error}"))
        }
        None => Html::default(),
    }
}

fn revision_title(deployment: &DeploymentView, group: &[&MachineView]) -> String {
    let machines = counted(MachineView::count(group.iter().copied()), "machine", "machines");
    format!("{} on {machines}", revision_label(deployment, group[0]))
}

/// Renders a title, and counts the machines that have drifted, are offline or are confirmed.
fn heading(title: Html, machines: &[&MachineView]) -> Html {
    let count = |tone, label: &str, is_counted: fn(&MachineView) -> bool| {
        let count = MachineView::count(machines.iter().copied().filter(|machine| is_counted(machine)));
        (count > 0).then(|| chip(tone, format!("{count} {label}")))
    };
    html! {
        <div class="live-row">
            <h3>{ title }</h3>
            { count(Tone::Bad, "unhealthy", MachineView::has_failing_service) }
            { count(Tone::Warn, "drifted", |machine| machine.is_drift) }
            { count(Tone::Still, "offline", |machine| !machine.is_online) }
            { count(Tone::Good, "confirmed", |machine| machine.is_confirmed) }
        </div>
    }
}

fn machine_list(screen: &Screen, machines: &[&MachineView]) -> Html {
    html! { <ul class="live-machines">{ for machines.iter().map(|machine| machine_row(screen, machine)) }</ul> }
}

fn machine_row(screen: &Screen, machine: &MachineView) -> Html {
    let tone = match machine.state {
        _ if machine.is_drift => Tone::Warn,
        _ if machine.has_failing_service() => Tone::Bad,
        _ if machine.is_confirmed => Tone::Good,
        MachineState::Trying if machine.is_online => Tone::Busy,
        _ => Tone::Still,
    };
    let offline = if machine.is_online { "" } else { ", offline" };
    // The inventory also lists machines that are no longer members, and thus have no page.
    let node = match NodeId::new(&machine.node) {
        Ok(id) if screen.view().members.contains_key(&id) => node_link(screen, &id),
        _ => shown_key(&machine.node).into(),
    };
    let report = machine.reported_us.map(|at_us| {
        let age = age(screen.now_us.saturating_sub(at_us) / 1_000);
        format!("{} · reported {age} ago", escape_direction(&machine.path))
    });
    html! {
        <li data-testid="live-machine">
            <b>{ node }if machine.similar > 0 { { format!(" and {}", counted(machine.similar as usize, "more leaf", "more leaves")) } }</b>
            { chip(tone, format!("{}{offline}", machine.state.as_str())) }
            <p>{ escape_direction(&machine.describe()) }<span class="muted">{ report }</span></p>
        </li>
    }
}
