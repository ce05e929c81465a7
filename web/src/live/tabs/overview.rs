//! The Overview tab: the open incidents by impact, the stage, the timeline, the fleet and the services.

use super::fleet::Fleet;
use super::timeline::Timeline;
use super::{deployments, incidents, leaves, rollouts};
use crate::format::{counted, group};
use crate::live::gossip::OverviewStage;
use crate::live::model::gossip_tab::gossip_focus::has_stage_in_overview;
use crate::live::model::labels::{Severity, short};
use crate::live::model::link::Tab;
use crate::live::model::nodes_tab::members::{MemberRow, SyncStatus};
use crate::live::model::overview_tab::fleet;
use crate::live::model::services;
use crate::live::model::sources::events::{Category, Row};
use crate::live::msg::Msg;
use crate::live::panel::cells::{self, key_link, more, node_link, note, service_link, tone};
use crate::live::panel::join_hint::join_hint;
use crate::live::screen::Screen;
use crate::live::shop::is_shop;
use crate::ui::{Button, ButtonKind, Panel, Tone};
use rumormill_api::causes::Group;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::rollouts::RolloutState;
use std::collections::BTreeSet;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of items in each list. The other tabs list all of them.
const ITEMS_MAX: usize = 6;

/// The number of recent changes in which the list of keys is found.
const CHANGES_SEARCHED: usize = 50;

/// Maximum number of open incidents, and of resolved ones.
const OPEN_MAX: usize = 4;
const RESOLVED_MAX: usize = 3;

pub(in crate::live) fn overview(screen: &Rc<Screen>) -> Html {
    let needs_tiles = fleet::needs_tiles(&screen.view());
    let has_stage = has_stage_in_overview(&screen.view());
    let has_picture = has_stage || is_shop(screen);
    html! {
        <div class="live-overview">
            <div class="live-overview-main">
                { headline(screen, has_picture) }
                { rollouts::panel(screen, "Running rollouts", &|rollout| rollout.state == RolloutState::Running) }
                if has_stage { <OverviewStage screen={Rc::clone(screen)} /> }
                <Timeline screen={Rc::clone(screen)} />
                if !needs_tiles { { deployments::panel(screen, ITEMS_MAX) } }
                { resolved(screen) }
            </div>
            <div class="live-overview-side">
                { figures(screen, has_stage) }
                if needs_tiles { <Fleet screen={Rc::clone(screen)} /> }
                { join_hint(screen) }
                { sample_offer(screen) }
                { leaves::services(screen, ITEMS_MAX) }
                { service_list(screen) }
                if has_stage { { latest_changes(screen) } }
            </div>
        </div>
    }
}

/// Renders the figures that the rest of the tab does not state.
fn figures(screen: &Screen, has_stage: bool) -> Html {
    let summary = &screen.summary;
    let figure = |tab: Tab, name: &'static str, label: &'static str, value: String, tone: Tone| {
        html! {
            <a class={classes!("live-figure", tone.class())} href={screen.link.to(tab).href()}>
                <b class="num" data-testid={format!("live-figure-{name}")}>{ value }</b><span>{ label }</span>
            </a>
        }
    };
    let of = |part: usize, whole: usize| format!("{} of {}", group(part as u64), group(whole as u64));
    let good_if = |is_good: bool, otherwise| if is_good { Tone::Good } else { otherwise };
    let instances = summary.instances;
    let open = summary.failure_count().to_string();
    let lags = screen.rows.iter().any(|row| row.sync < SyncStatus::Unknown);
    // A node whose state is not known yet must not look as if it were out of sync.
    let known =
        screen.rows.iter().filter(|row| row.health.is_up() && row.sync != SyncStatus::Unknown).count();
    let sync_label =
        if known == summary.nodes_up { "running nodes in sync" } else { "checked nodes in sync" };
    let sync_tone =
        if lags { Tone::Warn } else { good_if(summary.nodes_in_sync == summary.nodes_up, Tone::Still) };
    let mut figures = Vec::new();
    let shows_nodes = !has_stage && !summary.problems.is_empty();
    if shows_nodes {
        let nodes_tone = tone(summary.nodes_severity(), Tone::Good);
        figures.push(figure(
            Tab::Nodes,
            "nodes",
            "nodes up",
            of(summary.nodes_up, summary.nodes),
            nodes_tone,
        ));
        figures.push(figure(Tab::Nodes, "sync", sync_label, of(summary.nodes_in_sync, known), sync_tone));
    }
    if instances.total() > 0 {
        let passing = of(instances.passing, instances.total());
        let instances_tone = tone(summary.services_severity(), Tone::Good);
        figures.push(figure(Tab::Services, "instances", "instances passing", passing, instances_tone));
    }
    if summary.failure_count() > 1 {
        let incidents_tone = tone(summary.worst_severity(), Tone::Good);
        figures.push(figure(Tab::Events, "incidents", "open incidents", open, incidents_tone));
    }
    html! { if !figures.is_empty() { <div class="panel live-figures">{ for figures }</div> } }
}

/// Renders the keys that have changed last, each with its latest writer.
fn latest_changes(screen: &Screen) -> Html {
    let view = screen.view();
    let mut rows = view.events.newest(CHANGES_SEARCHED, &|row| row.category == Category::Keys);
    let mut keys = BTreeSet::new();
    rows.retain(|row| keys.insert(row.subject.clone()));
    let item = |row: &Rc<Row>| {
        let writer = row.node.as_ref().map(|node| format!(" on {}", short(node)));
        html! { <li>{ key_link(screen, &row.subject) }<span class="muted">{ cells::time(screen, row.at_us) }{ writer }</span></li> }
    };
    html! {
        if !rows.is_empty() {
            <Panel title="Latest changes" testid="live-overview-changes" actions={more("All events", &screen.link.to(Tab::Events))}>
                <ul class="live-list live-pairs">{ for rows.iter().take(ITEMS_MAX).map(item) }</ul>
            </Panel>
        }
    }
}

