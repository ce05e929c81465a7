//! The event list, newest first, with search and filters. The caller stores the events.

use super::{Empty, Panel, isolate_bidi};
use crate::browser::element;
use crate::protocol::event_text::{Filter, FilterEdit, Topic};
use yew::prelude::*;

/// Maximum number of events in the list. This is few enough to render ten times per second.
pub const SHOWN_MAX: usize = 120;

#[derive(Debug)]
pub struct EventList<'a> {
    /// A prefix for the `id` and `data-testid` attributes of the event list's elements.
    pub prefix: &'static str,
    pub filter: &'a Filter,
    pub on_filter: Callback<FilterEdit>,
    /// The event categories for which a filter button is shown.
    pub topics: &'a [Topic],
    /// A control, created by [`switch`], with which the user selects which nodes' events are listed.
    pub scope: Html,
    /// Buttons to show next to the event list's heading.
    pub actions: Html,
    /// Content shown between the filter buttons and the list of events.
    pub notes: Html,
    /// The events to display, each rendered by [`row`].
    pub rows: Vec<Html>,
    /// The title and hint of the placeholder that is shown if there are no events. They are not used if the
    /// list is empty only because of the user's filter.
    pub empty: Option<Placeholder>,
}

/// The text that replaces an empty list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placeholder {
    pub title: &'static str,
    pub hint: &'static str,
}

impl EventList<'_> {
    pub fn html(self) -> Html {
        let id = |name: &str| [self.prefix, name].concat();
        let oninput = self.on_filter.reform(|event: InputEvent| FilterEdit::Words(element::value(&event)));
        let switches = self.topics.iter().map(|&topic| {
            let word = topic.as_str();
            let onclick = self.on_filter.reform(move |_| FilterEdit::Toggle(topic));
            switch(word.into(), None, id("group-") + word, self.filter.shows(topic), onclick)
        });
        let Placeholder { title, hint } = self.empty.unwrap_or(Placeholder {
            title: "No matching events",
            hint: "Shorten the search, or enable more event types.",
        });
        html! {
            <Panel key="events" title="Events" testid={id("events")} class="events" actions={self.actions}>
                <input class="input" type="search" id={id("event-words")} data-testid={id("event-words")} placeholder="Search"
                    aria-label="Search events" value={self.filter.words.clone()} {oninput} autocomplete="off" spellcheck="false" />
                <div class="switches" role="group" aria-label="Event types">{ for switches }{ self.scope }</div>
                { self.notes }
                <div class="event-scroll" tabindex="0" role="log" aria-live="off" aria-label="Events, newest first"
                    data-testid={id("event-list")}>
                    if self.rows.is_empty() {
                        <Empty {title}>{ hint }</Empty>
                    } else {
                        <ol>{ for self.rows }</ol>
                    }
                </div>
            </Panel>
        }
    }
}

pub fn switch(
    label: String,
    title: Option<&'static str>,
    testid: String,
    is_on: bool,
    onclick: Callback<MouseEvent>,
) -> Html {
    html! { <button type="button" class="switch" aria-pressed={is_on.to_string()} {title} data-testid={testid} {onclick}>{ label }</button> }
}

/// Renders one row of the event list. `kind` selects its colour. If `inspect` is given, the text is a button
/// that calls `inspect` to show the details of the message that the event is about.
pub fn row(
    key: u64,
    kind: &'static str,
    time: String,
    text: String,
    inspect: Option<Callback<MouseEvent>>,
) -> Html {
    html! {
        <li {key} class="event" data-kind={kind}>
            <time class="num mono">{ time }</time>
            if inspect.is_some() {
                <button type="button" class="text-button event-message" title="Inspect the message" onclick={inspect}>{ isolate_bidi(&text) }</button>
            } else {
                <span>{ isolate_bidi(&text) }</span>
            }
        </li>
    }
}
