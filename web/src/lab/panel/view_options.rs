//! The controls that choose the visualisation, the sequence diagram's time window, and the write whose
//! propagation is highlighted.

use crate::format::counted;
use crate::lab::model::action::{Action, ViewKind};
use crate::lab::model::state::View;
use crate::lab::model::state::WINDOWS;
use crate::protocol::operation::even_zones;
use crate::ui::{Choice, Segmented, Select, view_select};
use yew::prelude::*;

/// Renders the view selector and the current view's options, in the top right corner of the cluster diagram.
pub(in crate::lab) fn options(view: &View, on: &Callback<Action>) -> Html {
    html! {
        <>
            if view.view_kind == ViewKind::Sequence {
                { window("window", &WINDOWS, view.window_us, on.reform(Action::Window)) }
            }
            if view.view_kind == ViewKind::Zones && view.replay.is_none() {
                { zones(view, on) }
            }
            if view.writes.len() > 1 && !view.view_kind.is_matrix() {
                { track_selector("by-write", view.write.map(|number| number.to_string()), view.write_choices(),
                    on.reform(|number: String| Action::ByWrite(number.parse().ok()))) }
            }
            { view_select("view", view.view_kind_shown(), view.has_tree(), false, on.reform(Action::ViewKind)) }
        </>
    }
}

fn zones(view: &View, on: &Callback<Action>) -> Html {
    let (nodes, count) = (view.nodes(), view.zone_count());
    let options =
        [1, 2, 3, 4].map(|count| (count.to_string().into(), counted(count, "zone", "zones").into())).to_vec();
    html! {
        <>
            <label class="sr-only" for="zones">{ "Zones" }</label>
            <Select testid="zones" id="zones" value={count.to_string()} {options}
                onchange={on.reform(move |count: String| Action::Do(even_zones(count.parse().unwrap_or(1), nodes)))} />
        </>
    }
}

/// Renders the selector for the length of the time window that the sequence diagram shows.
pub(crate) fn window(
    name: &'static str,
    all: &[(u64, &'static str)],
    chosen_us: u64,
    on: Callback<u64>,
) -> Html {
    let choices = all.iter().map(|(us, words)| Choice::new(us.to_string(), *words)).collect::<Vec<_>>();
    html! {
        <Segmented label="Time range" {name} value={chosen_us.to_string()} {choices}
            onchange={on.reform(move |word: AttrValue| word.parse().unwrap_or(chosen_us))} />
    }
}

/// Renders the selector for the write or key whose propagation is highlighted. Each choice is a value and a
/// label.
pub(crate) fn track_selector(
    name: &'static str,
    chosen: Option<String>,
    choices: Vec<(String, String)>,
    onchange: Callback<String>,
) -> Html {
    let options: Vec<_> = choices.into_iter().map(|(value, words)| (value.into(), words.into())).collect();
    html! {
        <label class={classes!("by-write", name)}>
            <span class="muted">{ "Track" }</span>
            <Select testid={name} value={chosen.unwrap_or_default()} {options} {onchange} />
        </label>
    }
}
