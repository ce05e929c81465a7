//! Titled panels and the controls that navigate between them.

use super::{
    button::{Button, ButtonKind},
    icon::IconName,
};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct PanelProps {
    pub title: AttrValue,
    /// The panel's `data-testid`. The panel's heading gets the `id` `{testid}-title`, and its body gets
    /// `{testid}-body`.
    pub testid: AttrValue,
    /// Controls to show at the right end of the panel's heading.
    #[prop_or_default]
    pub actions: Html,
    /// Whether the panel's body scrolls if its content does not fit.
    #[prop_or_default]
    pub scrolls: bool,
    #[prop_or_default]
    pub class: Classes,
    #[prop_or_default]
    pub children: Html,
}

/// A titled panel. Scrollable panels can be scrolled by keyboard.
#[component]
pub fn Panel(props: &PanelProps) -> Html {
    let title_id = format!("{}-title", props.testid);
    let class = classes!("panel", props.scrolls.then_some("panel-scroll"), props.class.clone());
    html! {
        <section {class} aria-labelledby={title_id.clone()} data-testid={props.testid.clone()}>
            <header class="panel-head">
                <h2 class="panel-title" id={title_id.clone()}>{ &props.title }</h2>
                { props.actions.clone() }
            </header>
            <div class="panel-body" id={format!("{}-body", props.testid)} tabindex={props.scrolls.then_some("0")}
                role={props.scrolls.then_some("group")}
                aria-labelledby={props.scrolls.then_some(title_id)}>
                { props.children.clone() }
            </div>
        </section>
    }
}

/// Renders the side panel's Back button, which has the same effect as pressing Escape.
pub fn back(testid: &'static str, onclick: Callback<()>) -> Html {
    html! {
        <Button label="Back" icon={IconName::Close} icon_only=true kind={ButtonKind::Quiet} shortcut="Esc" {testid} {onclick} />
    }
}

pub fn close(label: &'static str, testid: AttrValue, onclick: Callback<()>) -> Html {
    html! { <Button {label} icon={IconName::Close} icon_only=true kind={ButtonKind::Quiet} {testid} {onclick} /> }
}

/// Renders a button that is styled as a row in a list of navigation links.
pub fn nav_row(label: impl Into<Html>, testid: &'static str, onclick: Callback<MouseEvent>) -> Html {
    html! { <button type="button" class="way" {onclick} data-testid={testid}>{ label.into() }</button> }
}
