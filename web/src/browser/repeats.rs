//! Keeps one gesture from acting twice. The first action can move another row or a confirmation under the pointer, or give it the focus.

use super::Listener;
use wasm_bindgen::JsCast;
use web_sys::{Element, Event, KeyboardEvent, MouseEvent};

/// Within the elements that match `scope`, ignores the further clicks of a double click on a button, and the repeats of a held Enter.
pub fn ignore_repeats(scope: &'static str) -> [Listener; 2] {
    let window = web_sys::window().expect("the page has a window");
    let on_click = move |event: Event| {
        let is_repeat = event.dyn_ref::<MouseEvent>().is_some_and(|click| click.detail() > 1);
        if is_repeat && is_within(&event, &format!("{scope} button:not([data-repeatable])")) {
            cancel(&event);
        }
    };
    let on_key = move |event: Event| {
        let Some(key) = event.dyn_ref::<KeyboardEvent>().filter(|key| key.repeat() && key.key() == "Enter")
        else {
            return;
        };
        let adds_line = is_within(&event, ".is-multiline textarea") && !key.ctrl_key() && !key.meta_key();
        if is_within(&event, scope) && !adds_line {
            cancel(&event);
        }
    };
    [Listener::capturing(&window, "click", on_click), Listener::capturing(&window, "keydown", on_key)]
}

fn is_within(event: &Event, selector: &str) -> bool {
    let target = event.target().and_then(|target| target.dyn_into::<Element>().ok());
    target.is_some_and(|target| matches!(target.closest(selector), Ok(Some(_))))
}

fn cancel(event: &Event) {
    event.prevent_default();
    event.stop_propagation();
}
