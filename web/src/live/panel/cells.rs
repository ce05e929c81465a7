//! Links, labels and tables that several tabs use. All text from the cluster is rendered as text nodes.

use crate::format::{age, at_least, when};
use crate::live::model::labels::Severity;
use crate::live::model::link::Link;
use crate::live::model::services::Counts;
use crate::live::model::values::{JsonType, as_text, direction, json_type, mask, shown_key, summary_text};
use crate::live::screen::Screen;
use crate::ui::{Column, Table, Tone, isolate_bidi};
use rumormill_api::ConditionKind;
use rumormill_api::exact::Json;
use rumormill_core::NodeId;
use yew::prelude::*;

/// Returns the tone for a severity. `fine` is the tone for the absence of a problem.
pub(in crate::live) fn tone(severity: Severity, fine: Tone) -> Tone {
    [Tone::Bad, Tone::Warn, fine][severity as usize]
}

/// Renders a coloured label whose marker has a different shape for each tone.
pub(in crate::live) fn chip(tone: Tone, text: impl Into<Html>) -> Html {
    html! { <span class={classes!("chip", tone.class())}>{ text.into() }</span> }
}

pub(in crate::live) fn severity(severity: Severity) -> Html {
    chip(tone(severity, Tone::Still), severity.as_str())
}

/// Renders how many instances are passing, or a dash if there are none.
pub(in crate::live) fn counts(counts: Counts, severity: Severity) -> Html {
    if counts.total() == 0 {
        return "–".into();
    }
    let fine = if counts.maintenance > 0 { Tone::Still } else { Tone::Good };
    chip(if counts.failing() > 0 { tone(severity, fine) } else { fine }, counts.to_string())
}

/// Renders labels or `name=value` pairs.
pub(in crate::live) fn tags(tags: Vec<String>) -> Html {
    tags.iter().map(|tag| html! { <><span class="live-tag">{ shown_key(tag) }</span>{ " " }</> }).collect()
}

/// Renders a link in the heading of a panel.
pub(in crate::live) fn more(label: &'static str, link: &Link) -> Html {
    html! { <a class="live-more" href={link.href()}>{ label }</a> }
}

/// Renders a time of day, with the day unless it is today.
pub(in crate::live) fn time(screen: &Screen, at_us: u64) -> Html {
    html! { <time class="num">{ when(at_us, screen.now_us) }</time> }
}

/// Renders a start time and a duration.
pub(in crate::live) fn period(
    screen: &Screen,
    since_us: Option<u64>,
    until_us: Option<u64>,
    began_earlier: bool,
) -> Html {
    let Some(since_us) = since_us else { return "Start not recorded".into() };
    let elapsed_ms = until_us.unwrap_or(screen.now_us).saturating_sub(since_us) / 1_000;
    let duration = if began_earlier { at_least(elapsed_ms) } else { age(elapsed_ms) };
    html! {
        <>
            if until_us.is_none() { { "Since " } }
            { time(screen, since_us) }
            if until_us != Some(since_us) { { format!(" ({duration})") } }
        </>
    }
}

pub(in crate::live) fn node_link(screen: &Screen, id: &NodeId) -> Html {
    html! { <a class="live-node-link" href={screen.link.to_member(id).href()} data-testid={format!("live-member-{id}")}>{ id.as_str() }</a> }
}

pub(in crate::live) fn service_link(screen: &Screen, name: &str) -> Html {
    html! { <a href={screen.link.to_service(name).href()} data-testid={format!("live-service-{name}")}>{ name }</a> }
}

/// Renders an instance ID as a link to its service, if the instance is still registered.
pub(in crate::live) fn instance_link(screen: &Screen, node: &NodeId, id: &str) -> Html {
    match screen.view().instances().iter().find(|instance| instance.node == *node && instance.id == id) {
        Some(instance) => {
            html! { <>{ service_link(screen, &instance.name) }{ (instance.name != id).then(|| format!(" ({id})")) }</> }
        }
        None => id.into(),
    }
}

