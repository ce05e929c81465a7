//! A segmented control: a row of radio buttons.

use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The value that is passed to the control's callback when the user selects this option.
    pub value: AttrValue,
    pub label: AttrValue,
}

impl Choice {
    pub fn new(value: impl Into<AttrValue>, label: impl Into<AttrValue>) -> Self {
        Self { value: value.into(), label: label.into() }
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SegmentedProps {
    /// The control's name for screen readers. It is also displayed if `shows_label` is set.
    pub label: AttrValue,
    /// The `name` of the radio button group. Each choice has `{name}-{value}` as its `data-testid`.
    pub name: AttrValue,
    pub choices: Vec<Choice>,
    pub value: AttrValue,
    pub onchange: Callback<AttrValue>,
    /// Whether the control fills the width of its container.
    #[prop_or_default]
    pub wide: bool,
    #[prop_or_default]
    pub shows_label: bool,
}

/// A row of mutually exclusive options.
#[component]
pub fn Segmented(props: &SegmentedProps) -> Html {
    let choice = |choice: &Choice| {
        let value = choice.value.clone();
        let onchange = props.onchange.reform(move |_: Event| value.clone());
        html! {
            <label key={choice.value.to_string()}>
                <input type="radio" name={props.name.clone()} value={choice.value.clone()}
                    checked={choice.value == props.value} {onchange}
                    data-testid={format!("{}-{}", props.name, choice.value)} />
                <span>{ &choice.label }</span>
            </label>
        }
    };
    let class = classes!("segmented", props.wide.then_some("segmented-wide"));
    html! {
        <fieldset class="field" data-testid={props.name.clone()}>
            <legend class={if props.shows_label { "field-label" } else { "sr-only" }}>{ &props.label }</legend>
            <div {class}>{ for props.choices.iter().map(choice) }</div>
        </fieldset>
    }
}
