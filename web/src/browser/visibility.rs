//! Reports whether an element is scrolled into view.

use js_sys::Array;
use wasm_bindgen::{JsCast, closure::Closure};
use web_sys::{Element, IntersectionObserver, IntersectionObserverEntry, IntersectionObserverInit};
use yew::NodeRef;

/// Only the middle 60% of the window count, so that an element at its edge is not yet in view.
const VIEWPORT_MARGIN: &str = "-20% 0px";

/// Stops observing when it is dropped.
#[derive(Debug)]
pub struct InView {
    observer: IntersectionObserver,
    _closure: Closure<dyn FnMut(Array)>,
}

impl InView {
    /// Calls `changed` once initially, and whenever the mounted element enters or leaves the view.
    pub fn watch(node: &NodeRef, changed: impl Fn(bool) + 'static) -> Option<Self> {
        let element = node.cast::<Element>()?;
        let closure = Closure::<dyn FnMut(Array)>::new(move |entries: Array| {
            changed(entries.at(-1).unchecked_into::<IntersectionObserverEntry>().is_intersecting());
        });
        let options = IntersectionObserverInit::new();
        options.set_root_margin(VIEWPORT_MARGIN);
        let observer =
            IntersectionObserver::new_with_options(closure.as_ref().unchecked_ref(), &options).ok()?;
        observer.observe(&element);
        Some(Self { observer, _closure: closure })
    }
}

impl Drop for InView {
    fn drop(&mut self) {
        self.observer.disconnect();
    }
}
