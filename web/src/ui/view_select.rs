//! The selector for the visualisation of a cluster.

use super::field::Select;
use super::segmented::Choice;
use crate::draw::views::ViewKind;
use yew::prelude::*;

/// Renders the view selector. The tree view is offered only if `has_tree` is set.
pub fn view_select(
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
        options.map(|view_kind| Choice::new(view_kind.as_str(), view_kind.title())).collect::<Vec<_>>();
    html! {
        <>
            <label class="sr-only" for={id}>{ "View" }</label>
            <Select testid={id} {id} value={shown.as_str()} {options}
                onchange={on.reform(|word: String| ViewKind::parse(&word).unwrap_or_default())} />
        </>
    }
}
