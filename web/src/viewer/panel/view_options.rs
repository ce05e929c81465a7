//! The controls that choose the visualisation, the sequence diagram's time window, and the write whose
//! propagation is highlighted.

use crate::draw::views::ViewKind;
use crate::ui::{Choice, Segmented, Select, view_select};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::model::state::WINDOWS;
use yew::prelude::*;

/// Renders the view selector and the current view's options, in the top right corner of the cluster diagram.
pub(crate) fn options(view: &Viewer, zones: Html, on: &Callback<ViewAction>) -> Html {
    html! {
        <>
            if view.display.view_kind == ViewKind::Sequence {
                { window("window", &WINDOWS, view.display.window_us, on.reform(ViewAction::Window)) }
            }
            if view.display.view_kind == ViewKind::Zones {
                { zones }
            }
            if view.latest.writes.len() > 1 && !view.display.view_kind.is_matrix() {
                { track_selector("by-write", view.selection.write.map(|number| number.to_string()), view.write_choices(),
                    on.reform(|number: String| ViewAction::ByWrite(number.parse().ok()))) }
            }
            { view_select("view", view.view_kind_shown(), view.has_tree(), on.reform(ViewAction::ViewKind)) }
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

/// Renders the selector for the write or key whose propagation is highlighted.
pub(crate) fn track_selector(
    name: &'static str,
    chosen: Option<String>,
    options: Vec<Choice>,
    onchange: Callback<String>,
) -> Html {
    html! {
        <label class={classes!("by-write", name)}>
            <span class="muted">{ "Track" }</span>
            <Select testid={name} value={chosen.unwrap_or_default()} {options} {onchange} />
        </label>
    }
}
