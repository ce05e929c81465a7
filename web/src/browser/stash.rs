//! Keeps a text in the tab's session storage while the page is hidden or reloads. A browser discards a hidden tab without an event.
//!
//! A visible page stores nothing, because a duplicate of its tab would inherit that.

use super::{Listener, page};
use std::rc::Rc;

/// Dropping it removes the text. The next page reads it with [`page::take_from_tab`].
#[derive(Debug)]
pub struct Stash {
    key: &'static str,
    _listeners: [Listener; 2],
}

impl Stash {
    /// `read` returns the current text, if there is one.
    pub fn new(key: &'static str, read: impl Fn() -> Option<String> + 'static) -> Self {
        let window = web_sys::window().expect("the page has a window");
        let read = Rc::new(read);
        // The listeners store the text themselves, because a busy page might never process a queued message.
        let listen = |kind| {
            let read = Rc::clone(&read);
            Listener::new(&window, kind, move |_| {
                page::take_from_tab(key);
                if (kind == "pagehide" || page::is_hidden())
                    && let Some(text) = read()
                {
                    page::store_in_tab(key, &text);
                }
            })
        };
        Self { key, _listeners: ["pagehide", "visibilitychange"].map(listen) }
    }
}

impl Drop for Stash {
    fn drop(&mut self) {
        page::take_from_tab(self.key);
    }
}
