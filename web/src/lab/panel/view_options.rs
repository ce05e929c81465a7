//! The choice of the view, and what can be chosen for the one in sight: how much time, and by which write nodes are
//! coloured.

use crate::format::counted;
use crate::lab::model::action::{Action, ViewKind};
use crate::lab::model::distance;
use crate::lab::model::state::View;
use crate::lab::model::views::WINDOWS;
use crate::ui::{Choice, Segmented, Select};
use yew::prelude::*;

/// What stands in the right corner of the picture.
pub(in crate::lab) fn options(view: &View, on: &Callback<Action>) -> Html {
    html! {
        <>
            if view.view_kind == ViewKind::SpaceTime {
                { window(view, on) }
            }
            if view.view_kind == ViewKind::Zones && view.replay.is_none() {
                { zones(view, on) }
            }
            if view.writes.len() > 1 && !view.view_kind.is_matrix() {
                { by_write(view, on) }
            }
            { views("view", view.view_kind_shown(), view.has_tree(), false, on.reform(Action::ViewKind)) }
        </>
    }
}

/// The list of views. Without a tree of the strategy's own, only the way of the write is a tree.
pub(crate) fn views(
    id: &'static str,
    shown: ViewKind,
    has_tree: bool,
    is_live: bool,
    on: Callback<ViewKind>,
) -> Html {
    let is_there = |view_kind: &ViewKind| match view_kind {
        ViewKind::Tree => has_tree,
        _ => !is_live || view_kind.is_live(),
    };
    let options = ViewKind::all().filter(is_there);
    let options =
        options.map(|view_kind| (view_kind.as_str().into(), view_kind.title().into())).collect::<Vec<_>>();
    html! {
        <>
            <label class="sr-only" for={id}>{ "View" }</label>
            <Select testid={id} {id} value={shown.as_str()} {options}
                onchange={on.reform(|word: String| ViewKind::parse(&word).unwrap_or_default())} />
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
                onchange={on.reform(move |count: String| Action::Do(distance::zones(count.parse().unwrap_or(1), nodes)))} />
        </>
    }
}

fn window(view: &View, on: &Callback<Action>) -> Html {
    let choices = WINDOWS.iter().map(|(us, words)| Choice::new(us.to_string(), *words)).collect::<Vec<_>>();
    html! {
        <Segmented label="Time shown" name="window" value={view.window_us.to_string()} {choices}
            onchange={on.reform(|word: AttrValue| Action::Window(word.parse().unwrap_or(WINDOWS[1].0)))} />
    }
}

fn by_write(view: &View, on: &Callback<Action>) -> Html {
    let chosen = view.write.map(|number| number.to_string()).unwrap_or_default();
    let onchange = on.reform(|number: String| Action::ByWrite(number.parse().ok()));
    let options: Vec<(AttrValue, AttrValue)> =
        view.write_choices().into_iter().map(|(number, words)| (number.into(), words.into())).collect();
    html! {
        <label class="by-write">
            <span class="muted">{ "Who has" }</span>
            <Select testid="by-write" value={chosen} {options} {onchange} />
        </label>
    }
}
