//! The top bar's menu. The browser opens it, and closes it on Escape or an outside click.
//!
//! The menu is an element of `index.html` with one part for each module that has entries, because their Yew roots must be
//! siblings (see [`bridge`](crate::bridge)).

use super::icon::{IconName, icon};
use crate::browser::page;
use yew::prelude::*;

const MENU_ID: &str = "menu";

/// Renders the button that opens the menu.
pub fn button() -> Html {
    html! {
        <button type="button" class="button button-quiet button-icon" popovertarget={MENU_ID} aria-label="More" title="More" data-testid="more">
            { icon(IconName::More) }
        </button>
    }
}

/// Renders `entries` in the part of the menu with the HTML `id` `part_id`.
pub fn part(part_id: &str, entries: Html) -> Html {
    create_portal(entries, page::root(part_id))
}

/// Closes the menu. If it contains the focus, the browser returns that to the menu's button.
pub fn close() {
    page::hide_popover(MENU_ID);
}
