//! Renders the timeline, and loads the changes for its pins.

use crate::format::{age, counted, when};
use crate::live::api::use_get;
use crate::live::model::link::Tab;
use crate::live::model::overview_tab::timeline::{self, Bar, Lane, MINUTE_US, Pin, PinKind, Subject, Window};
use crate::live::model::sources::events::Category;
use crate::live::model::values::escape_direction;
use crate::live::msg::Msg;
use crate::live::panel::cells::{more, note};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Choice, Panel, Segmented};
use rumormill_api::history::{ChangeCounts, ChangeList};
use yew::prelude::*;

/// Maximum number of lanes of services.
const SERVICES_MAX: usize = 6;

/// Maximum number of changes whose keys are loaded. Earlier ones are counted by the minute.
const CHANGES_MAX: usize = 50;

/// Maximum number of rows for the labels of pins.
const LABEL_ROWS: usize = 3;

/// The periods that the user can select: their lengths in minutes, and their labels.
const PERIODS: [(&str, &str); 3] = [(FITTING, "Fit"), ("5", "5 min"), ("60", "1 h")];
const FITTING: &str = "fit";

/// Maximum number of bars or pins that the description of a lane names.
const DESCRIBED_MAX: usize = 5;

/// The key changes that the connected node has applied.
struct Changes {
    pins: Vec<Pin>,
    /// The time before which changes may be missing, in microseconds since the Unix epoch.
    known_since_us: u64,
}

#[component]
pub(super) fn Timeline(ScreenProps { screen }: &ScreenProps) -> Html {
    let period = use_state(|| AttrValue::from(FITTING));
    let changes = use_changes(screen);
    let view = screen.view();
    let mut lanes = timeline::lanes(&view, &screen.summary.groups, screen.now_us);
    let window = match period.parse::<u64>() {
        Ok(minutes) => Window::last(minutes * MINUTE_US, screen.now_us),
        Err(_) => {
            let fitting = Window::fitting(&lanes, &changes.pins, screen.now_us);
            fitting.trimmed(timeline::started_us(&view), &lanes, &changes.pins)
        }
    };
    lanes.retain(|lane| lane.subject == Subject::Nodes || lane.bars_in(window).next().is_some());
    let service_count = lanes.iter().filter(|lane| lane.subject == Subject::Service).count();
    let hidden = lanes.drain(service_count.min(SERVICES_MAX)..service_count).count();
    let change_pins = timeline::visible_pins(changes.pins, window);
    let rollout_pins = timeline::visible_pins(timeline::rollout_pins(view.queries.rollouts.all()), window);
    let has_incidents = !screen.summary.groups.is_empty();
    if *period == FITTING && !has_incidents && change_pins.is_empty() && rollout_pins.is_empty() {
        // Nothing has happened in the last hour.
        return Html::default();
    }

    let choices: Vec<_> = PERIODS.map(|(value, label)| Choice::new(value, label)).into();
    let value = (*period).clone();
    let onchange = Callback::from(move |value| period.set(value));
    let actions = html! {
        <>
            <Segmented label="Period" name="live-period" {choices} {value} {onchange} />
            { more("All events", &screen.link.to(Tab::Events)) }
        </>
    };
    let tick = |third: u64| clock(window.start_us + third * window.span_us() / 3, window);
    html! {
        <Panel title="Timeline" testid="live-timeline" {actions}>
            <div class="live-timeline">
                { pin_lane(screen, "Changes", &change_pins, changes.known_since_us, window) }
                if !rollout_pins.is_empty() { { pin_lane(screen, "Rollouts", &rollout_pins, 0, window) } }
                { for lanes.iter().map(|lane| bar_lane(screen, lane, window)) }
                <p class="live-axis num">
                    { for [0, 1, 2].map(|third| html! { <span>{ tick(third) }</span> }) }
                    <span>{ "now" }</span>
                </p>
            </div>
            if hidden > 0 { { note(format!("The Events tab lists {}.", counted(hidden, "more service", "more services"))) } }
        </Panel>
    }
}

/// Renders a lane of failures. A click opens the changes before a failure; the list of incidents offers the same by keyboard.
fn bar_lane(screen: &Screen, lane: &Lane, window: Window) -> Html {
    let describe = |bar: &Bar| {
        let duration = age((bar.until_us - bar.since_us) / 1_000);
        format!("{}: {} ({duration})", when(bar.since_us, screen.now_us), escape_direction(&bar.text))
    };
    let bar = |bar: &Bar| {
        let left = window.position(bar.since_us);
        let right = window.position(bar.until_us);
        let style = format!("right:{:.2}%;width:{:.2}%;height:{}%", 100.0 - right, right - left, bar.level);
        let onclick = open_changes_before(screen, bar.since_us);
        html! { <span class="live-failure" data-kind={bar.severity.as_str()} {style} title={describe(bar)} {onclick} /> }
    };
    let bars: Vec<&Bar> = lane.bars_in(window).collect();
    let worst = bars.iter().map(|bar| bar.severity).min();
    let descriptions = bars.iter().rev().filter(|bar| Some(bar.severity) == worst).map(|bar| describe(bar));
    let label = lane_label(screen, &lane.name, descriptions, lane.known_since_us, window);
    html! {
        <>
            <span class="live-lane-name">{ &lane.name }</span>
            <div class="live-lane" role="img" aria-label={label} data-lane={lane.name.clone()}>
                { unknown_period(lane.known_since_us, window) }
                { for bars.iter().map(|shown| bar(shown)) }
            </div>
        </>
    }
}

