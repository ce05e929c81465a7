//! Keeps the run in the tab's session storage while the page is hidden or reloads. That affects neither the address nor the
//! browser's history.

use super::model::saved_run::SavedRun;
use crate::browser::page;
use crate::browser::stash::Stash;
use yew::{Component, Context};

const STORAGE_KEY: &str = "rumormill.run";

/// An embedded dashboard saves nothing, because all frames of a tab share the storage.
pub(super) fn stash_run<C: Component>(ctx: &Context<C>, encode: fn(&C) -> Option<String>) -> Option<Stash> {
    if page::is_embedded() {
        return None;
    }
    let link = ctx.link().clone();
    Some(Stash::new(STORAGE_KEY, move || encode(&*link.get_component()?)))
}

/// Removes the saved run from the storage. Returns it, unless the URL `query` has a link to another run.
pub(super) fn take_saved_run(query: &str) -> Option<SavedRun> {
    if page::is_embedded() {
        return None;
    }
    SavedRun::read(&page::take_from_tab(STORAGE_KEY)?, query)
}
