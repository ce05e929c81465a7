//! The panel with the details of one member, and a button to make that member the observed node.

use crate::format::{age, bytes, counted, group, time_of_day, when};
use crate::live::model::knowledge::{self, Health, MemberRow};
use crate::live::model::measure::Measure;
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use crate::live::model::{way, words};
use crate::live::panel::members::{contact, place, sees};
use crate::live::picture::legend::health_mark;
use crate::live::session::Model;
use crate::ui::{Button, Fact, IconName, Panel, fact_list};
use rumormill_api::StatusView;
use rumormill_core::{Duration, Instant, LimiterConfig, NodeId};
use yew::prelude::*;

/// Renders the details of the selected member, or of the observed node if none is selected. `on_connect_to`
/// is called with the address of a member to observe.
pub(in crate::live) fn inspector(
    model: &Model,
    selected: Option<&NodeId>,
    actions: Html,
    on_connect_to: &Callback<String>,
    now_ms: u64,
) -> Html {
    let view = model.view.borrow();
    let wanted = selected.or(view.node());
    let Some(member) = wanted.and_then(|id| view.members.get(id)) else {
        return html! {
            <Panel title="Member" testid="live-inspector" class="live-inspector">
                <p class="muted">{ "The node has not named this member." }</p>
            </Panel>
        };
    };
    let row = knowledge::row(member, &view, now_ms);
    let facts = facts(&row, &view);
    html! {
        <Panel title={format!("Member {}", words::short(&row.id))} testid="live-inspector" class="live-inspector" {actions}
            scrolls=true>
            <p class="inspector-head">
                { health_mark(row.health) }
                <span class="muted">{ contact(&row) }</span>
            </p>
            { trouble(&row, &view) }
            if let Some(measure) = view.around.measured.as_ref().filter(|it| it.ended_ms.is_none()) {
                <p class="inspector-write" data-testid="live-inspector-write">
                    { "Written from here, " }<b class="mono">{ shown_key(&measure.key) }</b>{ wrote_at(measure) }{ ": " }
                    { way::of_member(measure, &view, &row.id, now_ms) }
                </p>
            }
            { fact_list("live-inspector-facts", facts) }
            if !row.is_self {
                { see_through(&row, on_connect_to) }
            }
        </Panel>
    }
}

/// If the member is suspected, down or has left, renders since when, the cause, and what the operator can do.
fn trouble(row: &MemberRow, view: &View) -> Html {
    let (state, advice) = match row.health {
        Health::Suspect => ("Suspected", "Unless it answers, it will count as down."),
        Health::Down if row.address.is_none() => {
            ("Down", "It is a page in a browser, which was probably closed.")
        }
        Health::Down => (
            "Down",
            "Start it again or mend the network, and it catches up by itself. If it is gone for good: ",
        ),
        Health::Left => ("Away", "It said goodbye, or was given up. If it starts again, it joins by itself."),
        _ => return Html::default(),
    };
    let incident = view.around.remembered.of_member(&row.id);
    let since = incident.map(|(incident, witness)| {
        // Name the witness: the time is that of its first suspicion, and other nodes may have reached the
        // member since.
        let what = match row.health {
            Health::Left => String::new(),
            _ => format!(", missed by {}", words::short(witness)),
        };
        let at_least = if incident.began_earlier { " at least" } else { "" };
        format!("{what}{at_least} since {}", when(incident.since_us, view.told_at().0))
    });
    let why = match incident.map(|(incident, _)| incident).filter(|incident| !incident.reason.is_empty()) {
        _ if row.health == Health::Left => String::new(),
        Some(incident) => format!("The last link to {} failed: {}. ", place(row), incident.reason),
        None => "It gave no answer. ".to_owned(),
    };
    html! {
        <p class="why inspector-write" data-testid="live-inspector-trouble">
            <b>{ state }{ since }{ ". " }</b>{ why }{ advice }
            if row.health == Health::Down && row.address.is_some() {
                <code>{ format!("rumormill forget {}", row.id) }</code>
            }
        </p>
    }
}

