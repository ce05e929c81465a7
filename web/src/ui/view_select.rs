//! The selector for the visualisation of a simulated or recorded cluster.

use super::field::Select;
use super::segmented::Choice;
use crate::draw::views::ViewKind;
use yew::prelude::*;

/// The views that the selector lists first.
const COMMON: [ViewKind; 4] = [ViewKind::Ring, ViewKind::Propagation, ViewKind::Sequence, ViewKind::Table];

/// Renders the view selector. The tree view is offered only if `has_tree` is set.
pub fn view_select(id: &'static str, shown: ViewKind, has_tree: bool, on: Callback<ViewKind>) -> Html {
    let is_there = |view_kind: &ViewKind| has_tree || *view_kind != ViewKind::Tree;
    let (common, others): (Vec<_>, Vec<_>) =
        ViewKind::all().filter(is_there).partition(|kind| COMMON.contains(kind));
    let options: Vec<_> =
        common.iter().chain(&others).map(|kind| Choice::new(kind.as_str(), kind.title())).collect();
    html! {
        <>
            <label class="sr-only" for={id}>{ "View" }</label>
            <Select testid={id} {id} value={shown.as_str()} {options} common_count={common.len()}
                onchange={on.reform(|word: String| ViewKind::parse(&word).unwrap_or_default())} />
        </>
    }
}
