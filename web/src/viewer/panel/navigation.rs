//! The buttons that switch between side panels.

use crate::ui;
use crate::viewer::model::action::{Side, ViewAction};
use yew::prelude::*;

/// Renders the buttons that open the events and statistics panels.
pub(crate) fn panel_links(on: &Callback<ViewAction>) -> Html {
    html! {
        <>
            { panel_link("Events", "open-events", Side::Events, on) }
            { panel_link("Statistics", "open-figures", Side::Figures, on) }
        </>
    }
}

pub(crate) fn panel_link(
    label: &'static str,
    testid: &'static str,
    side: Side,
    on: &Callback<ViewAction>,
) -> Html {
    let onclick = on.reform(move |_: MouseEvent| ViewAction::Side(side));
    ui::nav_row(label, testid, onclick)
}

/// Renders the button that closes the current side panel and returns to the previous one.
pub(crate) fn back(on: &Callback<ViewAction>) -> Html {
    ui::back("side-back", on.reform(|()| ViewAction::Back))
}
