//! Renders incidents. Each row is one cause, and expands to its symptoms.

use super::changes::{Candidates, Conflicts};
use super::{deployments, rollouts};
use crate::format::natural_order;
use crate::live::model::values::escape_direction;
use crate::live::panel::cells::{self, instance_link, node_link, note, period, service_link, some_of, tone};
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind, Panel, Tone};
use rumormill_api::causes::{Cause, Group, NODE_LOST, State, Symptom};
use rumormill_api::incidents::DeploymentIncident;
use rumormill_core::ordered::Set;
use rumormill_core::{NodeId, service_name, sort::sort_by};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of incidents in the full list, and of symptoms in an expanded incident.
const ROWS_MAX: usize = 100;

/// Maximum number of nodes that a row names, and of services that it diagnoses.
const NAMED_MAX: usize = 4;

/// Renders the incidents of one node, or of all nodes.
pub(super) fn panel(screen: &Rc<Screen>, node: Option<&NodeId>) -> Html {
    let is_wanted = |group: &Group| match (node, &group.cause) {
        (None, _) => true,
        (Some(node), Cause::Partition(sides)) => sides.iter().any(|side| side.contains(node)),
        (Some(node), _) => group.nodes().contains(&node),
    };
    let count = screen.summary.groups.iter().filter(|group| is_wanted(group)).count();
    let failure_count =
        screen.summary.open().filter(|group| is_wanted(group) && group.needs_attention()).count();
    let has_rollouts = node.is_none() && screen.summary.failed_rollouts > 0;
    let inventory = &screen.view().queries.inventory;
    let node_name = node.map(NodeId::as_str);
    let is_on_node = |incident: &DeploymentIncident| {
        node_name.is_none_or(|name| incident.nodes.iter().any(|node| node == name))
    };
    let may_have_drift = inventory.error.is_some() || inventory.incidents.iter().any(is_on_node);
    let deployments = |is_open: bool| {
        let is_wanted = |incident: &DeploymentIncident| incident.is_open() == is_open && is_on_node(incident);
        deployments::incidents(screen, &is_wanted, node_name, ROWS_MAX)
    };
    let is_loaded = screen.view().queries.incidents.is_loaded();
    html! {
        <Panel title="Incidents" testid="live-incidents">
            { list(screen, &|group| is_wanted(group) && group.needs_attention(), ROWS_MAX, false) }
            if has_rollouts { { rollouts::list(screen, &|rollout| rollout.is_incident, ROWS_MAX) } }
            { deployments(true) }
            { deployments::load_error(screen) }
            if count == 0 && !has_rollouts && !may_have_drift { { note(screen.view().absence(if is_loaded { "No incidents." } else { "The node has not reported its incidents." })) } }
            { list(screen, &|group| is_wanted(group) && !group.needs_attention(), ROWS_MAX.saturating_sub(failure_count), false) }
            if count > ROWS_MAX { { note(format!("{} more are not shown.", count - ROWS_MAX)) } }
            { deployments(false) }
        </Panel>
    }
}

/// Renders up to `limit` incidents. With `has_lead`, the first is larger, and the first failure of a service
/// shows its possible causes.
pub(super) fn list(
    screen: &Rc<Screen>,
    is_wanted: &dyn Fn(&Group) -> bool,
    limit: usize,
    has_lead: bool,
) -> Html {
    let groups = screen.summary.groups.iter().enumerate().filter(|(_, group)| is_wanted(group));
    let first_service_failure = screen.summary.groups.iter().position(is_service_failure);
    let mut keys = Set::new();
    let rows = groups.take(limit).map(|(index, group)| {
        let first = &group.symptoms[0];
        let mut key = format!(
            "{} {} {}",
            first.node,
            first.instance.as_deref().unwrap_or_default(),
            first.until_us.unwrap_or(0)
        );
        while !keys.insert(key.clone()) {
            key.push('+');
        }
        let is_lead = has_lead && index == 0 && group.needs_attention();
        let shows_causes = has_lead && first_service_failure == Some(index);
        html! { <Incident {key} screen={Rc::clone(screen)} {index} {is_lead} {shows_causes} /> }
    });
    html! { <ul class="live-list">{ for rows }</ul> }
}

#[derive(Clone, Debug, PartialEq, Properties)]
struct IncidentProps {
    screen: Rc<Screen>,
    /// The incident's position in the summary.
    index: usize,
    is_lead: bool,
    shows_causes: bool,
}

