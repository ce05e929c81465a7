//! The panel that lists the events of a simulation or recording up to the playback position.

use crate::lab::model::action::Action;
use crate::lab::model::state::View;
use crate::lab::panel::home_panel::back;
use crate::protocol::event_text::Topic;
use crate::ui::events::{EventList, SHOWN_MAX, row, switch};
use yew::prelude::*;

pub fn events(view: &View, on: &Callback<Action>) -> Html {
    let rows = view.shown_lines(SHOWN_MAX).into_iter().map(|line| {
        let inspect =
            line.message.map(|(from, number)| on.reform(move |_| Action::MessageOf(from.clone(), number)));
        row(line.number, line.topic.as_str(), view.time(line.at_us), line.text, inspect)
    });
    let is_only = view.filter.node.is_some();
    let scope = view.selected.map(|node| {
        let onclick = on.reform(move |_| Action::OnlySelected(!is_only));
        switch(format!("Only {}", view.display_name(node)), None, "only-selected".into(), is_only, onclick)
    });
    EventList {
        prefix: "",
        filter: &view.filter,
        on_filter: on.reform(Action::Filter),
        topics: &Topic::ALL,
        scope: scope.unwrap_or_default(),
        actions: back(on),
        notes: html! { <p class="field-hint">{ "The list has a size limit, and drops membership events first." }</p> },
        rows: rows.collect(),
        empty: (!view.log.has_any(view.now_us)).then_some(("No events yet", "Press Play, or step through the events.")),
    }
    .html()
}
