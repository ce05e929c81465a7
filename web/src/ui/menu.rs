//! An overflow menu. The browser opens it, and closes it on Escape or an outside click.

use super::icon::{IconName, icon};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct MenuProps {
    /// The name of the menu button, for screen readers and the tooltip.
    pub label: AttrValue,
    /// The `id` of the menu element, which is also the `data-testid` of its button.
    pub id: AttrValue,
    /// The links and buttons in the menu.
    pub children: Html,
}

#[component]
pub fn Menu(props: &MenuProps) -> Html {
    let MenuProps { label, id, children } = props.clone();
    html! {
        <>
            <button type="button" class="button button-quiet button-icon" popovertarget={id.clone()} aria-label={label.clone()}
                title={label} data-testid={id.clone()}>
                { icon(IconName::More) }
            </button>
            <div class="menu" popover="auto" {id}>{ children }</div>
        </>
    }
}