#[component]
fn Incident(IncidentProps { screen, index, is_lead, shows_causes }: &IncidentProps) -> Html {
    let is_expanded = use_state(|| false);
    let toggle = is_expanded.clone();
    let groups = &screen.summary.groups;
    let group = &groups[*index];
    let is_lost = |symptom: &Symptom| {
        let has_returned = screen.rows.iter().any(|row| row.id == symptom.node && row.health.is_up());
        symptom.then.as_deref() == Some(NODE_LOST) && !has_returned
    };
    let has_lost_node = group.symptoms.iter().any(is_lost);
    let label = match group.is_open() {
        // The instance may still be failing.
        false if has_lost_node && is_service_failure(group) => "node lost",
        false => "resolved",
        true if group.needs_attention() => group.severity.as_str(),
        true => "maintenance",
    };
    let is_partition = |group: &Group| matches!(group.cause, Cause::Partition(_));
    let shows_conflicts = is_partition(group) && (*is_expanded || !groups[..*index].iter().any(is_partition));
    let diagnosed_count =
        if is_service_failure(group) && (*shows_causes || *is_expanded) { NAMED_MAX } else { 0 };
    let candidates =
        |service: &String| html! { <Candidates screen={Rc::clone(screen)} service={service.clone()} /> };
    html! {
        <li class={classes!("live-incident", is_lead.then_some("is-lead"))} data-testid="live-incident" data-state={label}>
            <div class="live-incident-head">
                <h3>{ escape_direction(&group.title) }</h3>
                if group.peak < group.severity { { cells::chip(tone(group.peak, Tone::Still), format!("was {}", group.peak.as_str())) } }
                { cells::chip(tone(group.severity, Tone::Still), label) }
            </div>
            <div class="live-incident-facts">
                <p>
                    <span>{ period(screen, group.since_us, group.until_us, group.began_earlier) }</span>
                    <span>{ subject(screen, group) }</span>
                    if !group.reason.is_empty() && !is_partition(group) { <span class="live-reason">{ escape_direction(&group.reason) }</span> }
                </p>
                if let Some(since_us) = group.since_us && screen.history_api().is_some() {
                    <a class="live-more" href={screen.link.to_changes_before(since_us).href()} data-testid="live-changes-before">{ "Changes before" }</a>
                }
                <Button label="Details" kind={ButtonKind::Quiet} pressed={*is_expanded} testid="live-incident-details"
                    onclick={move |()| toggle.set(!*toggle)} />
            </div>
            if *is_expanded { { details(screen, group) } }
            { for group.services.iter().take(diagnosed_count).map(candidates) }
            if let (Some(since_us), Some(until_us)) = (group.since_us, group.until_us) && shows_conflicts {
                <Conflicts screen={Rc::clone(screen)} {since_us} {until_us} />
            }
        </li>
    }
}

fn is_service_failure(group: &Group) -> bool {
    matches!(group.cause, Cause::Service(_) | Cause::Host(_)) && group.needs_attention()
}

/// Renders the links to the affected service and nodes.
fn subject(screen: &Screen, group: &Group) -> Html {
    let links = |mut nodes: Vec<&NodeId>| {
        sort_by(&mut nodes, |a, b| natural_order(a.as_str(), b.as_str()));
        some_of(nodes.iter().map(|node| node_link(screen, node)), NAMED_MAX)
    };
    let nodes = group.nodes();
    match &group.cause {
        Cause::Partition([larger, smaller]) => {
            html! { <>{ links(larger.iter().collect()) }{ " / " }{ links(smaller.iter().collect()) }</> }
        }
        Cause::Service(name) => {
            let place =
                if nodes.len() > NAMED_MAX { format!("{} nodes", nodes.len()).into() } else { links(nodes) };
            html! { <>{ service_link(screen, name) }{ " on " }{ place }</> }
        }
        _ => links(nodes),
    }
}

fn details(screen: &Screen, group: &Group) -> Html {
    let row = |symptom: &Symptom| {
        let subject = match &symptom.instance {
            Some(id) => instance_link(screen, &symptom.node, id),
            None => some_of(symptom.services.iter().map(|name| service(screen, name)), ROWS_MAX),
        };
        let is_unexplained = symptom.reason.is_empty()
            && symptom.instance.is_none()
            && matches!(symptom.state, State::Down | State::Suspect);
        html! {
            <tr data-testid="live-symptom">
                <td class="live-event">{ node_link(screen, &symptom.node) }</td>
                <td class="live-detail">{ subject }</td>
                <td>{ symptom.state.as_str() }{ outcome(symptom).map(|text| format!(", then {text}")) }</td>
                <td>{ period(screen, symptom.since_us, symptom.until_us, symptom.began_earlier) }</td>
                <td class="live-detail">
                    { if is_unexplained { "No response to probes".to_owned() } else { escape_direction(&symptom.reason) } }
                    <span class="muted">{ symptom.witness.as_ref().map(|node| format!(" (seen by {node})")) }</span>
                </td>
            </tr>
        }
    };
    let rows = group.symptoms.iter().take(ROWS_MAX).map(row).collect();
    html! {
        <>
            { cells::table("Symptoms, oldest first", "live-symptoms", &["Node", "Services", "State", "Time", "Reason"], rows) }
            if group.symptoms.len() > ROWS_MAX { { note(format!("Showing the first {ROWS_MAX}.")) } }
        </>
    }
}

fn service(screen: &Screen, name: &str) -> Html {
    let is_registered =
        screen.view().instances().iter().any(|instance| service_name::is_same(&instance.name, name));
    if is_registered { service_link(screen, name) } else { format!("{name} (no longer registered)").into() }
}

/// Describes how a symptom ended.
fn outcome(symptom: &Symptom) -> Option<&str> {
    Some(match symptom.then.as_deref()? {
        _ if symptom.state == State::Restarted => return None,
        "alive" | "up" => "recovered",
        "restarted" => "node restarted",
        "left" => "node left or was forgotten",
        "withdrawn" => "deregistered",
        NODE_LOST => "node left or went down",
        other => other,
    })
}