/// Renders pins, which are sorted from newest to oldest.
fn pin_lane(screen: &Screen, name: &'static str, pins: &[Pin], known_since_us: u64, window: Window) -> Html {
    let describe = |pin: &Pin| format!("{}: {}", when(pin.at_us, screen.now_us), pin.label());
    let mut items = Vec::new();
    let rows = timeline::label_rows::<LABEL_ROWS>(pins, window);
    let row_count = rows.iter().flatten().max().map_or(0, |last| last + 1);
    for (pin, row) in pins.iter().zip(rows) {
        let style = format!("--at:{:.2};--row:{}", window.position(pin.at_us), row.unwrap_or(0));
        let kind = match pin.kind {
            PinKind::Change => "change",
            PinKind::Rollout(state) => state.as_str(),
        };
        let onclick = match pin.kind {
            PinKind::Change => open_changes_before(screen, pin.at_us + 1),
            PinKind::Rollout(_) => {
                let link = screen.link.to_key(&pin.key);
                screen.send(move || Msg::Open(link.clone()))
            }
        };
        items.push(html! {
            <span class="live-pin" data-kind={kind} data-counted={pin.key.is_empty().then_some("")} {style} title={describe(pin)} {onclick}>
                if row.is_some() { <bdi>{ pin.label() }</bdi> }
            </span>
        });
    }
    let label = lane_label(screen, name, pins.iter().map(describe), known_since_us, window);
    html! {
        <>
            <span class="live-lane-name">{ name }</span>
            <div class="live-lane live-pins" style={format!("--rows:{row_count}")} role="img" aria-label={label} data-lane={name}>
                { unknown_period(known_since_us, window) }
                { for items }
            </div>
        </>
    }
}

fn unknown_period(known_since_us: u64, window: Window) -> Html {
    let width = window.position(known_since_us);
    html! { if width > 0.0 { <span class="live-unknown" style={format!("width:{width:.2}%")} title="Not recorded" /> } }
}

/// Describes a lane for screen readers.
fn lane_label(
    screen: &Screen,
    name: &str,
    items: impl Iterator<Item = String>,
    known_since_us: u64,
    window: Window,
) -> String {
    let mut parts: Vec<String> = items.take(DESCRIBED_MAX).collect();
    if known_since_us > window.start_us {
        parts.push(format!("not recorded before {}", when(known_since_us.min(window.end_us), screen.now_us)));
    }
    if parts.is_empty() {
        format!("{name}: nothing recorded")
    } else {
        format!("{name}: {}", parts.join("; "))
    }
}

fn open_changes_before(screen: &Screen, before_us: u64) -> Callback<MouseEvent> {
    let link = screen.link.to_changes_before(before_us);
    screen.send(move || Msg::Open(link.clone()))
}

/// Loads the changes from the history. Without one, returns the writes in the event log.
#[hook]
fn use_changes(screen: &Screen) -> Changes {
    let route = format!("history/changes?limit={CHANGES_MAX}");
    let listed = use_get::<ChangeList>(screen.history_api(), route, screen.store_revision);
    let list = listed.as_deref().and_then(|list| list.as_ref().ok()).filter(|list| list.enabled);
    let needs_counts = list.is_some_and(|list| list.next_before_us.is_some());
    let api = if needs_counts { screen.history_api() } else { None };
    let counted = use_get::<ChangeCounts>(api, "history/minutes".to_owned(), screen.store_revision);
    match list {
        Some(list) => recorded_changes(list, counted.as_deref().and_then(|counts| counts.as_ref().ok())),
        None => received_writes(screen),
    }
}

fn recorded_changes(list: &ChangeList, counts: Option<&ChangeCounts>) -> Changes {
    let mut pins = Vec::new();
    for change in &list.changes {
        pins.push(change_pin(change.local_us.unwrap_or(change.at_us), change.key.clone(), 1));
    }
    let Some(listed_since_us) = list.next_before_us else {
        return Changes { pins, known_since_us: list.since_us };
    };
    let Some(counts) = counts else { return Changes { pins, known_since_us: listed_since_us } };
    for (minute, count) in (0..).zip(&counts.counts) {
        let start_us = counts.start_us + minute * MINUTE_US;
        let end_us = start_us + MINUTE_US;
        let listed = list.changes.iter().filter(|change| (start_us..end_us).contains(&change.at_us));
        let unlisted = (*count as usize).saturating_sub(listed.count());
        if start_us < listed_since_us && unlisted > 0 {
            pins.push(change_pin(end_us.min(listed_since_us) - 1, String::new(), unlisted));
        }
    }
    Changes { pins, known_since_us: counts.since_us }
}

fn received_writes(screen: &Screen) -> Changes {
    let rows = screen.view().events.newest(CHANGES_MAX, &|row| row.category == Category::Keys);
    let pins = rows.iter().map(|row| change_pin(row.at_us, row.subject.clone(), 1)).collect();
    Changes { pins, known_since_us: rows.last().map_or(u64::MAX, |row| row.at_us) }
}

fn change_pin(at_us: u64, key: String, count: usize) -> Pin {
    Pin { at_us, kind: PinKind::Change, key, count }
}

/// Formats a time of day. The seconds matter only in a short span.
fn clock(at_us: u64, window: Window) -> String {
    let mut time = when(at_us, at_us);
    if window.span_us() > 10 * MINUTE_US {
        time.truncate("00:00".len());
    }
    time
}
