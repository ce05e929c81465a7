//! The Overview tab: the headline figures, the animated graph, and everything that needs attention.

use super::incidents;
use crate::draw::views::ViewKind;
use crate::format::{counted, group};
use crate::live::graph::canvas::Graph;
use crate::live::model::labels::{Severity, short};
use crate::live::model::link::Tab;
use crate::live::model::members::{Health, SyncStatus};
use crate::live::model::services;
use crate::live::msg::Msg;
use crate::live::panel::cells::{self, key_link, node_link, note, service_link, tone};
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind, Panel, Tone};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of items in each list. The other tabs list all of them.
const ITEMS_MAX: usize = 6;

pub(in crate::live) fn overview(screen: &Rc<Screen>) -> Html {
    html! {
        <div class="live-overview">
            { figures(screen) }
            <section class="panel live-overview-graph" aria-label="Cluster graph"><Graph screen={Rc::clone(screen)} view={ViewKind::Ring} /></section>
            <div class="live-overview-side">
                { sample_offer(screen) }
                { open_incidents(screen) }
                { service_list(screen) }
                { recent_writes(screen) }
            </div>
        </div>
    }
}

fn figures(screen: &Screen) -> Html {
    let (summary, view) = (&screen.summary, screen.view());
    let figure = |tab: Tab, name: &'static str, label: &'static str, value: String, tone: Tone| {
        html! {
            <a class={classes!("panel", "live-figure", tone.class())} href={screen.link.to(tab).href()}>
                <b class="num" data-testid={format!("live-figure-{name}")}>{ value }</b><span>{ label }</span>
            </a>
        }
    };
    let of = |part: usize, whole: usize| format!("{} of {}", group(part as u64), group(whole as u64));
    let good_if = |is_good: bool, otherwise| if is_good { Tone::Good } else { otherwise };
    let instances = summary.instances;
    let worst = view.queries.incidents.open().map(|incident| incident.event().0).min();
    let open = if view.queries.incidents.is_loaded() {
        view.queries.incidents.open().count().to_string()
    } else {
        "–".into()
    };
    let lags = screen.rows.iter().any(|row| row.sync < SyncStatus::Unknown);
    // A node whose state is not known yet must not look as if it were out of sync.
    let known =
        screen.rows.iter().filter(|row| row.health.is_up() && row.sync != SyncStatus::Unknown).count();
    let sync_label =
        if known == summary.nodes_up { "running nodes in sync" } else { "checked nodes in sync" };
    let sync_tone =
        if lags { Tone::Warn } else { good_if(summary.nodes_in_sync == summary.nodes_up, Tone::Still) };
    html! {
        <div class="live-figures">
            { figure(Tab::Nodes, "nodes", "nodes up", of(summary.nodes_up, summary.nodes), good_if(summary.nodes_up == summary.nodes, Tone::Bad)) }
            { figure(Tab::Services, "instances", "instances passing", of(instances.passing, instances.total()),
                tone(instances.severity(), good_if(instances.total() > 0, Tone::Still))) }
            { figure(Tab::Nodes, "sync", sync_label, of(summary.nodes_in_sync, known), sync_tone) }
            { figure(Tab::Events, "incidents", if open == "1" { "open incident" } else { "open incidents" }, open, tone(worst.unwrap_or(Severity::Info), Tone::Good)) }
        </div>
    }
}

/// Offers sample data if the cluster has no keys and no services.
pub(super) fn sample_offer(screen: &Screen) -> Html {
    let view = screen.view();
    let is_empty = view.entries.is_empty() && view.queries.instances.as_ref().is_some_and(Vec::is_empty);
    html! {
        if is_empty && screen.can_write && screen.claims.prefixes.is_empty() {
            <Panel title="This cluster is empty" testid="live-empty">
                <p class="muted">{ "Sample data adds five keys under sample/, and two services that last until the connected node restarts." }</p>
                <p class="live-row"><Button label="Add sample data" kind={ButtonKind::Primary} testid="live-sample" onclick={screen.send(|| Msg::AddSampleData)} /></p>
            </Panel>
        }
    }
}

fn more(screen: &Screen, tab: Tab, label: &'static str) -> Html {
    html! { <a class="live-more" href={screen.link.to(tab).href()}>{ label }</a> }
}

fn open_incidents(screen: &Screen) -> Html {
    let view = screen.view();
    let open: Vec<_> = view.queries.incidents.open().collect();
    // A storage or sync problem has no incident, because only the affected node knows about it. Nor is a
    // graceful leave an open incident, but it explains failing instances.
    let warnings = screen.rows.iter().filter_map(|row| {
        let text = row.warning.clone().or((row.sync < SyncStatus::Unknown).then(|| format!("Sync: {}", row.sync.label())));
        let is_missed = row.health == Health::Left && row.instances.total() > 0;
        let text = text.or(is_missed.then(|| "The node has left. Its instances are down until it returns or is forgotten.".to_owned()))?;
        Some(html! { <li><p>{ cells::severity(Severity::Warning) }{ node_link(screen, &row.id) }</p><p>{ text }</p></li> })
    });
    let mut items: Vec<Html> =
        open.iter().map(|incident| incidents::summary(screen, incident)).take(ITEMS_MAX).collect();
    items.extend(warnings.take(ITEMS_MAX));
    html! {
        <Panel title="Open incidents" testid="live-open-incidents" actions={more(screen, Tab::Events, "All incidents")}>
            if items.is_empty() {
                { note(if view.queries.incidents.is_loaded() { "None." } else { "The node has not reported its incidents." }) }
            } else {
                <ul class="live-list live-incident-list">{ for items }</ul>
            }
            if open.len() > ITEMS_MAX { { note(format!("And {} more.", open.len() - ITEMS_MAX)) } }
        </Panel>
    }
}

fn service_list(screen: &Screen) -> Html {
    let view = screen.view();
    let services = services::grouped(view.instances());
    let item = |service: &services::Service<'_>| html! { <li>{ service_link(screen, service.name) }{ cells::counts(service.counts) }</li> };
    html! {
        if !services.is_empty() {
            <Panel title={counted(services.len(), "service", "services")} testid="live-overview-services" actions={more(screen, Tab::Services, "All services")}>
                <ul class="live-list live-pairs">{ for services.iter().take(ITEMS_MAX).map(item) }</ul>
            </Panel>
        }
    }
}

fn recent_writes(screen: &Screen) -> Html {
    let changes = screen
        .view()
        .events
        .newest(ITEMS_MAX / 2, &|row| row.category == crate::live::model::events::Category::Keys);
    // The times are those of arrival, which differ from those of the writes after a restart or a partition.
    let node = screen.view().node().map(short).unwrap_or_default();
    html! {
        if !changes.is_empty() {
            <Panel title={format!("Last applied on {node}")} testid="live-overview-keys" actions={more(screen, Tab::Keys, "All keys")}>
                <ul class="live-list live-pairs">
                    { for changes.iter().map(|row| html! { <li>{ key_link(screen, &row.subject) }<span class="muted">{ cells::time(screen, row.at_us) }</span></li> }) }
                </ul>
            </Panel>
        }
    }
}
