//! The node inspector: actions, store, membership view, rate limiter and links.

use crate::format::{bytes, delay, group, hops as hop_count, seconds};
use crate::protocol::{
    Arrival, CarriedWrite, Detail, EntryLine, Hop, HopMessage, MEMBERS_SHOWN_MAX, MemberLine, MessageLine,
    NodeInternals,
};
use crate::ui::{Badge, Check, Column, Empty, Fact, Panel, Table, Tone, close, fact_list};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::model::views::no_write;
use crate::viewer::panel::diagnostics_panel;
use crate::viewer::panel::node_state::{state_tone, state_word};
use crate::viewer::panel::recorded_node::recorded_details;
use crate::viewer::panel::statistics_panel::bytes_note;
use rumormill_core::{LimiterConfig, Status};
use yew::prelude::*;

pub fn inspector(view: &Viewer, node: u32, actions: Html, on: &Callback<ViewAction>) -> Html {
    let title = format!("Node {}", view.display_name(node));
    let recorded = view.is_recording();
    let Some(detail) = view.latest.detail.as_deref().filter(|detail| detail.node == node) else {
        return html! { <Panel key="node" {title} testid="inspector" class="lab-node" /> };
    };
    let close = Html::from_iter([
        html! { <Badge text={state_word(detail.state)} tone={state_tone(detail.state)} testid="node-state" /> },
        close("Close", "node-close".into(), on.reform(|()| ViewAction::Select(None))),
    ]);
    html! {
        <Panel key="node" {title} testid="inspector" actions={close} scrolls=true class="lab-node">
            <div class="stack">
                { actions }
                { faults(detail) }
                { write_status(view, detail) }
                if let (true, Some(inside)) = (recorded, &detail.internals) {
                    { recorded_details(inside, members(view, detail, inside, on)) }
                } else if recorded {
                    <Empty title="Not recorded">{ "The file has no events from this node up to this time. Its state is inferred \
                        from other nodes' events." }</Empty>
                } else if let Some(inside) = &detail.internals {
                    { internals(view, on, detail, inside) }
                } else {
                    <Empty title="Not running">{ "Restart the node to rejoin the cluster." }</Empty>
                }
                { diagnostics_panel::peer_views(&detail.peer_views) }
            </div>
        </Panel>
    }
}

/// Renders the faults injected into a node's process, clock and network paths, if any.
fn faults(detail: &Detail) -> Html {
    let facts = detail.faults.facts();
    if facts.is_empty() {
        return Html::default();
    }
    html! {
        <section class="trouble" aria-label="Faults">
            { fact_list("node-trouble", facts) }
        </section>
    }
}

/// Renders the route by which the inspected node received the highlighted write, or the reason that it lacks
/// that write.
fn write_status(view: &Viewer, detail: &Detail) -> Html {
    html! {
        <div class="knowledge">
            <p class="field-hint" data-testid="node-write-state">{ describe_write(detail, view) }</p>
            if let Some(why) = &detail.missing_reason {
                <p class="why" data-testid="why"><b>{ "Cause: " }</b>{ &why.because }</p>
                <p class="why" data-testid="why-next"><b>{ "Delivery: " }</b>{ &why.next }</p>
            }
            if !detail.path.is_empty() {
                <details class="path" data-testid="path">
                    <summary>{ "Path" }</summary>
                    <ol>{ for detail.path.iter().map(|hop| html! { <li>{ hop_words(hop, view) }</li> }) }</ol>
                </details>
            }
        </div>
    }
}

/// Describes one hop of a write's route: its sender, receiver and time, and why the message was sent.
fn hop_words(hop: &Hop, view: &Viewer) -> String {
    let how = hop.message.map_or_else(String::new, |HopMessage { kind, cause }| {
        format!(": {kind}, because {}", cause.as_str())
    });
    format!("{} → {}, {}{how}", view.display_name(hop.from), view.display_name(hop.to), view.time(hop.at_us))
}

