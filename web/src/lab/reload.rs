//! Keeps the run in the tab's session storage while the page reloads. The run is written once, when the page is left, so it
//! affects neither the address nor the browser's history.

use super::model::saved_run::SavedRun;
use crate::browser::{Listener, page};
use yew::{Component, Context};

const STORAGE_KEY: &str = "rumormill.run";

/// Saves the run when the page is left. An embedded dashboard saves nothing, because all frames of a tab share the storage.
pub(super) fn save_on_leave<C: Component>(
    ctx: &Context<C>,
    encode: fn(&C) -> Option<String>,
) -> Option<Listener> {
    if page::is_embedded() {
        return None;
    }
    let link = ctx.link().clone();
    Some(page::on_leave(move || {
        let Some(lab) = link.get_component() else { return };
        // A page that the browser restored from its cache has saved an earlier run.
        page::take_from_tab(STORAGE_KEY);
        if let Some(text) = encode(&lab) {
            page::store_in_tab(STORAGE_KEY, &text);
        }
    }))
}

/// Removes the saved run from the storage. Returns it, unless the URL `query` has a link to another run.
pub(super) fn take_saved_run(query: &str) -> Option<SavedRun> {
    if page::is_embedded() {
        return None;
    }
    SavedRun::read(&page::take_from_tab(STORAGE_KEY)?, query)
}
