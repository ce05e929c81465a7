//! The Events tab: incidents, recent key changes, and the connected node's events.

use super::changes::RecentChanges;
use super::deployments;
use super::filters::search_field;
use super::incidents;
use super::rollouts;
use crate::format::{counted, time_of_day, when};
use crate::live::model::labels::Severity;
use crate::live::model::search::Search;
use crate::live::model::sources::events::{Category, Row};
use crate::live::panel::cells::{self, instance_link, key_link, node_link, note};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, Panel, events::switch};
use rumormill_core::Instant;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of rows in the event table.
const ROWS_MAX: usize = 100;

#[component]
pub(in crate::live) fn EventsTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let changes = html! { <RecentChanges key="changes" screen={Rc::clone(screen)} /> };
    let (first, last) =
        if screen.link.before_us.is_some() { (Some(changes), None) } else { (None, Some(changes)) };
    let rollouts = rollouts::panel(screen, "Rollouts", &|rollout| !rollout.is_incident);
    let deployments = deployments::panel(screen, usize::MAX);
    html! { <>{ first }{ incidents::panel(screen, None) }{ rollouts }{ deployments }{ last }<EventTable screen={Rc::clone(screen)} /></> }
}

#[component]
fn EventTable(ScreenProps { screen }: &ScreenProps) -> Html {
    let search = Search::new(&screen.link.search);
    let shown = use_state(|| Category::ALL.map(|category| category != Category::Connections));
    // A copy of the log, while the table is paused.
    let paused = use_state(|| None);
    let view = screen.view();
    let is_wanted = |row: &Row| {
        let fields =
            [row.event, &row.subject, &row.detail, row.node.as_ref().map_or("", |node| node.as_str())];
        shown[row.category as usize] && search.matches(fields)
    };
    let rows = paused.as_ref().unwrap_or(&view.events).newest(ROWS_MAX, &is_wanted);
    let toggle = |category: Category| {
        let mut next = *shown;
        let shown = shown.clone();
        let name = category.as_str();
        next[category as usize] ^= true;
        switch(
            name.into(),
            None,
            format!("live-category-{name}"),
            !next[category as usize],
            Callback::from(move |_| shown.set(next)),
        )
    };
    let model = screen.model.clone();
    let pause = paused.clone();
    let on_pause =
        Callback::from(move |()| pause.set(pause.is_none().then(|| model.borrow().events.clone())));
    let actions = html! {
        <>
            <div class="switches" role="group" aria-label="Event types">{ for Category::ALL.map(toggle) }</div>
            { search_field("Search events", &screen.link, &screen.on) }
            <Button label="Pause" pressed={paused.is_some()} testid="live-events-pause" onclick={on_pause} />
        </>
    };
    let columns = ["Time", "Node", "Event", "Subject", "Details"];
    html! {
        <Panel title={format!("Events on {}", view.node().map_or("", |node| node.as_str()))} testid="live-events" {actions}>
            if view.events.dropped > 0 {
                <p class="field-hint" data-testid="live-events-dropped">
                    { format!("The node dropped {}, because they arrived too quickly.", counted(view.events.dropped as usize, "trace record", "trace records")) }
                </p>
            }
            if rows.is_empty() {
                { note("No matching events.") }
            } else {
                { cells::table("Events, newest first", "live-event-table", &columns, rows.iter().map(|row| event_row(screen, row)).collect()) }
            }
        </Panel>
    }
}

fn event_row(screen: &Screen, row: &Row) -> Html {
    let subject = match (row.category, &row.node) {
        (Category::Keys, _) => key_link(screen, &row.subject),
        (Category::Services, Some(node)) => instance_link(screen, node, &row.subject),
        _ => Html::default(),
    };
    // Show milliseconds, and the day unless it is today.
    let day = when(row.at_us, screen.now_us).split_off("00:00:00".len());
    html! {
        <tr data-testid="live-event">
            <td><time class="num">{ time_of_day(Instant::from_micros(row.at_us)) }{ day }</time></td>
            <td>{ row.node.as_ref().map(|node| node_link(screen, node)) }</td>
            <td class="live-event">{ row.event }if row.severity != Severity::Info { { " " }{ cells::severity(row.severity) } }</td>
            <td>{ subject }</td>
            <td class="live-detail">{ &row.detail }</td>
        </tr>
    }
}