/// Lists a message's contents.
pub(crate) fn carried_words(line: &MessageLine, recorded: bool) -> Html {
    if !line.flight.payload {
        return html! { <p class="field-hint">{ "No payload. Messages of this kind carry only requests, responses or membership updates." }</p> };
    }
    if line.carried_writes.is_empty() {
        let words = match line.writes {
            count if recorded => {
                format!("Writes: {}. Recordings do not contain values.", group(u64::from(count)))
            }
            0 => "No writes.".to_owned(),
            1 => "1 write. Its content is no longer retained.".to_owned(),
            more => format!("{} writes. Their content is no longer retained.", group(u64::from(more))),
        };
        return html! { <p class="field-hint" data-testid="carried">{ words }</p> };
    }
    let more = line.writes.saturating_sub(line.carried_writes.len() as u32);
    html! {
        <ul class="carried" data-testid="carried">
            { for line.carried_writes.iter().map(|CarriedWrite { key, description }| html! { <li><b>{ key }</b>{ " " }<span class="mono">{ description }</span></li> }) }
            if more > 0 {
                <li class="muted">{ format!("and {more} more, including superseded writes") }</li>
            }
        </ul>
    }
}

/// Describes when and how the node received the highlighted write. If a recording does not fully cover the
/// node or the write, it cannot prove that the write is missing, so the text says "not known to have".
fn describe_write(detail: &Detail, view: &Viewer) -> String {
    let since_us = view.written_us();
    let recorded = view.is_recording();
    let is_covered = !recorded || detail.internals.is_some();
    match (detail.arrival, since_us) {
        (Some(Arrival { hops: 0, .. }), Some(_)) if recorded && detail.node != view.writer() => {
            "Loaded the write from disk.".to_owned()
        }
        (Some(Arrival { hops: 0, .. }), Some(_)) => "Origin of the write.".to_owned(),
        (Some(Arrival { at_us, .. }), Some(_)) if recorded => {
            format!("Received the write at {}.", view.time(at_us))
        }
        (None, Some(_)) if !is_covered || view.is_unrecorded(detail.node) => {
            "Not known to have the write.".to_owned()
        }
        (Some(Arrival { at_us, hops }), Some(since)) => {
            format!("Received the write {} over {}.", delay(at_us.saturating_sub(since)), hop_count(hops))
        }
        (None, Some(_)) if detail.internals.is_some() => "Has not received the write yet.".to_owned(),
        (None, Some(_)) => "Only running nodes count as having the write.".to_owned(),
        (_, None) => format!("{}.", no_write(recorded)),
    }
}

fn internals(view: &Viewer, on: &Callback<ViewAction>, detail: &Detail, inside: &NodeInternals) -> Html {
    html! {
        <>
            <section aria-label="Store">
                <h3>{ "Store" }<span class="muted num">{ writes_seen(inside.version) }</span></h3>
                { store(inside) }
            </section>
            { members(view, detail, inside, on) }
            if let Some(timers) = &inside.timers {
                { diagnostics_panel::timers(timers) }
            }
            <section aria-label="Rate limit and links">
                <h3>{ "Rate limit and links" }</h3>
                { fact_list("node-facts", facts(inside)) }
                { bytes_note() }
            </section>
        </>
    }
}

fn members(view: &Viewer, detail: &Detail, inside: &NodeInternals, on: &Callback<ViewAction>) -> Html {
    let total: u32 = inside.status_counts.iter().sum();
    let shown = inside.members.len();
    html! {
        <section aria-label="Members">
            <h3>{ "Members" }
                <span class="muted num" data-testid="believed">{ believed_words(inside) }</span></h3>
            <Check label="Colour all views by this member list" id="beliefs" checked={view.display.member_statuses} onchange={on.reform(ViewAction::Beliefs)} />
            <div class="table-frame members-frame" tabindex="0" role="region" aria-label="Member list">
                <Table caption={format!("Members as seen by {}", detail.id)} testid="members"
                    columns={vec![Column::text("Node"), Column::text("Status"), Column::text("Link")]}>
                    { for inside.members.iter().map(|member| member_row(member, &detail.id)) }
                </Table>
            </div>
            if shown == MEMBERS_SHOWN_MAX && total as usize > shown {
                <p class="field-hint">{ format!("First {shown} of {total}. Alive members are listed last.") }</p>
            }
        </section>
    }
}

