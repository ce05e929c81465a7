//! Keeps a section's URL query consistent with the viewer.

use super::model::view_query::ViewQuery;
use crate::draw::views::ViewKind;
use yew::{AttrValue, Callback};

#[derive(Debug, Default)]
pub struct Url {
    /// The query that the section last read or wrote.
    pub query: AttrValue,
    /// The visualisation that was selected at that time.
    pub view_kind: ViewKind,
}

impl Url {
    /// Writes `view_query` to the URL, and keeps the unrelated parameters of `base`. Changing the visualisation
    /// adds a browser history entry, but changing the selection does not.
    pub fn write(&mut self, view_query: &ViewQuery, base: &str, on_query: &Callback<(AttrValue, bool)>) {
        let query = view_query.write(base);
        if *query == *self.query {
            return;
        }
        let view_kind = view_query.view_kind.unwrap_or_default();
        let adds_entry = view_kind != self.view_kind;
        *self = Self { query: query.into(), view_kind };
        on_query.emit((self.query.clone(), adds_entry));
    }
}