/// Offers sample data if the cluster has no keys and no services.
pub(super) fn sample_offer(screen: &Screen) -> Html {
    let view = screen.view();
    let is_empty = view.entries.is_empty() && view.queries.instances.as_ref().is_some_and(Vec::is_empty);
    html! {
        if is_empty && view.condition().is_well() && screen.can_write && screen.claims.prefixes.is_empty() {
            <Panel title="This cluster is empty" testid="live-empty">
                <p class="muted">{ "Sample data adds five keys under sample/, and two services that last until the connected node restarts." }</p>
                <p class="live-row"><Button label="Add sample data" kind={ButtonKind::Primary} testid="live-sample" onclick={screen.send(|| Msg::AddSampleData)} /></p>
            </Panel>
        }
    }
}

/// Renders the open incidents and the nodes' warnings, or states that there are none. A picture states that itself.
fn headline(screen: &Rc<Screen>, has_picture: bool) -> Html {
    let summary = &screen.summary;
    let hidden = summary.open().count().saturating_sub(OPEN_MAX)
        + summary.failed_rollouts.saturating_sub(OPEN_MAX)
        + summary.failed_deployments.saturating_sub(OPEN_MAX);
    let warnings = screen.rows.iter().filter_map(|row| warning(screen, row)).take(ITEMS_MAX);
    let severity = summary.problems.first().map(|problem| problem.severity.as_str());
    if has_picture && severity.is_none() && summary.open().next().is_none() {
        return Html::default();
    }
    html! {
        <section class="panel live-headline" data-severity={severity} aria-label="Open incidents" data-testid="live-open-incidents">
            if severity.is_some() {
                <h2 class="sr-only">{ "Open incidents" }</h2>
            } else if screen.view().queries.instances.is_none() {
                <h2>{ "Waiting for the node’s instances…" }</h2>
            } else if !screen.view().is_current() {
                <h2>{ "No current data" }</h2>
            } else {
                <h2 class="live-all-clear">{ "No failures" }</h2>
            }
            if severity.is_none() { { last_incident(screen) } }
            { incidents::list(screen, &Group::is_open, OPEN_MAX, true) }
            { rollouts::list(screen, &|rollout| rollout.is_incident, OPEN_MAX) }
            { deployments::incidents(screen, &DeploymentIncident::is_open, None, OPEN_MAX) }
            { deployments::load_error(screen) }
            <ul class="live-list">{ for warnings }</ul>
            if hidden > 0 {
                <a class="live-more" href={screen.link.to(Tab::Events).href()}>{ counted(hidden, "more open incident", "more open incidents") }</a>
            }
        </section>
    }
}

fn last_incident(screen: &Screen) -> Html {
    let group_end_us = screen.summary.groups.iter().filter_map(|group| group.until_us).max();
    let deployments = &screen.view().queries.inventory.incidents;
    match group_end_us.max(deployments.iter().find_map(|incident| incident.until_us)) {
        Some(until_us) => {
            note(html! { <>{ "The last incident ended at " }{ cells::time(screen, until_us) }{ "." }</> })
        }
        None if screen
            .view()
            .queries
            .rollouts
            .all()
            .iter()
            .any(|rollout| rollout.state == RolloutState::Failed) =>
        {
            note("The Events tab lists a rollout that failed earlier.")
        }
        None => Html::default(),
    }
}

/// Renders a problem that has no incident, because only the affected node knows about it.
fn warning(screen: &Screen, row: &MemberRow) -> Option<Html> {
    let text = match &row.warning {
        Some(text) => text.clone(),
        // The notice has the connected node's whole statement.
        None if row.is_self && row.sync < SyncStatus::Unknown => row.sync.label(),
        None if let Some(problem) = row.sync_problem() => problem,
        None if row.health.is_up() && row.fanout == Some(0) => {
            "Fanout 0 disables failure detection".to_owned()
        }
        None => return None,
    };
    Some(html! {
        <li class="live-incident-head">
            <h3>{ node_link(screen, &row.id) }{ ": " }{ cells::with_code(&text) }</h3>{ cells::severity(Severity::Warning) }
        </li>
    })
}

fn resolved(screen: &Rc<Screen>) -> Html {
    let is_resolved = |group: &Group| !group.is_open();
    html! {
        if screen.summary.groups.iter().any(is_resolved) {
            <Panel title="Ended" testid="live-resolved" actions={more("All incidents", &screen.link.to(Tab::Events))}>
                { incidents::list(screen, &is_resolved, RESOLVED_MAX, false) }
            </Panel>
        }
    }
}

fn service_list(screen: &Screen) -> Html {
    let view = screen.view();
    let services = services::grouped(view.instances());
    let item = |service: &services::Service<'_>| html! { <li>{ service_link(screen, service.name) }{ cells::counts(service.counts, service.counts.severity()) }</li> };
    html! {
        if !services.is_empty() {
            <Panel title={counted(services.len(), "service", "services")} testid="live-overview-services" actions={more("All services", &screen.link.to(Tab::Services))}>
                <ul class="live-list live-pairs">{ for services.iter().take(ITEMS_MAX).map(item) }</ul>
            </Panel>
        }
    }
}
