//! The strip that marks the incidents and the key changes of the last hour.

use crate::format::{counted, when};
use crate::live::api::use_get;
use crate::live::model::link::Tab;
use crate::live::msg::Msg;
use crate::live::panel::cells::more;
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::Panel;
use rumormill_api::causes::Group;
use rumormill_api::history::{ChangeCounts, ChangeList};
use std::ops::Range;
use yew::prelude::*;

const MINUTE_US: u64 = 60_000_000;
const MINUTES: u64 = 60;

/// One minute of one lane.
struct Cell {
    /// Selects the colour.
    kind: &'static str,
    text: String,
}

struct Counts {
    minutes: ChangeCounts,
    /// The time before which changes are missing from the counts.
    loaded_since_us: Option<u64>,
}

#[component]
pub(super) fn Timeline(ScreenProps { screen }: &ScreenProps) -> Html {
    let start_us = (screen.now_us / MINUTE_US + 1).saturating_sub(MINUTES) * MINUTE_US;
    let counts = use_counts(screen, start_us);
    // The generation of a native node is its start time in milliseconds.
    let oldest_ms = screen.view().queryable().map(|member| member.generation.0).min();
    let recorded_us = match oldest_ms {
        Some(oldest_ms) if screen.view().queries.incidents.is_loaded() => oldest_ms.saturating_mul(1_000),
        _ => u64::MAX,
    };
    html! {
        <Panel title="Last hour" testid="live-timeline" actions={more("All events", &screen.link.to(Tab::Events))}>
            <div class="live-timeline">
                { lane(screen, "Incidents", start_us, &|period| incidents(screen, recorded_us, period)) }
                { counts.map(|counts| lane(screen, "Key changes", start_us, &|period| changes(&counts, period))) }
                <p class="live-axis num">
                    { for [0, 20, 40].map(|minutes| html! { <span>{ clock(start_us + minutes * MINUTE_US) }</span> }) }
                    <span>{ "now" }</span>
                </p>
            </div>
        </Panel>
    }
}

/// Renders a lane. A click opens the changes up to the end of a minute; the Events tab offers the same by keyboard.
fn lane(screen: &Screen, name: &'static str, start_us: u64, cell: &dyn Fn(Range<u64>) -> Cell) -> Html {
    let mut cells = Vec::new();
    let mut marked = 0;
    for since_us in (0..MINUTES).map(|minute| start_us + minute * MINUTE_US) {
        let Cell { kind, text } = cell(since_us..since_us + MINUTE_US);
        marked += usize::from(!matches!(kind, "unknown" | "none" | "healthy"));
        let link = screen.link.to_changes_before(since_us + MINUTE_US);
        let onclick = screen.send::<MouseEvent>(move || Msg::Open(link.clone()));
        cells.push(
            html! { <span data-kind={kind} title={format!("{}: {text}", clock(since_us))} {onclick} /> },
        );
    }
    let label = format!("{name} in {marked} of the last {MINUTES} minutes");
    html! { <><span>{ name }</span><div class="live-lane" role="img" aria-label={label}>{ for cells }</div></> }
}

fn incidents(screen: &Screen, recorded_us: u64, period: Range<u64>) -> Cell {
    let groups = &screen.summary.groups;
    let has_failed_rollout = screen
        .view()
        .queries
        .rollouts
        .incidents()
        .any(|rollout| rollout.ended_us.unwrap_or(screen.now_us) < period.end);

    let overlaps = |group: &&Group| {
        group.since_us.is_some_and(|since_us| since_us < period.end)
            && group.until_us.is_none_or(|until_us| until_us >= period.start)
    };
    let is_undated =
        |group: &Group| group.needs_attention() && (group.since_us.is_none() || group.began_earlier);
    let worst = groups.iter().find(overlaps);
    if has_failed_rollout && !worst.is_some_and(Group::needs_attention) {
        return Cell { kind: "warning", text: "A rollout failed".to_owned() };
    }
    let inventory = &screen.view().queries.inventory;
    let deployment = inventory.incidents.iter().find(|incident| {
        incident.since_us.unwrap_or(screen.now_us) < period.end
            && incident.until_us.is_none_or(|until_us| until_us >= period.start)
    });
    if let Some(incident) = deployment
        && !worst.is_some_and(Group::needs_attention)
    {
        return Cell {
            kind: if incident.is_open() { "warning" } else { "info" },
            text: incident.title.clone(),
        };
    }
    match worst {
        Some(worst) => Cell { kind: worst.severity.as_str(), text: worst.title.clone() },
        None if period.end <= recorded_us || groups.iter().any(is_undated) => {
            Cell { kind: "unknown", text: "not recorded".to_owned() }
        }
        None => Cell { kind: "healthy", text: "no recorded incident".to_owned() },
    }
}

/// Loads the number of changes in each minute from `start_us` on.
#[hook]
fn use_counts(screen: &Screen, start_us: u64) -> Option<Counts> {
    let api = screen.history_api();
    // A node before version 0.4.0 can only list its latest changes.
    let (counting, listing) = if screen.view().supports_diagnosis() { (api, None) } else { (None, api) };
    let counted = use_get::<ChangeCounts>(counting, "history/minutes".to_owned(), screen.store_revision);
    let listed =
        use_get::<ChangeList>(listing, "history/changes?limit=1000".to_owned(), screen.store_revision);
    match (counted.as_deref(), listed.as_deref()) {
        (Some(Ok(minutes)), _) if minutes.enabled => {
            Some(Counts { minutes: minutes.clone(), loaded_since_us: None })
        }
        (_, Some(Ok(list))) if list.enabled => Some(count_list(list, start_us)),
        _ => None,
    }
}

fn count_list(list: &ChangeList, start_us: u64) -> Counts {
    let mut minutes = ChangeCounts::default();
    minutes.since_us = list.since_us;
    minutes.start_us = start_us;
    for minute in (start_us / MINUTE_US..).take(MINUTES as usize) {
        minutes
            .counts
            .push(list.changes.iter().filter(|change| change.at_us / MINUTE_US == minute).count() as u32);
    }
    Counts { minutes, loaded_since_us: list.next_before_us }
}

fn changes(Counts { minutes, loaded_since_us }: &Counts, period: Range<u64>) -> Cell {
    let index = period.start.checked_sub(minutes.start_us).map(|offset_us| offset_us / MINUTE_US);
    let count = index.and_then(|index| minutes.counts.get(index as usize)).map_or(0, |count| *count as usize);
    let is_cut_off = Some(period.start) < *loaded_since_us;
    let kind = match count {
        0 if is_cut_off => return Cell { kind: "unknown", text: "not loaded".to_owned() },
        0 if period.end <= minutes.since_us => {
            return Cell { kind: "unknown", text: "not recorded".to_owned() };
        }
        0 => "none",
        1..10 => "few",
        _ => "many",
    };
    let bound = if is_cut_off { "at least " } else { "" };
    Cell { kind, text: format!("{bound}{}", counted(count, "change", "changes")) }
}

/// Formats the hour and the minute.
fn clock(at_us: u64) -> String {
    when(at_us, at_us)[.."00:00".len()].to_owned()
}