/// Formats the time of a write as a phrase, or returns an empty string if the time is not known yet.
pub(in crate::live) fn wrote_at(measure: &Measure) -> String {
    let at = |us| format!(" at {}", time_of_day(Instant::from_micros(us)));
    measure.wrote_us.map(at).unwrap_or_default()
}

fn see_through(row: &MemberRow, on_connect_to: &Callback<String>) -> Html {
    let Some(address) = row.address.clone() else {
        return html! { <p class="muted">{ "It has no address, so it cannot be looked through." }</p> };
    };
    if !row.health.is_active() {
        return Html::default();
    }
    let onclick = on_connect_to.reform(move |()| address.clone());
    html! {
        <p class="inspector-act">
            <Button label={format!("See through {}", words::short(&row.id))} icon={IconName::Link} testid="live-see-through" {onclick} />
        </p>
    }
}

fn facts(row: &MemberRow, view: &View) -> Vec<Fact> {
    let mut facts: Vec<Fact> = Vec::new();
    let mut add = |name: &'static str, value: String| facts.push((name, value));
    if row.health.is_active() {
        add("Knows", row.knowledge.words());
        add("Sees active", sees(row));
    }
    if let Some(age_ms) = row.report_age_ms {
        add("Last report", format!("{} ago", age(age_ms)));
    }
    let report = view.members.get(&row.id).and_then(|member| member.view.report.as_ref());
    match (row.is_self, view.status.as_deref(), report) {
        (true, Some(status), _) => own_facts(status, &mut add),
        (_, _, Some(report)) => {
            add("Sent", sent(report.sent_messages, report.sent_bytes));
            add("Limiter", limiter(report.tokens, report.throttled));
            add("Writes seen", group(report.version));
        }
        _ => {}
    }
    add("Name", row.id.to_string());
    let tags = words::tags(view.members.get(&row.id).into_iter().flat_map(|member| &member.view.tags));
    if !tags.is_empty() {
        add("Tags", tags);
    }
    add("Address", row.address.clone().unwrap_or_else(|| "none".to_owned()));
    add("Incarnation", row.incarnation.to_string());
    facts
}

fn own_facts(status: &StatusView, add: &mut impl FnMut(&'static str, String)) {
    let totals = &status.totals;
    let tuning = &status.tuning;
    add("Sent", sent(totals.sent_messages, totals.sent_bytes));
    add("Received", sent(totals.received_messages, totals.received_bytes));
    add("Limiter", limiter(totals.tokens, totals.throttled));
    add("Limit", limit(&tuning.limiter));
    add("Strategy", format!("{}, fanout {}", tuning.strategy, tuning.fanout));
    add("Interval", seconds(tuning.interval_us));
    add("Rounds", group(totals.rounds));
    add("Links", totals.links.to_string());
    add("Changes wait for", counted(totals.pending as usize, "member", "members"));
    add("Writes seen", group(status.store.version));
    add("Up for", age(status.uptime_ms));
    add("Version", format!("{}, process {}", status.version, status.pid));
}

fn sent(messages: u64, count: u64) -> String {
    format!("{} messages, {}", group(messages), bytes(count))
}

fn limiter(tokens: Option<u32>, throttled: u64) -> String {
    match tokens {
        None => "no limit".to_owned(),
        Some(tokens) => format!("{tokens} tokens left, {} put off", group(throttled)),
    }
}

fn limit(limiter: &LimiterConfig) -> String {
    match limiter {
        LimiterConfig::Unlimited => "none".to_owned(),
        LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
            format!("bucket of {capacity}, {refill_per_s} per second")
        }
        LimiterConfig::Window { tokens, period_us, .. } => format!("{tokens} per {}", seconds(*period_us)),
    }
}

fn seconds(span: Duration) -> String {
    match span.as_micros() {
        micros if micros < 1_000_000 => format!("{} ms", micros / 1_000),
        micros => format!("{} s", micros as f64 / 1e6),
    }
}
