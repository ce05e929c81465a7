//! Helpers for reading form controls and calling element methods.

use wasm_bindgen::JsCast;
use web_sys::{
    Event, HtmlDialogElement, HtmlInputElement, HtmlSelectElement, HtmlTextAreaElement, KeyboardEvent,
};
use yew::NodeRef;

/// Returns the value of the input, select or text area that fired `event`.
pub fn value(event: &Event) -> String {
    let Some(target) = event.target() else { return String::new() };
    if let Some(input) = target.dyn_ref::<HtmlInputElement>() {
        input.value()
    } else if let Some(select) = target.dyn_ref::<HtmlSelectElement>() {
        select.value()
    } else if let Some(area) = target.dyn_ref::<HtmlTextAreaElement>() {
        area.value()
    } else {
        String::new()
    }
}

/// Submits a text area's form when the user presses Enter. If the text has several lines, the user must also
/// hold Ctrl or Meta.
pub fn submit_by_enter(event: &KeyboardEvent, has_lines: bool) {
    let is_wanted = event.ctrl_key() || event.meta_key() || !(has_lines || event.shift_key());
    let area = event.target().and_then(|target| target.dyn_into::<HtmlTextAreaElement>().ok());
    if let Some(form) = area.and_then(|area| area.form())
        && event.key() == "Enter"
        && is_wanted
        && !event.is_composing()
    {
        event.prevent_default();
        // `request_submit` fails only for a form that is not in the document.
        let _ = form.request_submit();
    }
}

/// Selects the option of the `<select>` element that has the given value.
pub fn choose(select: &NodeRef, value: &str) {
    if let Some(select) = select.cast::<HtmlSelectElement>()
        && select.value() != value
    {
        select.set_value(value);
    }
}

/// Returns `true` if the check box that fired `event` is checked.
pub fn checked(event: &Event) -> bool {
    let target = event.target().and_then(|target| target.dyn_into::<HtmlInputElement>().ok());
    target.is_some_and(|input| input.checked())
}

/// Opens a modal dialog, which takes the focus and restores it on closing.
pub fn open_dialog(dialog: &NodeRef) {
    if let Some(dialog) = dialog.cast::<HtmlDialogElement>()
        && !dialog.open()
    {
        // `show_modal` fails only for an element that is not in the document.
        let _ = dialog.show_modal();
    }
}

/// Closes the dialog element.
pub fn close_dialog(dialog: &NodeRef) {
    if let Some(dialog) = dialog.cast::<HtmlDialogElement>() {
        dialog.close();
    }
}

/// Returns the value of the slider that fired `event`.
pub fn number(event: &Event) -> Option<f64> {
    let slider = event.target()?.dyn_into::<HtmlInputElement>().ok()?;
    Some(slider.value_as_number()).filter(|number| number.is_finite())
}
