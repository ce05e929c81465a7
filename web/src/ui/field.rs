//! Labelled form controls. They display validation errors, but the caller validates the values.

use super::segmented::Choice;
use crate::browser::element;
use yew::prelude::*;

struct Label<'a> {
    text: &'a AttrValue,
    /// The `id` of the control. Its hint and error elements have the IDs `{id}-hint` and `{id}-error`.
    id: &'a AttrValue,
    hint: Option<&'a AttrValue>,
    error: Option<&'a AttrValue>,
}

/// Renders a control with its label above, and its hint and error below.
fn field(label: Label<'_>, control: Html) -> Html {
    let id = label.id;
    html! {
        <div class="field">
            <label class="field-label" for={id.clone()}>
                <span>{ label.text }</span>
            </label>
            { control }
            if let Some(error) = label.error {
                <p class="field-error" id={format!("{id}-error")} role="alert">{ error }</p>
            } else if let Some(hint) = label.hint {
                <p class="field-hint" id={format!("{id}-hint")}>{ hint }</p>
            }
        </div>
    }
}

fn described_by(id: &str, hint: bool, error: bool) -> Option<String> {
    if error { Some(format!("{id}-error")) } else { hint.then(|| format!("{id}-hint")) }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct TextFieldProps {
    pub label: AttrValue,
    /// The `id` and `data-testid` of the input element.
    pub id: AttrValue,
    /// The text as typed, so that incomplete numbers are preserved.
    pub value: AttrValue,
    /// Called with the text on every change.
    pub oninput: Callback<String>,
    #[prop_or_default]
    pub hint: Option<AttrValue>,
    #[prop_or_default]
    pub error: Option<AttrValue>,
    /// Whether to request a numeric keyboard.
    #[prop_or_default]
    pub is_number: bool,
    /// The unit of the value, such as `ms`. It is shown at the right end of the input.
    #[prop_or_default]
    pub unit: Option<AttrValue>,
}

/// A single-line text or number input. The caller receives the text as typed and parses it.
#[component]
pub fn TextField(props: &TextFieldProps) -> Html {
    let inputmode = if props.is_number { "decimal" } else { "text" };
    let oninput = props.oninput.reform(|event: InputEvent| element::value(&event));
    let invalid = props.error.is_some();
    let input = html! {
        <input class="input" type="text" {inputmode} id={props.id.clone()} value={props.value.clone()} {oninput}
            autocomplete="off" spellcheck="false"
            aria-invalid={invalid.then_some("true")}
            aria-describedby={described_by(&props.id, props.hint.is_some(), invalid)}
            data-testid={props.id.clone()} />
    };
    let control = match &props.unit {
        Some(unit) => {
            html! { <span class="input-unit">{ input }<span aria-hidden="true">{ unit }</span></span> }
        }
        None => input,
    };
    let hint = props.hint.as_ref();
    let error = props.error.as_ref();
    field(Label { text: &props.label, id: &props.id, hint, error }, control)
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SelectProps {
    /// The number of options that precede the heading “More”.
    #[prop_or(usize::MAX)]
    pub common_count: usize,
    /// The `data-testid` of the `<select>` element.
    pub testid: AttrValue,
    /// The `id` of the `<select>` element, needed if a `<label>` refers to it.
    #[prop_or_default]
    pub id: Option<AttrValue>,
    pub value: AttrValue,
    /// The options to choose from.
    pub options: Vec<Choice>,
    /// The label shown if the value matches no option.
    #[prop_or_default]
    pub fallback_label: Option<AttrValue>,
    pub onchange: Callback<String>,
    /// The `id` of the element that describes this control to screen readers.
    #[prop_or_default]
    pub described_by: Option<String>,
}

/// A `<select>` that always shows `props.value`. The value is set on the DOM element after each render,
/// because browsers ignore the `selected` attribute once the user has chosen an option.
#[component]
pub fn Select(props: &SelectProps) -> Html {
    let element = use_node_ref();
    {
        let element = element.clone();
        let value = props.value.clone();
        use_effect(move || element::choose(&element, &value));
    }
    let onchange = props.onchange.reform(|event: Event| element::value(&event));
    let (common, others) = props.options.split_at(props.common_count.min(props.options.len()));
    let option = |Choice { value, label }: &Choice| html! { <option key={format!("={value}")} value={value.clone()}>{ label }</option> };
    let is_known = props.options.iter().any(|choice| choice.value == props.value);
    html! {
        <select class="input" ref={element} id={props.id.clone()} {onchange}
            aria-describedby={props.described_by.clone()} data-testid={props.testid.clone()}>
            if let (false, Some(words)) = (is_known, &props.fallback_label) {
                <option key="" value={props.value.clone()} disabled=true>{ words }</option>
            }
            { for common.iter().map(option) }
            if !others.is_empty() { <optgroup label="More">{ for others.iter().map(option) }</optgroup> }
        </select>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SelectFieldProps {
    pub label: AttrValue,
    /// The `id` and `data-testid` of the `<select>` element.
    pub id: AttrValue,
    pub value: AttrValue,
    /// The options to choose from.
    pub options: Vec<Choice>,
    pub onchange: Callback<String>,
    #[prop_or_default]
    pub hint: Option<AttrValue>,
}

/// A `<select>` with a label and an optional hint.
#[component]
pub fn SelectField(props: &SelectFieldProps) -> Html {
    let control = html! {
            <Select testid={props.id.clone()} id={props.id.clone()} value={props.value.clone()}
                options={props.options.clone()} onchange={props.onchange.clone()}
                described_by={described_by(&props.id, props.hint.is_some(), false)} />
    };
    let hint = props.hint.as_ref();
    field(Label { text: &props.label, id: &props.id, hint, error: None }, control)
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct CheckProps {
    pub label: AttrValue,
    /// The `id` and `data-testid` of the check box.
    pub id: AttrValue,
    pub checked: bool,
    pub onchange: Callback<bool>,
}

#[component]
pub fn Check(props: &CheckProps) -> Html {
    let onchange = props.onchange.reform(|event: Event| element::checked(&event));
    html! {
        <label class="check" for={props.id.clone()}>
            <input type="checkbox" id={props.id.clone()} checked={props.checked} {onchange}
                data-testid={props.id.clone()} />
            <span>{ &props.label }</span>
        </label>
    }
}