fn writes_seen(count: u64) -> String {
    if count == 1 { "1 write seen".to_owned() } else { format!("{} writes seen", group(count)) }
}

fn store(inside: &NodeInternals) -> Html {
    if inside.entries.is_empty() {
        return html! { <p class="field-hint">{ "The store is empty. Use the form above to write a value." }</p> };
    }
    let row = |entry: &EntryLine| {
        let by = match (&entry.author, entry.is_counter) {
            (Some(author), _) => author.to_string(),
            (None, true) => "counter".to_owned(),
            (None, false) => String::new(),
        };
        html! {
            <tr key={format!("{}{}", entry.key, entry.is_counter)}>
                <td class="mono">{ &entry.key }</td><td class="mono value">{ &entry.value }</td><td class="muted">{ by }</td>
            </tr>
        }
    };
    html! {
        <>
            <Table caption="Store entries" testid="store"
                columns={vec![Column::text("Key"), Column::text("Value"), Column::text("Writer")]}>
                { for inside.entries.iter().map(row) }
            </Table>
            if inside.entries_omitted > 0 {
                <p class="field-hint">{ format!("and {} more", inside.entries_omitted) }</p>
            }
        </>
    }
}

fn member_row(member: &MemberLine, own: &rumormill_core::NodeId) -> Html {
    let (tone, word) = match member.status {
        Status::Alive => (Tone::Good, "alive"),
        Status::Joining => (Tone::Busy, "joining"),
        Status::Suspect => (Tone::Warn, "suspect"),
        Status::Down => (Tone::Bad, "down"),
        Status::Leaving => (Tone::Still, "leaving"),
        Status::Left => (Tone::Still, "left"),
    };
    let link = match (member.id == *own, member.linked, member.unanswered_us) {
        (true, ..) => "this node".to_owned(),
        (_, _, Some(us)) => format!("no response for {}", seconds(us)),
        (_, true, None) => "linked".to_owned(),
        _ => String::new(),
    };
    html! {
        <tr key={member.id.as_str().to_owned()}>
            <td class="mono">{ member.id.as_str() }</td>
            <td><span class={classes!("status-word", tone.class())}>{ word }</span></td>
            <td class="muted num">{ link }</td>
        </tr>
    }
}

fn believed_words(inside: &NodeInternals) -> String {
    let names = ["alive", "joining", "suspect", "down", "leaving", "left"];
    let parts = inside.status_counts.iter().zip(names).filter(|(count, _)| **count > 0);
    parts.map(|(count, name)| format!("{} {name}", group(u64::from(*count)))).collect::<Vec<_>>().join(", ")
}

fn facts(inside: &NodeInternals) -> Vec<Fact> {
    let tokens = match (inside.tokens, inside.limiter) {
        (None, _) | (_, LimiterConfig::Unlimited) => "unlimited".to_owned(),
        (Some(left), LimiterConfig::Bucket { capacity, refill_per_s, .. }) => {
            format!("{left} of {capacity}, refill {refill_per_s}/s")
        }
        (Some(left), LimiterConfig::Window { tokens, period_us, .. }) => {
            format!("{left} of {tokens}, reset every {period_us}")
        }
    };
    let pending = match inside.pending {
        0 => "none".to_owned(),
        1 => "1 member".to_owned(),
        more => format!("{more} members"),
    };
    vec![
        ("Tokens", tokens),
        ("Throttled", group(inside.throttled)),
        ("Updates queued for", pending),
        ("Links", crate::format::nodes(inside.linked.len() as u32)),
        ("Rounds", group(inside.rounds)),
        ("Sent", format!("{} messages, {}", group(inside.messages[0]), bytes(inside.bytes[0]))),
        ("Received", format!("{} messages, {}", group(inside.messages[1]), bytes(inside.bytes[1]))),
        ("State hash", format!("{:016x}", inside.hash)),
    ]
}