pub(in crate::live) fn key_link(screen: &Screen, key: &str) -> Html {
    html! { <a class="mono" href={screen.link.to_key(key).href()}>{ isolate_bidi(&shown_key(key)) }</a> }
}

/// Joins items with commas, and replaces those beyond `count` by their number.
pub(in crate::live) fn some_of(items: impl ExactSizeIterator<Item = Html>, count: usize) -> Html {
    let rest = items.len().saturating_sub(count);
    let items =
        items.take(count).enumerate().map(|(at, item)| html! { <>{ (at > 0).then_some(", ") }{ item }</> });
    html! { <>{ for items }{ (rest > 0).then(|| format!(" and {rest} more")) }</> }
}

/// Renders `text`, which is a form of `value`. In JSON, each string is isolated for bidirectional layout, so
/// that right-to-left text does not reorder the surrounding quotes and numbers.
pub(in crate::live) fn value(value: &Json, text: &str) -> Html {
    let part = |(at, part): (usize, &str)| html! { <>{ (at > 0).then_some("\"") }<bdi>{ part }</bdi></> };
    let is_simple = json_type(value) == JsonType::String || text.is_ascii();
    html! { <bdi dir={direction(value)}>if is_simple { { text } } else { { for text.split('"').enumerate().map(part) } }</bdi> }
}

/// Renders the start of a key's value for a list.
pub(in crate::live) fn preview(key: &str, json: &Json) -> Html {
    let text = match as_text(json) {
        Some(text) if text.contains('\n') => mask(key, shown_key(&text)),
        _ => summary_text(key, json),
    };
    value(json, &first_line(&text))
}

/// Returns the start of a text on one line.
pub(in crate::live) fn first_line(text: &str) -> String {
    /// More characters than fit on the widest screen.
    const CHARS_MAX: usize = 400;
    text.chars().take(CHARS_MAX).map(|char| if char == '\n' { '↵' } else { char }).collect()
}

/// Renders a table. On a phone, the stylesheet stacks the cells of each row.
pub(in crate::live) fn table(
    caption: &'static str,
    testid: &'static str,
    columns: &[&'static str],
    rows: Html,
) -> Html {
    let columns: Vec<Column> = columns.iter().map(|title| Column::text(*title)).collect();
    html! { <div class="live-table"><Table {caption} {columns} {testid}>{ rows }</Table></div> }
}

/// Renders a node's text, in which backticks enclose code.
pub(in crate::live) fn with_code(text: &str) -> Html {
    let part =
        |(at, part): (usize, &str)| html! { if at % 2 == 1 { <code>{ part }</code> } else { { part } } };
    text.split('`').enumerate().map(part).collect()
}

/// Renders the warning that precedes a write on a node that may lack the current value.
pub(in crate::live) fn write_warning(screen: &Screen) -> Html {
    let view = screen.view();
    let accepts_writes = screen.can_write && view.condition().kind != ConditionKind::Refused;
    html! {
        if accepts_writes && let Some(doubt) = view.doubt() {
            <p class="live-write-warning" data-testid="live-write-warning">
                { format!("{doubt}, so a write here may replace a value that it has not received.") }
            </p>
        }
    }
}

/// Renders a sentence in place of a panel's content.
pub(in crate::live) fn note(text: impl Into<Html>) -> Html {
    html! { <p class="muted live-note">{ text.into() }</p> }
}

/// Renders a request and its outcome as a list item. `state` selects the colour.
pub(in crate::live) fn outcome(
    testid: &'static str,
    request: Html,
    state: &'static str,
    result: Html,
) -> Html {
    html! {
        <li class="outcome" data-testid={testid} data-outcome={state}>
            <span class="mono">{ request }</span><span>{ result }</span>
        </li>
    }
}
