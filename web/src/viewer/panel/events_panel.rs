//! The panel that lists the events of a simulation or recording up to the playback position.

use crate::protocol::event_text::{MessageId, Topic};
use crate::ui::events::{EventList, Placeholder, SHOWN_MAX, row, switch};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::panel::navigation::back;
use yew::prelude::*;

pub fn events(view: &Viewer, on: &Callback<ViewAction>) -> Html {
    let rows = view.shown_lines(SHOWN_MAX).into_iter().map(|line| {
        let inspect = line.message.map(|MessageId { from, number }| {
            on.reform(move |_| ViewAction::MessageOf(from.clone(), number))
        });
        row(line.number, line.topic.as_str(), view.time(line.at_us), line.text, inspect)
    });
    let is_only = view.display.filter.node.is_some();
    let scope = view.selection.node.map(|node| {
        let onclick = on.reform(move |_| ViewAction::OnlySelected(!is_only));
        switch(format!("Only {}", view.display_name(node)), None, "only-selected".into(), is_only, onclick)
    });
    EventList {
        prefix: "",
        filter: &view.display.filter,
        on_filter: on.reform(ViewAction::Filter),
        topics: &Topic::ALL,
        scope: scope.unwrap_or_default(),
        actions: back(on),
        notes: html! { <p class="field-hint">{ "The list has a size limit, and drops membership events first." }</p> },
        rows: rows.collect(),
        empty: (!view.latest.log.has_any(view.latest.now_us)).then_some(Placeholder { title: "No events yet", hint: "Press Play, or step through the events." }),
    }
    .html()
}
