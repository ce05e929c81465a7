//! RAII guards for event listeners.

use js_sys::Function;
use wasm_bindgen::{JsCast, closure::Closure};
use web_sys::{AddEventListenerOptions, Event, EventTarget};

/// An event listener that is removed when dropped.
#[derive(Debug)]
pub struct Listener {
    target: EventTarget,
    kind: &'static str,
    captures: bool,
    closure: Closure<dyn FnMut(Event)>,
}

impl Listener {
    /// Calls `on_event` for each event of type `kind`. The listener is not passive, so it can prevent the
    /// default action.
    pub(super) fn new(
        target: &EventTarget,
        kind: &'static str,
        on_event: impl FnMut(Event) + 'static,
    ) -> Self {
        Self::in_phase(target, kind, false, Closure::new(on_event))
    }

    /// Like [`Listener::new`], but precedes the listeners of the elements within `target`.
    pub(super) fn capturing(
        target: &EventTarget,
        kind: &'static str,
        on_event: impl FnMut(Event) + 'static,
    ) -> Self {
        Self::in_phase(target, kind, true, Closure::new(on_event))
    }

    fn in_phase(
        target: &EventTarget,
        kind: &'static str,
        captures: bool,
        closure: Closure<dyn FnMut(Event)>,
    ) -> Self {
        let options = AddEventListenerOptions::new();
        options.set_capture(captures);
        options.set_passive(false);
        target
            .add_event_listener_with_callback_and_add_event_listener_options(
                kind,
                function(&closure),
                &options,
            )
            .expect("failed to add an event listener");
        Self { target: target.clone(), kind, captures, closure }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // Removing a registered listener cannot fail.
        let _ = self.target.remove_event_listener_with_callback_and_bool(
            self.kind,
            function(&self.closure),
            self.captures,
        );
    }
}

fn function<T: ?Sized>(closure: &Closure<T>) -> &Function {
    closure.as_ref().unchecked_ref()
}
