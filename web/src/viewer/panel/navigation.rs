//! The buttons that switch between side panels.

use crate::ui;
use crate::viewer::model::action::{Side, ViewAction};
use yew::prelude::*;

/// Renders the buttons that open the events and statistics panels.
pub(crate) fn ways(on: &Callback<ViewAction>) -> Html {
    html! {
        <>
            { way("Events", "open-events", Side::Events, on) }
            { way("Statistics", "open-figures", Side::Figures, on) }
        </>
    }
}

pub(crate) fn way(label: &'static str, testid: &'static str, side: Side, on: &Callback<ViewAction>) -> Html {
    let onclick = on.reform(move |_: MouseEvent| ViewAction::Side(side));
    ui::way(label, testid, onclick)
}

/// Renders the button that closes the current side panel and returns to the previous one.
pub(crate) fn back(on: &Callback<ViewAction>) -> Html {
    ui::back("side-back", on.reform(|()| ViewAction::Back))
}
