//! The page of one node: its state, its services, its incidents, and the actions for an administrator.

use super::{incidents, nodes, services};
use crate::format::{age, bytes, group, span};
use crate::live::api::segment;
use crate::live::model::link::Tab;
use crate::live::model::nodes_tab::members::{Health, MemberCounts, MemberRow};
use crate::live::model::state::View;
use crate::live::msg::Msg;
use crate::live::panel::cells::note;
use crate::live::panel::{confirm::Confirm, traffic::traffic};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, Fact, IconName, Panel, fact_list};
use rumormill_core::LimiterConfig;
use yew::prelude::*;

#[component]
pub(in crate::live) fn NodePage(ScreenProps { screen }: &ScreenProps) -> Html {
    let view = screen.view();
    let back = html! { <a href={screen.link.to(Tab::Nodes).href()} data-testid="live-back">{ "Nodes" }</a> };
    let Some(row) = screen
        .rows
        .iter()
        .chain(&screen.closed_tabs)
        .find(|row| Some(&row.id) == screen.link.member.as_ref())
    else {
        let name = screen.link.member.as_ref().map(ToString::to_string).unwrap_or_default();
        return html! { <><p class="live-heading">{ back }</p>{ note(format!("The cluster has no node named {name}.")) }</> };
    };
    let instances: Vec<_> = view.instances().iter().filter(|instance| instance.node == row.id).collect();
    let mut instances: Vec<_> = crate::live::model::services::grouped(instances)
        .into_iter()
        .flat_map(|service| service.instances)
        .collect();
    rumormill_core::sort::sort_by(&mut instances, |a, b| {
        (a.health == rumormill_core::Health::Up).cmp(&(b.health == rumormill_core::Health::Up))
    });
    html! {
        <>
            <header class="live-heading" data-testid="live-node-heading">
                { back }<h2>{ row.id.as_str() }</h2>{ nodes::status(screen, row) }
                <div class="buttons">{ actions(screen, row) }</div>
            </header>
            <Panel title="Details" testid="live-node-details">
                if row.is_forgotten(&view) { { note("The node has been forgotten, and will be removed within 30 seconds.") } }
                { fact_list("live-node-facts", facts(row, &view)) }
            </Panel>
            { incidents::panel(screen, Some(&row.id)) }
            <Panel title="Services" testid="live-node-services">
                if instances.is_empty() { { note("This node has no services.") } } else { { services::instance_table(screen, &instances) } }
            </Panel>
            if row.is_self { { traffic(&view) } }
        </>
    }
}

fn actions(screen: &Screen, row: &MemberRow) -> Html {
    let id = &row.id;
    let request = |method, route: String| {
        let api = screen.admin_api()?.clone();
        Some(Callback::from(move |done| api.send(method, &route, None, done)))
    };
    let member = format!("members/{}", segment(id.as_str()));
    let leave_route = if row.is_self { "leave".to_owned() } else { format!("{member}/leave") };
    let can_leave = row.address.is_some() && row.health.is_up();
    let leave = if can_leave { request("POST", leave_route) } else { None };
    let can_forget = matches!(row.health, Health::Down | Health::Left) && !row.is_forgotten(&screen.view());
    let forget = if can_forget { request("DELETE", member) } else { None };
    html! {
        <>
            if let Some(address) = row.address.clone() && !row.is_self && row.health != Health::Left {
                <Button label="Connect" icon={IconName::Link} title={format!("Show the cluster as {id} sees it")} testid="live-connect-to"
                    onclick={screen.send(move || Msg::ConnectTo(address.clone()))} />
            }
            if let Some(action) = leave {
                <Confirm label="Leave" question={format!("Make {id} leave the cluster?")} testid="live-leave" {action}>
                    <p>{ "The node hands off its writes and exits. Its instances are listed as down until you start it again or forget it." }</p>
                </Confirm>
            }
            if let Some(action) = forget {
                <Confirm label="Forget" question={format!("Forget {id}?")} testid="live-forget" {action}>
                    <p>{ "All nodes mark it as left, and remove it and its services after 30 seconds. If it is still running, it rejoins automatically." }</p>
                </Confirm>
            }
        </>
    }
}

fn facts(row: &MemberRow, view: &View) -> Vec<Fact> {
    let own = if row.is_self { view.status.as_ref() } else { None };
    let report = view.members.get(&row.id).and_then(|member| member.view.report.as_ref());
    let counters = own
        .map(|own| (own.store.version, own.totals.sent_messages, own.totals.sent_bytes, own.totals.throttled))
        .or(report.map(|report| (report.version, report.sent_messages, report.sent_bytes, report.throttled)));
    let details = view.queries.reports.get(&row.id).and_then(|report| report.details.as_ref());
    let details = if row.health.is_up() { details } else { None };
    let report_age_ms = if row.is_self { None } else { row.report_age_ms };
    let capacity = details.and_then(|details| details.capacity.as_ref());
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let facts = [
        ("Address", Some(row.host_and_hubs())),
        ("Version", text(&row.version)),
        ("Uptime", row.uptime_ms.map(age)),
        ("Zone", text(&row.zone)),
        ("Tags", text(&row.tags)),
        ("Sync", row.health.is_up().then(|| row.sync.label())),
        ("Condition", row.condition.as_ref().map(|condition| condition.statement())),
        ("Store capacity", capacity.map(|capacity| format!("{}% used", capacity.used_percent))),
        ("Active members", row.peers.map(|MemberCounts { active, known }| format!("{active} of {known}"))),
        ("Last report", report_age_ms.map(|ms| format!("{} ago", age(ms)))),
        ("Writes seen", counters.map(|(writes, ..)| group(writes))),
        (
            "Sent",
            counters.map(|(_, messages, size, _)| format!("{} messages, {}", group(messages), bytes(size))),
        ),
        ("Throttled messages", counters.map(|(.., throttled)| group(throttled))),
        ("SWIM incarnation", Some(row.incarnation.to_string())),
        (
            "Gossip",
            own.map(|own| {
                format!(
                    "{}, fanout {}, every {}",
                    own.tuning.strategy,
                    own.tuning.fanout,
                    span(own.tuning.interval_us.as_micros())
                )
            }),
        ),
        ("Rate limit", own.map(|own| rate_limit(&own.tuning.limiter))),
        ("Connections", own.map(|own| own.totals.links.to_string())),
    ];
    facts.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

fn rate_limit(limiter: &LimiterConfig) -> String {
    match limiter {
        LimiterConfig::Unlimited => "none".to_owned(),
        LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
            format!("{refill_per_s} per second, burst {capacity}")
        }
        LimiterConfig::Window { tokens, period_us, .. } => {
            format!("{tokens} per {}", span(period_us.as_micros()))
        }
    }
}
